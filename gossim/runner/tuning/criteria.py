"""What trials are judged by. The test data have no part in it, so they stay fit to score the chosen values."""

from __future__ import annotations

import math
from typing import Any, NamedTuple

from ...base.errors import InputError, ScenarioError
from ...optimizers.schedules import Custom, Scheduler
from ...problems.data._base import worker_indices
from ...problems.data._splits import FOR_TRIALS
from ...problems.scoring.metrics import SUBOPTIMALITY, on_part, part_of
from ...scenario.overrides import ScenarioDict, difference
from ...scenario.scenario import Scenario
from ...timing.settings import Settings

LONGER = 1.5
"""The factor on the limits of trials that hold out data. With fewer samples, they reach a target later."""

NO_SPLIT = (
    "tuning needs validation data for a test score, but it cannot hold them out ({}); state problem.data.validation, "
    "with `own` for a split of your own, or a target or a metric on the training data"
)

OWN_LOSS = "own_validation_loss"
"""Judges own models. By its training loss, a small site would get the learning rate at which it overfits most."""


class Criteria(NamedTuple):
    """The criteria of the trials of one scenario.

    Attributes:
        loss: The column of the final loss that compares trials.
        target: Their section `target`, which may be empty.
        holds_out: Whether they have to hold out validation data, because some arm has none.
    """

    loss: str
    target: dict[str, Any]
    holds_out: bool

    def applied(self, trials: Scenario) -> Scenario:
        """Return trials that have the scenario's data and target with their own instead. Raises InputError."""
        keeps_target = trials.target is None or trials.target.measure in self.target
        if keeps_target and not self.holds_out:
            return trials

        target = self.target or None
        data = trials.to_data()
        if not self.holds_out:
            return trials._parse_expansion(data | {"target": target}, trials._assumed, "the trials", alone=False)

        shared = data | _with_held_out(trials, bool(target)) | {"target": target}
        del shared["arms"]
        arms = {}
        for name, arm in trials.arms.items():
            sections = arm.model_dump(mode="json") | _with_held_out(arm, bool(target))
            arms[name] = {"algorithm": sections.pop("algorithm"), **difference(sections, shared)}

        try:
            held_out = trials._parse_expansion(shared | {"arms": arms}, trials._assumed, "the trials", alone=False)
        except ScenarioError as error:
            raise InputError(NO_SPLIT.format(next(iter(error.details())))) from None

        for name, arm in held_out.arms.items():
            if (reason := _partition_error(arm, trials.seed)) and not _partition_error(trials.arms[name], trials.seed):
                raise InputError(NO_SPLIT.format(f"without a fifth of the samples, {reason}"))
        return held_out


def trial_criteria(scenario: Scenario, is_timed: bool = True, judges_own_models: bool = False) -> Criteria:
    """Return the criteria for a scenario.

    Args:
        scenario: The scenario that is tuned.
        is_timed: Whether the time to its target, if any, selects.
        judges_own_models: Whether `OWN_LOSS` selects in some arm.
    """
    target = scenario.target
    with_data = [each for each in (scenario, *scenario.arms.values()) if each.problem and each.problem.data]
    has_validation = bool(with_data) and all(each.measures("validation_loss") for each in with_data)
    is_on_test_data = bool(with_data and target and part_of(target.measure) == "test")
    needs_validation = judges_own_models or (is_timed and is_on_test_data)
    holds_out = needs_validation and not has_validation

    loss = "validation_loss" if has_validation or holds_out else "train_loss"
    if all(arm.measures("mean_error") for arm in scenario.arms.values()):  # plain averaging has no loss
        loss = "mean_error"
    if scenario.has_suboptimality and not holds_out:
        loss = SUBOPTIMALITY

    if target is None:
        return Criteria(loss, {}, holds_out)
    is_replaced = is_on_test_data and (has_validation or holds_out)
    return Criteria(
        loss, target.on(on_part("validation", target.measure) if is_replaced else target.measure), holds_out
    )


def _partition_error(arm: Settings, seed: int) -> str:
    """Return why the training samples cannot be divided among the workers, or an empty string."""
    try:
        if arm.problem and arm.problem.data:
            worker_indices(arm.problem.data, arm.workers, seed)
    except InputError as error:
        return str(error)
    return ""


def _with_held_out(settings: Settings, is_timed: bool) -> ScenarioDict:
    """Return the sections that change if the shared settings, or an arm, hold out data. Raises InputError."""
    data = settings.problem.data if settings.problem else None
    if data is None or data.validates:
        return {}
    if data.validation is not None:
        raise InputError(NO_SPLIT.format(f"{data.name} takes the argument `validation` itself"))

    sections = settings.model_dump(mode="json", include={"problem", "until", "probe"})
    sections["problem"]["data"]["validation"] = FOR_TRIALS
    remaining = data.model_copy(update={"validation": FOR_TRIALS}).epoch_samples
    for limits in (sections["problem"]["evaluate"], sections["probe"]):
        if (limits["train_samples"] or 0) > remaining:
            limits["train_samples"] = remaining

    if is_timed and not _has_own_schedule(settings):
        sections["until"] = {key: _longer(limit) for key, limit in sections["until"].items()}
    return sections


def _has_own_schedule(settings: Settings) -> bool:
    """Return whether the user's code gives the learning rates. It may be defined only up to the end of the run."""
    schedules = settings.optimizer.all_schedules() if settings.optimizer else []
    parts = [part for schedule in schedules for part in (schedule, getattr(schedule, "then", None))]
    return any(isinstance(part, Scheduler | Custom) for part in parts)


def _longer(limit: Any) -> Any:
    if limit is None or isinstance(limit, bool):
        return limit
    return math.ceil(LONGER * limit) if isinstance(limit, int) else LONGER * limit
