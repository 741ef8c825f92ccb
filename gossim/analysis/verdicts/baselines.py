"""Find the baseline among the arms of a run."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from ...algorithms.allreduce import AllReduce
from ...scenario.scenario import Scenario
from ...sim.core.summary import Observed
from ...tables.run_data import RunData
from ..controls.arms import WITHOUT_COMMUNICATION, controls_in


def synchronous_arms(results: RunData) -> Iterator[str]:
    """Yield the arms in which several workers took all their steps with the mean of an all-reduce."""
    records = {entry["arm"]: Observed.of_entry(entry) or Observed() for entry in results.manifest["runs"]}
    return synchronous_in(results.scenario, records)


def synchronous_in(scenario: Scenario, records: Mapping[str, Observed]) -> Iterator[str]:
    """Yield the synchronous arms. One without a record is judged by the class of its algorithm."""
    for name, arm in scenario.arms.items():
        is_synchronous = isinstance(arm.algorithm, AllReduce) or records.get(name, Observed()).steps_only_with_means
        if is_synchronous and arm.workers > 1:
            yield name


def synchronous_baseline(results: RunData) -> str | None:
    return next(synchronous_arms(results), None)


def contenders_and_baseline(
    scenario: Scenario, order: Sequence[str], synchronous: Collection[str]
) -> tuple[list[str], str | None]:
    """Return the arms in the order in which to report them, and their baseline. `order` has the best arm first.

    The baseline is the best control that communicates, or else the best synchronous arm, or else the runner-up.
    """
    controls = controls_in(scenario)
    contenders = sorted(order, key=lambda arm: (arm in controls, scenario.arms[arm].workers == 1, arm in synchronous))
    communicating = [arm for arm in order if arm in controls and arm not in WITHOUT_COMMUNICATION]
    others = contenders[1:]
    other_names = [arm for arm in others if base_name(arm) != base_name(contenders[0])]
    baselines = [*communicating, *(arm for arm in other_names if arm in synchronous), *other_names, *others, *order]
    return contenders, next(iter(baselines), None)


def base_name(arm: str) -> str:
    """Return the name of an arm without the values that `vary` appends, as in `name (key=value)`."""
    return arm.partition(" (")[0] if "=" in arm else arm
