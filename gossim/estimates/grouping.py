"""Which runs are computed together. This changes their speed, and on a CPU none of their numbers.

Runs of one problem share a bank of rows. Those that differ only in their learning rate also share a clock.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from typing import NamedTuple, TypeVar

from ..algorithms import Capability, capabilities_of
from ..problems.models._base import LARGE_ROW_BYTES
from ..process.call_cache import call_cache
from ..scenario.arm import Arm
from ..scenario.derived import parameter_bytes
from .cost import cost

Run = TypeVar("Run")

LEAST_STEPS, LONGEST_STEP_S = 2000, 5e-4
"""A shorter run gains nothing. Nor, on a CPU, does one with longer steps, whose time is arithmetic and not calls."""

MAX_RUNS = 24

ROOM = {"cpu": (512, 2**22), "cuda": (8192, 2**27)}
"""The most workers in a bank, and bytes of their parameters: on a CPU, about what its cache holds."""


class BatchingKey(NamedTuple):
    """Runs with the same `problem` can share a bank, at `most` this many; with the same `clock` too, a clock."""

    problem: Hashable
    clock: Hashable
    most: int


def batching_key(arm: Arm, seed: int, has_timeline: bool, device: str) -> BatchingKey | None:
    """Return what a run with gradients can share with others, or None if it runs alone."""
    if ("batching key", id(arm)) not in call_cache():
        call_cache()["batching key", id(arm)] = arm, _of_arm(arm, device)  # with the arm, so that its id stays its own
    if (found := call_cache()["batching key", id(arm)][1]) is None:
        return None
    # Your own network may have frozen parameters or constants that depend on the seed.
    is_own = arm.problem is not None and ":" in arm.problem.model.name
    return BatchingKey((found.problem, seed if is_own else None), (found.clock, seed, has_timeline), found.most)


def _of_arm(arm: Arm, device: str) -> BatchingKey | None:
    # A single worker's gradients are rounded in another way, and your own algorithm may keep a state outside its run.
    if (
        not (arm.problem and arm.optimizer)
        or arm.workers == 1
        or len(set(arm.batch_sizes)) > 1
        or Capability.STATELESS not in capabilities_of(arm.algorithm)
    ):
        return None
    row_bytes, (workers, size_bytes) = parameter_bytes(arm), ROOM[device]
    most = min(MAX_RUNS, min(workers, size_bytes // row_bytes) // arm.workers)
    estimate = cost(arm, dim=row_bytes * 8 // arm.number_bits)
    is_slow = device == "cpu" and estimate.work_s - estimate.clock_s > LONGEST_STEP_S * estimate.steps
    if most < 2 or row_bytes >= LARGE_ROW_BYTES[device] or estimate.steps < LEAST_STEPS or is_slow:
        return None
    rate = None if isinstance(arm.optimizer.learning_rate, tuple) else {"optimizer": {"learning_rate"}}
    return BatchingKey(
        arm.model_dump_json(include={"problem", "dtype", "device"}), arm.model_dump_json(exclude=rate), most
    )


def groups_of(runs: Sequence[tuple[Run, BatchingKey]], processes: int) -> Iterator[list[list[Run]]]:
    """Yield groups of clocks, each with the same number of lanes. There are enough groups for all `processes`."""
    by_clock: dict[BatchingKey, list[Run]] = defaultdict(list)
    for run, kin in runs:
        by_clock[kin].append(run)
    banks: dict[tuple[Hashable, int, int], list[list[Run]]] = defaultdict(list)
    for kin, own in by_clock.items():
        most = min(kin.most, math.ceil(len(runs) / processes))
        for lanes in _even_parts(own, math.ceil(len(own) / most)):
            banks[kin.problem, len(lanes), most].append(lanes)
    for (_, count, most), clocks in banks.items():
        rounds = math.ceil(len(clocks) / (most // count) / processes)
        yield from _even_parts(clocks, min(len(clocks), rounds * processes))


def _even_parts(items: list[Run], count: int) -> list[list[Run]]:
    return [items[len(items) * part // count : len(items) * (part + 1) // count] for part in range(count)]
