"""Optimizers and learning-rate schedules.

An optimizer does not touch tensors. Each step appends operations on rows to the program, which the numeric plane
executes later.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, Any

from pydantic import AfterValidator

from ..base.process.copies import is_copy
from ..base.validation.chosen import ChosenBy
from ..base.validation.violations import broken_at
from ..program import Program
from .adam import AdamOptimizer, AdamSettings, AdamWSettings
from .base import Optimizer, OptimizerSettings, SimulatedClock
from .from_torch import TorchOptimizer, TorchSettings
from .grouped import GroupedOptimizer, layout_of
from .groups import Shapes
from .muon import MuonOptimizer, MuonSettings
from .schedules import SCHEDULES, Schedule
from .sgd import LinearStandIn, SGDOptimizer, SGDSettings

OPTIMIZERS: dict[str, type[OptimizerSettings]] = {
    "sgd": SGDSettings,
    "adam": AdamSettings,
    "adamw": AdamWSettings,
    "muon": MuonSettings,
}
"""The settings class of each optimizer, by the name used in scenarios."""

_CLASSES: dict[type[OptimizerSettings], type[Optimizer]] = {
    SGDSettings: SGDOptimizer,
    LinearStandIn: SGDOptimizer,
    AdamSettings: AdamOptimizer,
    AdamWSettings: AdamOptimizer,
    MuonSettings: MuonOptimizer,
}


def optimizer_for(
    settings: OptimizerSettings,
    program: Program,
    parameters: int,
    clock: SimulatedClock,
    shapes: Callable[[], Shapes] = dict,
) -> Optimizer:
    """Create an optimizer for a row of parameters, and allocate rows for its state.

    Args:
        settings: The type and hyperparameters of the optimizer.
        program: The program to which it appends its operations.
        parameters: The row that it updates.
        clock: The source of the simulated time, for time-based schedules.
        shapes: Returns the model's tensors. It is called only for groups and for optimizers of matrices.
    """
    if isinstance(settings, TorchSettings):
        return TorchOptimizer(settings, program, parameters, clock, shapes())
    if settings.needs_shapes:
        layout = layout_of(settings, shapes())
        return GroupedOptimizer(settings, program, parameters, clock, layout, lambda part: _CLASSES[type(part)])
    return _CLASSES[type(settings)](settings, program, parameters, clock)


def sgd_unless_named(value: Any) -> Any:
    return {"name": "sgd", **value} if isinstance(value, dict) and "name" not in value else value


def _shared(settings: OptimizerSettings) -> OptimizerSettings:
    if not settings.one_rate:
        rule = "must be one number: all workers take the same outer step"
        raise broken_at(("learning_rate",), list(settings.learning_rate), rule)
    if settings.accumulate > 1:
        rule = "applies to the workers' gradients; set optimizer.accumulate instead"
        raise broken_at(("accumulate",), settings.accumulate, rule)
    return settings


CHOICE = ChosenBy("name", OPTIMIZERS, TorchSettings.model_validate, when=is_copy, unnamed="sgd")

AnyOptimizer = Annotated[OptimizerSettings, CHOICE]

SharedOptimizer = Annotated[AnyOptimizer, AfterValidator(_shared)]
"""An optimizer for parameters that all workers share. It does not allow per-worker learning rates."""

__all__ = [
    "OPTIMIZERS",
    "SCHEDULES",
    "AnyOptimizer",
    "Optimizer",
    "OptimizerSettings",
    "Schedule",
    "Shapes",
    "SharedOptimizer",
    "layout_of",
    "optimizer_for",
    "sgd_unless_named",
]
