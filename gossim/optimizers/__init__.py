"""Optimizers and learning-rate schedules.

An optimizer does not touch tensors. Each step appends operations on rows to the program, which the numeric plane
executes later.
"""

from __future__ import annotations

from typing import Annotated, Any

from pydantic import AfterValidator

from ..program import Program
from ..schema.chosen import ChosenBy
from ..schema.violations import broken_at
from .adam import AdamOptimizer, AdamSettings, AdamWSettings
from .base import Optimizer, OptimizerSettings, SimulatedClock
from .schedules import SCHEDULES, Schedule
from .sgd import SGDOptimizer, SGDSettings

OPTIMIZERS: dict[str, type[OptimizerSettings]] = {"sgd": SGDSettings, "adam": AdamSettings, "adamw": AdamWSettings}
"""The settings class of each optimizer, by the name used in scenarios."""

_CLASSES: dict[type[OptimizerSettings], type[Optimizer]] = {
    SGDSettings: SGDOptimizer,
    AdamSettings: AdamOptimizer,
    AdamWSettings: AdamOptimizer,
}


def optimizer_for(settings: OptimizerSettings, program: Program, parameters: int, clock: SimulatedClock) -> Optimizer:
    """Create an optimizer for a row of parameters, and allocate rows for its state.

    Args:
        settings: The type and hyperparameters of the optimizer.
        program: The program to which it appends its operations.
        parameters: The row that it updates.
        clock: The source of the simulated time, for time-based schedules.
    """
    return _CLASSES[type(settings)](settings, program, parameters, clock)


def sgd_unless_named(value: Any) -> Any:
    return {"name": "sgd", **value} if isinstance(value, dict) and "name" not in value else value


def _with_one_rate(settings: OptimizerSettings) -> OptimizerSettings:
    if not settings.one_rate:
        rule = "must be one number: all workers take the same outer step"
        raise broken_at(("learning_rate",), list(settings.learning_rate), rule)
    return settings


AnyOptimizer = Annotated[OptimizerSettings, ChosenBy("name", OPTIMIZERS, unnamed="sgd")]

SharedOptimizer = Annotated[AnyOptimizer, AfterValidator(_with_one_rate)]
"""An optimizer for parameters that all workers share. It does not allow per-worker learning rates."""

__all__ = [
    "OPTIMIZERS",
    "SCHEDULES",
    "AnyOptimizer",
    "Optimizer",
    "OptimizerSettings",
    "Schedule",
    "SharedOptimizer",
    "optimizer_for",
    "sgd_unless_named",
]
