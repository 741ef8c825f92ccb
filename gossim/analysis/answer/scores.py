"""The medians by which the answer orders the arms. Its sentences and its table use the same ones."""

from __future__ import annotations

import math
from collections.abc import Iterable
from functools import cache
from typing import Any

import numpy as np
import pandas as pd

from ...formatting import format_3_digits, joined_names
from ...problems.scoring.metrics import of_mean_model
from ...scenario.scenario import Scenario
from ...tables.run_data import RunData
from ..controls.arms import controls_in
from ..scored_model import arms_with_output
from ..significance import median
from ..summary import TIME_TO_TARGET
from ..target import is_higher_better, is_met
from ..verdicts.baselines import Baselines, synchronous_arms
from ..verdicts.factors import lacks
from ..verdicts.pair import Pair
from ..verdicts.paired import RunComparison
from ..weights.shares import stored_shares

THROUGHPUT = "steps_per_s"

ORDINARY_WORDS = ("acid", "demo", "epidemic", "extra", "hierarchical", "hop", "scaffold", "shatter", "swift")
"""The names of algorithms that would read as part of a sentence."""


class Scores:
    """The finished tasks of a run, and the baseline with which its arms are compared.

    Attributes:
        arms: The arms that have a finished task.
        first: The arm that can be compared with the most others.
        final: The column that compares the arms at the end: a loss, an error, or the `THROUGHPUT` without gradients.
        measure: The column that decides. It is the time to the target if some arm has one, and otherwise `final`.
        order: The arms that have learned and can be compared with each other, best first.
        silent: The arms that have several workers, but sent nothing.
        baselines: The arm with which each one is compared.
        shares: The seed and the workers' shares of each arm in which slow workers have their own data.
    """

    def __init__(self, results: RunData):
        self.results = results
        self.scenario = results.scenario
        self.comparison = RunComparison(results)
        self.runs = self.comparison.runs
        self._rows = {arm: self.runs[self.runs["arm"] == arm] for arm in self.scenario.arms}
        self.arms = [arm for arm, rows in self._rows.items() if len(rows)]

        self._typical_first = sorted(self.arms, key=self._mismatches)
        self.first = next(iter(self._typical_first or self.scenario.arms))
        self.controls = controls_in(self.scenario)
        self.with_output = arms_with_output(results)

        self.final = self._final_measure()
        trained = [arm for arm in self.arms if arm not in self.comparison.untrained]
        has_target = self.scenario.target is not None and self.final != THROUGHPUT
        self.starts_at_target = has_target and bool((self.runs[TIME_TO_TARGET] == 0).any())
        has_times = has_target and any(math.isfinite(self.median(arm, self.comparison.time)) for arm in trained)
        self.is_timed = has_times and not self.starts_at_target
        target = self.scenario.target
        if target and has_target and not self.is_timed and of_mean_model(target.measure) != target.measure:
            self.final = target.measure  # the user has asked about another model
        self.measure = self.comparison.time if self.is_timed else self.final

        self.pair = cache(self._pair)
        comparable = [arm for arm in trained if arm == self.first or self.pair(self.first, arm)]
        self.order = sorted(comparable, key=lambda arm: (self.comparison.place(arm, self.measure), arm))
        several = [arm for arm in self.arms if self.scenario.arms[arm].workers > 1]
        self.silent = [arm for arm in several if self.median(arm, "bytes_sent") == 0]
        self.synchronous = set(synchronous_arms(results))
        self.baselines = Baselines(self.scenario, self.order, self.synchronous, self.silent)
        self.shares = stored_shares(results)

    def _mismatches(self, arm: str) -> int:
        """Count the losses of other arms that cannot be compared with those of this one."""
        losses = filter(self.scenario.unlike, ("train_loss", "test_loss"))
        return sum(bool(self.scenario.unlike(loss, (arm, other))) for loss in losses for other in self.arms)

    def against_baseline(self, arm: str) -> Pair | None:
        reference = self.baselines.of(arm)
        return self.pair(arm, reference) if reference and reference != arm else None

    def _final_measure(self) -> str:
        if self.results.manifest.get("device") == "none":
            return THROUGHPUT
        if self.runs["train_loss"].isna().all():
            return "mean_error" if "mean_error" in self.runs else "consensus_distance"
        measures = (self.comparison.final_measure(self.first, arm) for arm in [*self._typical_first[1:], self.first])
        return next(filter(None, measures), "train_loss")

    def _pair(self, arm: str, other: str) -> Pair | None:
        """Return the comparison of two arms, or None if their measures mean different things."""
        target = self.scenario.target
        column = target.measure if target and self.is_timed else self.final
        if self.comparison.paired(arm, other)[0].empty or self.scenario.unlike(column, (arm, other)):
            return None
        if any(column in self.runs and lacks(self.rows(name), column) for name in (arm, other)):
            return None
        return Pair(self.comparison, arm, other, self.measure)

    def quoted(self, arm: str) -> str:
        """Return an arm's name, in quotes if it could read as prose, as `extra` or a user's `mean` would."""
        is_known = arm in self.controls or arm.startswith(self.scenario.arms[arm].algorithm.name)
        return arm if is_known and arm not in ORDINARY_WORDS else f'"{arm}"'

    def named(self, arms: Iterable[str]) -> str:
        """Return the names of several arms for a sentence."""
        return joined_names([self.quoted(arm) for arm in arms])

    def rows(self, arm: str) -> pd.DataFrame:
        return self._rows[arm]

    def median(self, arm: str, column: str) -> float:
        """Return the median over the seeds. One that has diverged or missed the target counts as infinitely bad."""
        if column not in self.runs:
            return math.nan
        return self.comparison.sign(column) * median(self.comparison.signed(self.rows(arm), column))

    def error(self, arm: str) -> str:
        """Return `diverged` or `failed` if that is why all of the arm's seeds without a result have none."""
        return error_of(self.rows(arm), self.measure)

    def own(self, arm: str, column: str) -> float:
        """Return the median final score of the workers' own models, or NaN if they were not scored."""
        stored = {entry["seed"]: entry.get("final_own_models") for entry in self.entries(arm)}
        values = []
        for _, row in self.rows(arm).iterrows():
            if scores := stored[row["seed"]]:
                values.append(scores.get(column, math.nan))
            elif row["consensus_distance"] == 0 and arm not in self.with_output:
                values.append(row.get(column, math.nan))
            else:
                values.append(row.get(f"own_{column}", math.nan))
        sign = self.comparison.sign(column)
        return math.nan if np.isnan(values).all() else sign * median(sign * np.array(values))

    def entries(self, arm: str) -> list[dict[str, Any]]:
        return [entry for entry in self.results.manifest["runs"] if entry["arm"] == arm]


def error_of(tasks: pd.DataFrame, measure: str) -> str:
    """Return `diverged` or `failed` if that is why all tasks without a value of `measure` have none."""
    statuses = set(tasks.loc[tasks[measure].isna(), "status"])
    return "" if "complete" in statuses else " or ".join(sorted(statuses))


def unconfirmed_seeds(scenario: Scenario, tasks: pd.DataFrame) -> int:
    """Count the tasks that meet the target at their end, but have not yet held it for `hold_probes`."""
    target = scenario.target
    if target is None or target.measure not in tasks:
        return 0
    finals = tasks.loc[tasks[TIME_TO_TARGET].isna() & (tasks["status"] == "complete"), target.measure]
    return int(is_met(finals, target.goal, is_higher_better(scenario, target.measure)).sum())


def why_no_time(scenario: Scenario, tasks: pd.DataFrame, time: str) -> str:
    """Return the word that a table shows for tasks without a median in the column `time`."""
    is_unconfirmed = 0 < unconfirmed_seeds(scenario, tasks) == tasks[time].isna().sum()
    return "unconfirmed" if is_unconfirmed else error_of(tasks, time) or "missed"


def words(column: str) -> str:
    return "gradient steps per second" if column == THROUGHPUT else column.replace("_", " ")


def number(value: float) -> str:
    """Format three significant digits, with an exponent for a very large or small value, and a dash for none."""
    if not math.isfinite(value):
        return "–"
    return format_3_digits(value) if 1e-3 <= abs(value) < 1e6 else f"{value:.3g}"
