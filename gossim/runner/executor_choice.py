"""Choose the executor of a run that names none. Plain averaging rarely gains enough to pay for importing torch."""

from __future__ import annotations

from ..algorithms._preview import is_built_in
from ..algorithms._rules import compressions
from ..base.errors import NeedsTorch
from ..problems.models.average import Average
from ..scenario.arm import Arm
from ..scenario.estimates.cost import run_length
from ..scenario.scenario import Scenario

MANY_WORKERS = 256
"""Batching saves time only with at least this many workers."""

MANY_NUMBERS = 1000
"""It also needs at least this many numbers in each vector."""

MAX_NUMPY_STEPS = 120_000
"""With more steps in the tasks that gain, batching outweighs the import; see `benchmarks/executors.py`."""


def can_use_numpy(scenario: Scenario) -> bool:
    """Return whether the NumPy executor is certain to run a scenario."""
    return not scenario.own_code() and all(map(_needs_no_torch, scenario.arms.values()))


def is_faster_in_numpy(scenario: Scenario) -> bool:
    """Return whether the NumPy executor is likely to be the faster one for a scenario that it `can_use`."""
    gaining = filter(_gains_from_torch, scenario.arms.values())
    steps = sum(run_length(arm, size_bytes=0)[0] for arm in gaining)
    return scenario.repeats * steps <= MAX_NUMPY_STEPS


def _gains_from_torch(arm: Arm) -> bool:
    model = arm.problem.model if arm.problem else None
    assert isinstance(model, Average)
    return arm.workers >= MANY_WORKERS and model.dim >= MANY_NUMBERS


def _needs_no_torch(arm: Arm) -> bool:
    compresses = any(map(compressions, arm.algorithm._parts))
    if not arm.measures("mean_error") or not is_built_in(type(arm.algorithm)) or compresses:
        return False
    from ..numeric.in_numpy.plane import require_supported

    try:
        require_supported(arm)
    except NeedsTorch:
        return False
    return True
