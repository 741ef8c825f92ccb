"""Decide, before a run, for which arms the parameters of every worker are recorded at every probe."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from ...base.process.call_cache import cached_for_object
from ...timing.settings.probe_grid import ProbeGrid
from ..arm import Arm
from ..calm_twin import may_need_twin
from ..derived import parameter_bytes
from ..scenario import Scenario
from .cost import FEW_PARAMETERS, values_bytes

DEFAULT_BYTES = 4_000_000
"""The size up to which a run records the values of a larger model by default."""

MAX_EXCESS = 32
"""Probes at intervals below `probe.max_every_s` may multiply that size by at most this factor."""

OF_SWEEPS = 1
"""A budget into which only the values of at most `FEW_PARAMETERS` parameters fit, whatever the size of the sweep."""

OF_TRIALS = -1
"""Like a budget of 0, it records no values. It also omits the samples of the consensus distance."""

_budget: ContextVar[float] = ContextVar("values_budget", default=DEFAULT_BYTES)


def values_budget() -> float:
    """Return the bytes of values that a run which starts now may record by default."""
    return _budget.get()


@contextmanager
def values_budget_of(size_bytes: float) -> Iterator[None]:
    """Set `values_budget` in a `with` block or a decorated function. A nested block can only lower it."""
    token = _budget.set(min(size_bytes, _budget.get()))
    try:
        yield
    finally:
        _budget.reset(token)


def records_values(scenario: Scenario, name: str, budget_bytes: float) -> bool:
    """Return whether a run with gradients fills the table `parameters` for the arm `name`.

    Unless `probe.values` says otherwise, it does if the arm's values fit into its share of a positive `budget_bytes`.
    Those of at most `FEW_PARAMETERS` parameters always fit.
    """
    arm = scenario.arms[name]
    if arm.problem is None:
        return False
    if arm.probe.values is not None:
        return arm.probe.values
    share_bytes = budget_bytes / (scenario.repeats * len(scenario.arms))
    return budget_bytes > 0 and cached_for_object(arm, "values", lambda: _counted_bytes(arm)) <= share_bytes


def _counted_bytes(arm: Arm) -> float:
    dim = parameter_bytes(arm) * 8 // arm.number_bits
    if dim <= FEW_PARAMETERS:
        return 0.0
    if not arm.probe.max_every_s:
        return values_bytes(arm, dim)

    # The early probes that a target adds must not cost a run its values.
    even_bytes = values_bytes(arm, dim, ProbeGrid(max(arm.probe.every_s, arm.probe.max_every_s)))
    return max(even_bytes, values_bytes(arm, dim) / MAX_EXCESS)


def simulations_per_task(arm: Arm) -> int:
    """Return 2 if a task of this arm that starts now may also simulate its calm twin, and otherwise 1."""
    return 2 if _budget.get() != OF_TRIALS and may_need_twin(arm) else 1
