"""Find the synchronous baseline among the arms of a run."""

from __future__ import annotations

from ...algorithms._base import averages_every_gradient
from ...algorithms.allreduce import AllReduce
from ...scenario.arm import Arm
from ...scenario.scenario import Scenario


def synchronous_baseline(scenario: Scenario) -> str | None:
    """Return the first arm that is an all-reduce of several workers, or None."""
    synchronous = (name for name, arm in scenario.arms.items() if _is_allreduce(arm))
    return next((name for name in synchronous if scenario.arms[name].workers > 1), None)


def _is_allreduce(arm: Arm) -> bool:
    return isinstance(arm.algorithm, AllReduce) or averages_every_gradient(arm.algorithm, arm)
