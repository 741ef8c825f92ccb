"""Run arms and seeds at the same time, in processes. Each stores its results in a file."""

from __future__ import annotations

from collections.abc import Generator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import Any, NamedTuple

from ..scenario.arm import Arm
from ..scenario.scenario import Scenario
from ..tables.parts import Part, Parts
from .checkpoint import Checkpoints
from .identity import refuse_other_process
from .input_hashes import inputs
from .pair import PairRunner, numeric, planes_of
from .process_pool import context, ended
from .recording import Key, PairRecord
from .typed_code import define_code, packed_code


class Work(NamedTuple):
    """What every process needs to know: the scenario as data, how to run it, and where to store the results.

    `inputs` is what decides the results in addition, if there is code of yours. `threads` is the number of threads of
    each process. `checkpoint_every_s` is the time between checkpoints, if there are any.
    """

    scenario: Mapping[str, Any]
    executor: str
    gradients: bool
    inputs: Mapping[str, str] | None = None
    folder: str = ""
    identity: str = ""
    lasting: bool = False
    threads: int = 1
    checkpoint_every_s: float | None = None


class Came(NamedTuple):
    """The progress of an arm with a seed, in simulated seconds and in gradient steps of all workers.

    If it continued from a checkpoint, `resumed_after_s` is the wall time that it took to get there the first time.
    """

    place: int
    time_s: float
    gradient_steps: int
    resumed_after_s: float


FIELDS = 4
"""The number of values that each arm and seed shares with the first process: whether it has begun, and those of `Came`.
"""


def side_by_side(
    work: Work, todo: Sequence[Key], jobs: int
) -> Generator[tuple[list[Came], dict[int, dict[str, Any]]], None, None]:
    """Run each of `todo`, `jobs` at a time.

    Yields:
        At each heartbeat, the progress of those that are running and the manifest entries of those that have ended,
        both by their place in `todo`.

    Raises:
        RunError: If a process dies.
    """
    counters = context().RawArray("d", FIELDS * len(todo))
    given = {place: (place, *key) for place, key in enumerate(todo)}
    for over in ended(_run_pair, given, jobs, _begin, (work, counters, packed_code(work.scenario))):
        starts = range(0, FIELDS * len(todo), FIELDS)
        begun = [
            Came(at // FIELDS, counters[at + 1], int(counters[at + 2]), counters[at + 3])
            for at in starts
            if counters[at]
        ]
        yield begun, over


class _Shown:
    """Shares the progress of an arm with a seed with the first process. Its numbers begin at `at`."""

    def __init__(self, counters: Any, at: int):
        self.counters, self.at = counters, at

    def resumed(self, time_s: float, gradient_steps: int, seconds: float) -> None:
        self.counters[self.at + 3] = seconds
        self.advance(time_s, gradient_steps)

    def advance(self, time_s: float, gradient_steps: int) -> None:
        self.counters[self.at : self.at + 3] = [1.0, time_s, gradient_steps]


class PairProcess:
    """Runs arms and seeds in this process.

    Args:
        work: What every process needs to know.
        counters: `FIELDS` numbers for each arm and seed, in which it reports its progress.
    """

    def __init__(self, work: Work, counters: Any):
        self.scenario = Scenario.parse(work.scenario)
        planes = planes_of(self.scenario, work.executor, work.gradients)
        self.runner = PairRunner(self.scenario, planes)
        self.device = numeric(planes).device
        self.parts = Parts(Path(work.folder), work.identity, work.lasting)
        self.threads, self.every_s, self.counters = work.threads, work.checkpoint_every_s, counters
        self.inputs = work.inputs
        self.places = {name: place for place, name in enumerate(self.scenario.arms)}

    def refuse_other(self) -> None:
        """Raise InputError if code of yours does not do here what it does in the first process."""
        if self.inputs is not None:
            refuse_other_process(self.inputs, inputs(self.scenario))
            self.inputs = None  # once is enough

    def run(self, place: int, name: str, seed: int) -> dict[str, Any]:
        """Run an arm with a seed, and store its results. Returns its entry for the manifest."""
        shown = _Shown(self.counters, FIELDS * place)
        shown.advance(0.0, 0)
        number, entry = self.places[name], {"arm": name, "seed": seed, "status": "failed"}
        # Without a run directory, all results are read as soon as the arm has ended.
        record = PairRecord(name, seed, None if self.every_s is None else self.parts, number)
        saved = None if self.every_s is None else Checkpoints(self.parts, number, name, seed, self.every_s)
        with _threads(self.threads, self.scenario.arms[name]):
            self.runner.run(record, entry, shown, saved)
        self.parts.save(number, Part(entry, record.recorded()))
        if saved:
            saved.clear()
        return entry


_process: PairProcess | None = None


def _begin(work: Work, counters: Any, code: bytes) -> None:
    global _process
    define_code(code)
    _process = PairProcess(work, counters)


def _run_pair(given: tuple[int, str, int]) -> dict[str, Any]:
    assert _process is not None
    _process.refuse_other()
    return _process.run(*given)


def _threads(threads: int, arm: Arm) -> AbstractContextManager[None]:
    if arm.problem is None:
        return nullcontext()  # a run without gradients needs no torch
    from ..problems.threads import threads_for_torch

    return threads_for_torch(threads)
