"""Choose the executor of a run that names none. A small run of plain averaging is over before torch is imported."""

from __future__ import annotations

from ..algorithms._preview import is_built_in
from ..algorithms._rules import compressions
from ..errors import NeedsTorch
from ..estimates.cost import run_length
from ..scenario.arm import Arm
from ..scenario.scenario import Scenario

MAX_NUMPY_STEPS = 50_000
"""The NumPy executor takes one operation at a time. With more steps in all tasks, batching outweighs the import."""


def can_use_numpy(scenario: Scenario) -> bool:
    """Return whether the NumPy executor is certain to run a scenario."""
    return not scenario.own_code() and all(map(_needs_no_torch, scenario.arms.values()))


def is_faster_in_numpy(scenario: Scenario) -> bool:
    """Return whether a scenario is so small that the NumPy executor is likely to be the faster one."""
    steps = sum(run_length(arm, size_bytes=0)[0] for arm in scenario.arms.values())
    return scenario.repeats * steps <= MAX_NUMPY_STEPS


def _needs_no_torch(arm: Arm) -> bool:
    if not arm.measures("mean_error") or not is_built_in(type(arm.algorithm)) or compressions(arm.algorithm):
        return False
    from ..execute.in_numpy.plane import require_supported

    try:
        require_supported(arm)
    except NeedsTorch:
        return False
    return True
