"""Run one cell: tune each family, and run its best setting on as many seeds as the decision asks for."""

from __future__ import annotations

import math
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ...analysis.controls.arms import SYNC_WITHOUT_SLOW, WITHOUT_COMMUNICATION, describe_control
from ...analysis.final_average import charge_among
from ...analysis.significance import Times
from ...formatting import round_significant
from ...optimizers.schedules import Constant
from ...runner.tuning.early_stopping import TrialBatch, run_batch_locally
from ...scenario.overrides import Sections
from ...scenario.scenario import Scenario
from .decision import TimesOf, column_of, decided_row
from .entrants import FAMILIES, Entrants, Setting
from .record import Finalist, Record
from .tuning import best_setting

CONTROL_HORIZON = 2
"""The controls that do not communicate stop after this many times the best family's time in the trials."""


def cell_row(record: Record, times_of: TimesOf, seeds: int) -> dict[str, Any]:
    """Return the row of a cell in the table, decided on at most this many seeds."""
    families = [name for name in record.names if name in FAMILIES]
    controls = [name for name in record.names if name in WITHOUT_COMMUNICATION]
    row = decided_row(families, controls, times_of, seeds)
    return row | {column_of(name): record.finalists[name].description for name in families}


@dataclass
class Contest:
    """Completes the `record` of the cell with the scenario `cluster`, and stores it in `folder` after each step."""

    cluster: Scenario
    entrants: Entrants
    record: Record
    folder: Path
    limits: bool

    def run(self, seeds: int) -> None:
        """Compute what is missing for a decision on at most this many seeds."""
        for name, finalist in list(self.record.finalists.items()):
            if self._description(finalist.setting) != finalist.description:  # another version has other entrants
                del self.record.finalists[name]
        for name in self.record.names:
            if name not in self.record.finalists:
                self._tune(name)
        cell_row(self.record, self._times, seeds)

    def _tune(self, name: str) -> None:
        choice = best_setting(self.entrants, name, self.cluster, self._horizon(name), self.limits)
        description = self._description(choice.setting)
        self.record.finalists[name] = Finalist(choice.setting, description, choice.trial_s, [], [])
        if name in FAMILIES:
            self.record.notes += choice.notes
        self._store()

    def _times(self, name: str, seeds: int) -> Times:
        finalist = self.record.finalists[name]
        done = len(finalist.times_s)
        if done < seeds:
            arms = {name: self._sections(name)}
            scenario = self.entrants.scenario(arms, seed=self.cluster.seed + done, repeats=seeds - done)
            self._run_seeds(scenario, name)
            self._store()
        return self.record.times(name, seeds, self.cluster.probe.every_s)

    def _run_seeds(self, scenario: Scenario, name: str) -> None:
        """Run each seed until the target, and add its time. A divergence or a failure is a miss forever."""
        assert scenario.target is not None
        finalist = self.record.finalists[name]
        arm = scenario.arms[name]
        result = run_batch_locally(scenario, TrialBatch([name], "train_loss", stops_losers=False), self.limits)
        for seed in scenario.seeds:
            trial = result.trials[name, seed]
            time_s = math.inf
            if trial.at_target:
                charge = charge_among(arm, scenario.target.measure, seed, trial.at_target, trial.members)
                time_s = trial.time_s + charge.time_s
            finalist.times_s.append(time_s)
            finalist.missed_until_s.append(math.inf if trial.at_target or trial.error else trial.time_s)
            if trial.has_failed:
                self.record.notes.append(f"{name}: {trial.error}")

    def _sections(self, name: str) -> Sections:
        return self.entrants.sections(self.record.finalists[name].setting) | self._horizon(name)

    def _horizon(self, name: str) -> Sections:
        """Return the section that ends a control early, unless its learning rate may depend on the length of a run."""
        cluster = self.cluster
        assert cluster.optimizer is not None
        assert cluster.target is not None
        if name in FAMILIES or not isinstance(cluster.optimizer.schedule, Constant):
            return {}
        best_s = min(finalist.trial_s for family, finalist in self.record.finalists.items() if family in FAMILIES)
        held_s = cluster.target.hold_probes * cluster.probe.every_s
        end_s = CONTROL_HORIZON * (best_s + self.entrants.average_s) + held_s
        if end_s >= (cluster.until.time_s or math.inf):
            return {}
        return {"until": {"time_s": round_significant(end_s, 3)}}

    def _store(self) -> None:
        finalists = self.record.finalists
        repeats = max(1, *(len(finalist.times_s) for finalist in finalists.values()))
        arms = {name: self._sections(name) for name in finalists}
        self.record.write(self.folder, self.entrants.scenario(arms, repeats=repeats))

    def _description(self, setting: Setting) -> str:
        """Describe an algorithm and its tuned values, with the names of their keys."""
        (arm,) = self.entrants.scenario({setting.entrant: self.entrants.sections(setting)}).arms.values()
        parts = [describe_control(arm)]
        if arm.optimizer and arm.optimizer.accumulate > 1:
            parts.append(f"accumulate = {arm.optimizer.accumulate}")
        if setting.without_slow or setting.entrant == SYNC_WITHOUT_SLOW:
            parts.append("without the slow workers")
        return ", ".join(parts)
