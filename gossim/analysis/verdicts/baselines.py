"""Find the synchronous baseline among the arms of a run."""

from __future__ import annotations

from collections.abc import Iterator

from ...algorithms.allreduce import AllReduce
from ...sim.core.summary import Observed
from ...tables.run_data import RunData


def synchronous_arms(results: RunData) -> Iterator[str]:
    """Yield the arms in which several workers took all their steps with the mean of an all-reduce."""
    records = {entry["arm"]: Observed.of_entry(entry) or Observed() for entry in results.manifest["runs"]}
    for name, arm in results.scenario.arms.items():
        is_synchronous = isinstance(arm.algorithm, AllReduce) or records.get(name, Observed()).steps_only_with_means
        if is_synchronous and arm.workers > 1:
            yield name


def synchronous_baseline(results: RunData) -> str | None:
    return next(synchronous_arms(results), None)
