"""Decide whether a worker stands out for a reason, or by chance. The weights and the distances share this rule."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from statistics import mode

from ...base.errors import InputError, RunError
from ...base.files.trust import trusting
from ...cluster.topology import Complete
from ...cluster.topology.spectral import DENSE
from ...tables.run_data import RunData
from .censored import median
from .slow_workers import slow_in_first_seed

SEEDS_AGAINST_CHANCE = 3
"""With fewer seeds, chance can make the same worker stand out in all."""


def beyond_chance(results: RunData, name: str, by_seed: Sequence[Mapping[int, float]]) -> dict[int, float]:
    """Return the workers of an arm that stand out in every seed, each with its median value.

    `by_seed` has the workers that stand out in each seed, with their values. If the seeds are few, a worker must also
    differ from the others in its conditions.
    """
    in_all = [worker for worker in by_seed[0] if all(worker in values for values in by_seed)]
    if in_all and len(by_seed) < SEEDS_AGAINST_CHANCE:
        distinct = _distinct_workers(results, name)
        in_all = [worker for worker in in_all if worker in distinct]
    return {worker: median([values[worker] for values in by_seed]) for worker in in_all}


def workers_with_outages(results: RunData, name: str) -> set[int]:
    """Return the workers of an arm that were down at some time in the first seed."""
    activities = results.of_run("activities", name, results.scenario.seed, ["worker", "down_s"])
    return set(activities.loc[activities["down_s"] > 0, "worker"])


def _distinct_workers(results: RunData, name: str) -> Collection[int]:
    """Return the workers whose speed, faults or degree differ from those of the others, or all if the links do."""
    arm = results.scenario.arms[name]
    seed = results.scenario.seed
    if arm.network and arm.network.has_heterogeneous_links:
        return range(arm.workers)

    slow = set(slow_in_first_seed(results, name))
    distinct = slow if 2 * len(slow) <= arm.workers else set(range(arm.workers)) - slow
    distinct |= workers_with_outages(results, name)

    if arm.topology.is_static and not isinstance(arm.topology, Complete) and arm.workers <= DENSE:
        # The graph may be in a file that a reader of the run may not open.
        with suppress(InputError, RunError), trusting(results.scenario.trust):
            degrees = dict(arm.topology.build(arm.workers, seed).graph().degree)
            usual = mode(degrees.values())
            distinct |= {worker for worker, degree in degrees.items() if degree != usual}
    return distinct
