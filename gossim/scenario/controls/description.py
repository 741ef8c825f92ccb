"""Describe a control in one line, as the screen and the pages show it."""

from __future__ import annotations

from ...optimizers.sgd import SGDSettings
from ..arm import Arm
from .subcluster import (
    present_workers,
)


def describe_control(arm: Arm, with_rate: bool = True) -> str:
    """Describe the algorithm of a control, its workers and its learning rate, with the names of their keys."""
    parameters = arm.algorithm.model_dump(mode="json", exclude_defaults=True)
    if collective := getattr(arm.algorithm, "collective", None):
        parameters["collective"] = collective.name
    parameters["workers"] = len(present_workers(arm))
    if not arm.has_full_batches and len(set(arm.batch_sizes)) > 1:
        parameters["batch_size"] = f"{min(arm.batch_sizes)} to {max(arm.batch_sizes)}"
    if isinstance(arm.optimizer, SGDSettings) and arm.optimizer.nesterov:
        parameters["momentum"] = f"{arm.optimizer.momentum} (Nesterov)"
    if with_rate and arm.optimizer:
        parameters["learning_rate"] = arm.optimizer.learning_rate
    if arm.accumulate > 1:
        parameters["accumulate"] = arm.accumulate
    return ", ".join([arm.algorithm.name, *(f"{key} = {value}" for key, value in parameters.items())])
