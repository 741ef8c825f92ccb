"""Decide whether the arms are judged by the workers' own models, instead of by their mean."""

from __future__ import annotations

from ..timing.settings import Settings
from .arm import Arm
from .controls.names import controls_in
from .scenario import Scenario

OWN_TEST_LOSS = "own_test_loss"


def has_given_shares(arm: Settings) -> bool:
    """Return whether the user has given each worker its own data set. Only then can there be sites."""
    data = arm.problem.data if arm.problem else None
    return data is not None and data.partition.name == "consecutive"


def trains_alone(arm: Arm) -> bool:
    """Return whether several workers train on different data and never communicate. No worker holds their mean."""
    return arm.algorithm.family == "alone" and arm.workers > 1 and not arm.is_iid


def arms_alone(scenario: Scenario) -> list[str]:
    """Return the arms that stand for training alone.

    The control `no_communication` does so only if the workers came with their data. Otherwise, it stands for a single
    average at the end.
    """
    controls = controls_in(scenario)
    alone = {name: arm for name, arm in scenario.arms.items() if trains_alone(arm)}
    return [name for name, arm in alone.items() if name not in controls or has_given_shares(arm)]


def deciding_metric(scenario: Scenario) -> str | None:
    """Return the scenario's `metric`. Without one or a target, own models decide if some arm trains alone."""
    if scenario.metric or scenario.target:
        return scenario.metric
    return OWN_TEST_LOSS if arms_alone(scenario) else None


def validates_own_models(arm: Settings) -> bool:
    """Return whether a trial of this arm ends by scoring the own models on the validation data."""
    return not arm.is_iid and arm.measures("validation_loss")


def tuned_by_own_models(scenario: Scenario) -> list[str]:
    """Return the arms whose trials are judged by their own models: all if these decide, and else those alone."""
    if (deciding_metric(scenario) or "").startswith("own_") and not scenario.target:
        return [name for name, arm in scenario.arms.items() if not arm.is_iid]
    return [name for name in arms_alone(scenario) if has_given_shares(scenario.arms[name])]
