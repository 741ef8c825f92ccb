"""Vary, check and run a scenario that has one arm. Every run stops at the target."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from ...analysis.measures.summary import TIME_TO_MODEL
from ...base.errors import InputError
from ...base.validation.violations import violations
from ...runner.tuning.criteria import trial_criteria
from ...runner.tuning.early_stopping import UNBOUNDED, TrialBatch, run_batch_locally
from ...runner.tuning.search import SortKey
from ...runner.tuning.trial import TrialProgress
from ...scenario.arm import Arm
from ...scenario.overrides import ScenarioDict, merged_arm, plain_copy, set_path
from ...scenario.scenario import Scenario
from ...scenario.warnings import scenario_warnings
from ...timing.settings import Settings
from .score import AT_TARGET, BYTES_TO_MODEL, FINAL_LOSS, Score

CLUSTER_SECTIONS = ("compute", "network", "faults", "regroup_s")
"""A cell describes its cluster for all arms, so warnings that one does not use a part of it are omitted."""


def with_values(arm: ScenarioDict, values: Mapping[str, Any]) -> ScenarioDict:
    """Return a copy of an arm with these values, by dotted key."""
    changed: ScenarioDict = plain_copy(arm)
    for key, value in values.items():
        set_path(changed, key, value, "tune")
    return changed


def rejection(data: ScenarioDict, values: Mapping[str, Any]) -> InputError | None:
    """Return why the only arm of a scenario is invalid with these values, or None if it is valid."""
    try:
        arms = {name: with_values(arm, values) for name, arm in data["arms"].items()}
        Scenario.parse(data | {"arms": arms})
    except InputError as error:
        return error
    return None


def incompatibility(data: ScenarioDict) -> str | None:
    """Return the reason why the algorithm of a scenario's only arm rejects the scenario, or None if it does not."""
    shared = {key: value for key, value in data.items() if key in Settings.model_fields}
    arm = next(iter(data["arms"].values()))
    for violation in violations(Arm, merged_arm(shared, arm)):
        if violation.path == ("algorithm",):
            return violation.rule
    return None


class Trials:
    """The trials of one arm on some seeds, with the target on validation data.

    Attributes:
        tried: The values tried so far.
        best: The sort key of the best of them: its misses, its mean time, and its final loss if it always missed.
        loss: The column of that loss.
        error: The first error of a trial, other than divergence.
    """

    def __init__(self, data: ScenarioDict, seeds: range, limits: bool = True):
        self.limits = limits
        self.tried: list[ScenarioDict] = []
        self.best: SortKey | None = None
        self.error = ""
        self.criteria = trial_criteria(Scenario.parse(data))
        self.loss = self.criteria.loss
        self.data = data | {"seed": seeds[0], "repeats": len(seeds)}

    def race(self, candidates: Sequence[ScenarioDict]) -> int | None:
        """Run the candidates that are new, and return the index of the best if it beats all earlier ones."""
        untried = {str(number): values for number, values in enumerate(candidates) if values not in self.tried}
        if not untried:
            return None

        (arm,) = self.data["arms"].values()
        arms = {name: with_values(arm, values) for name, values in untried.items()}
        batch = TrialBatch(list(arms), self.loss, self.best or UNBOUNDED)
        scenario = self.criteria.applied(Scenario.parse(self.data | {"arms": arms}, "the trials"))
        result = run_batch_locally(scenario, batch, self.limits)

        winner = None
        for name, values in untried.items():
            self.tried.append(values)
            key = result.keys[name]
            if key and (self.best is None or key < self.best):
                self.best = key
                winner = int(name)

        if not self.error:
            self.error = next((trial.error for trial in result.trials.values() if trial.has_failed), "")
        return winner

    def failure(self) -> str:
        """Say why there is no best trial."""
        return self.error or "It diverged with every value that was tried."

    def notes(self) -> list[str]:
        """Return a note if the best trial has missed the target in every seed."""
        if self.best and self.best[0] == self.data["repeats"]:
            return [f"No trial reached the target, so the final {self.loss.replace('_', ' ')} decided."]
        return []

    def spent(self) -> dict[str, list[float]]:
        """Return the best trials' mean time to the model, or their final loss if one has missed the target."""
        assert self.best is not None
        misses, time_s, loss = self.best
        return {"time_s": [math.nan if misses else time_s], FINAL_LOSS: [loss if misses else math.nan]}


def evaluate(data: ScenarioDict, limits: bool = True) -> Score:
    """Run the only arm of a scenario on its seeds, each until the target."""
    scenario = Scenario.parse(data)
    (name,) = scenario.arms
    result = run_batch_locally(scenario, TrialBatch([name], "train_loss", stops_losers=False), limits)
    trials = {seed: result.trials[name, seed] for seed in scenario.seeds}

    rows = list(map(_spent, trials.values()))
    spent = {column: [row[column] for row in rows] for column in rows[0]}
    curves = [np.transpose(trial.curve).tolist() for trial in trials.values()]

    errors = [f"Seed {seed}: {trial.error}" for seed, trial in trials.items() if trial.error]
    warnings = [str(warning) for warning in scenario_warnings(scenario) if warning.path[0] not in CLUSTER_SECTIONS]
    return Score(data, spent, curves, warnings + errors)


def _spent(trial: TrialProgress) -> dict[str, float]:
    """Return what one run has spent at the target, and with the final average. All values are NaN if it missed."""
    probe = trial.at_target
    if not probe:
        return dict.fromkeys([*AT_TARGET, TIME_TO_MODEL, BYTES_TO_MODEL], math.nan)

    spent = {column: probe[column] for column in AT_TARGET}
    spent[TIME_TO_MODEL] = probe["time_s"] + trial.charge.time_s
    spent[BYTES_TO_MODEL] = probe["bytes_sent"] + trial.charge.bytes_sent
    return spent
