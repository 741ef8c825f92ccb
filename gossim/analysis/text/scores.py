"""The medians by which the answer orders the arms. Its sentences and its table use the same ones."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np

from ...formatting import column_words, format_score, joined, joined_names
from ...scenario.key_labels import short_key_words
from ...settings import AGREEMENT
from ..comparisons.blocks import Entrant, label
from ..comparisons.pair import Pair
from ..comparisons.paired_tasks import PairedTasks, RunComparison
from ..comparisons.ranked_arms import ArmOrder
from ..measures.censored import median
from ..measures.durations import are_unequal, needs_durations
from ..measures.records import Conduct
from ..measures.samples import samples_at, why_uncounted
from ..measures.shares import Shares, stored_shares
from ..measures.summary import TIME_TO_TARGET
from ..measures.target import is_higher_better, is_met
from ..measures.throughput import THROUGHPUTS

ORDINARY_WORDS = ("acid", "demo", "epidemic", "extra", "hierarchical", "hop", "scaffold", "shatter", "swift")
"""The names of algorithms that would read as part of a sentence."""


class Scores(ArmOrder):
    """The ordered arms of a run, or of one varied value, with what the sentences and the table need of their tasks.

    Args:
        comparison: The finished tasks.
        measure: As in `ArmOrder`.
        entrants: For the arms of a block, their plain names and their varied settings.
        conditions: The varied conditions of a block, by dotted key.

    Attributes:
        has_unequal_durations: Whether final scores decide, although a limit on work has ended the runs at clearly
            different times.
    """

    def __init__(
        self,
        comparison: PairedTasks,
        measure: str | None = None,
        entrants: Mapping[str, Entrant] = {},
        conditions: Mapping[str, Any] = {},
    ):
        super().__init__(comparison, measure)
        self.conditions = conditions
        self.conduct = comparison.conduct
        self.entrants = {arm: entrants.get(arm, Entrant(arm)) for arm in self.scenario.arms}
        durations_s = map(comparison.duration_s, self.arms)
        self.has_unequal_durations = needs_durations(self.scenario, self.measure) and are_unequal(durations_s)

    def quoted(self, arm: str, with_setting: bool = True) -> str:
        """Return an arm's name, in quotes if it could read as prose, as `extra` or a user's `mean` would."""
        name = self.entrants[arm].arm
        setting = self.entrants[arm].setting_words
        is_known = arm in self.controls or name.startswith(self.scenario.arms[arm].algorithm.name)
        if not is_known or name in ORDINARY_WORDS:
            name = f'"{name}"'
        return f"{name} ({setting})" if setting and with_setting else name

    def named(self, arms: Iterable[str]) -> str:
        """Return the names of several arms for a sentence."""
        return joined_names([self.quoted(arm) for arm in arms])

    def rivals(self, pair: Pair) -> list[str]:
        """Return the arms that run under the conditions of a pair, best first."""
        contests = (contest.arms for contest in self.baselines.contests if pair.names[0] in contest.arms)
        return next(contests, [pair.winner, pair.loser])

    def better_third(self, pair: Pair) -> str | None:
        """Return the best of a pair's rivals, if that is a third arm whose median is visibly better."""
        best = self.rivals(pair)[0]
        if pair.winner in self.comparison.converged(self.measure):
            return None
        shown = {format_score(self.median(arm, self.measure)) for arm in (best, pair.winner)}
        return best if best not in pair.names and len(shown) > 1 else None

    def error(self, arm: str) -> str:
        """Return `diverged` or `failed` if that is why all of the arm's seeds without a result have none."""
        tasks = self.rows(arm)
        statuses = set(tasks.loc[tasks[self.measure].isna(), "status"])
        return "" if "complete" in statuses else " or ".join(sorted(statuses))

    def unconfirmed_seeds(self, arm: str) -> int:
        """Count the tasks that meet the target at their end, but have not yet held it for `hold_probes`."""
        target = self.scenario.target
        tasks = self.rows(arm)
        if target is None or target.measure not in tasks:
            return 0
        finals = tasks.loc[tasks[TIME_TO_TARGET].isna() & (tasks["status"] == "complete"), target.measure]
        return int(is_met(finals, target.goal, is_higher_better(self.scenario, target.measure)).sum())

    def why_no_median(self, arm: str) -> str:
        """Return `unconfirmed`, `diverged`, `failed` or `missed`. It is empty if the arm lacks the measure."""
        target = self.scenario.target
        settings = self.scenario.arms[arm]
        if not (self.is_timed and target and settings.problem):
            return self.error(arm)
        if target.measure not in (*settings.probed_measures, *AGREEMENT):
            return self.error(arm)
        is_unconfirmed = 0 < self.unconfirmed_seeds(arm) == self.rows(arm)[self.measure].isna().sum()
        return "unconfirmed" if is_unconfirmed else self.error(arm) or "missed"

    def work(self, arms: Collection[str]) -> list[float]:
        """Return the median number of gradient steps of some arms, times their batch sizes if all have data."""
        settings = [self.scenario.arms[arm] for arm in arms]
        steps = [self.median(arm, "gradient_steps") for arm in arms]
        if not all(each.problem and each.problem.data and not each.has_full_batches for each in settings):
            return steps
        sizes = [np.mean(each.batch_sizes) * each.accumulate for each in settings]
        return [float(count * size) for count, size in zip(steps, sizes, strict=True)]

    def format_final(self, score: float) -> str:
        """Format a final score, with more digits if it would otherwise seem to be the target."""
        target = self.scenario.target
        return f"{score:.6g}" if target and format_score(score) == format_score(target.goal) else format_score(score)


class RunScores(Scores):
    """The scores of a run, which also has its probes and its manifest."""

    comparison: RunComparison

    @cached_property
    def shares(self) -> dict[str, tuple[int, Shares]]:
        """The seed and the workers' shares of each arm in which slow workers have their own data."""
        stored = stored_shares(self.comparison.results)
        return {arm: (seed, shares) for arm, (seed, shares) in stored.items() if shares.slow}

    def own(self, arm: str, column: str) -> float:
        """Return the median final score of the workers' own models, or NaN if they were not scored."""
        entries = (entry for entry in self.comparison.results.manifest["runs"] if entry["arm"] == arm)
        stored = {entry["seed"]: entry.get("final_own_models") for entry in entries}
        values = []
        for _, row in self.rows(arm).iterrows():
            if scores := stored[row["seed"]]:
                values.append(scores.get(column, math.nan))
            elif row["consensus_distance"] == 0 and not self.conduct[arm].has_output:
                values.append(row.get(column, math.nan))
            else:
                values.append(row.get(f"own_{column}", math.nan))
        sign = self.comparison.sign(column)
        return math.nan if np.isnan(values).all() else sign * median(sign * np.array(values))

    def samples(self, arms: Collection[str]) -> dict[str, float]:
        """Return the median number of training samples of each arm, or nothing if those of one cannot be counted."""
        results = self.comparison.results
        if any(why_uncounted(results, arm) for arm in arms):
            return {}
        return {arm: median(samples_at(results, arm, self.rows(arm))) for arm in arms}

    def work(self, arms: Collection[str]) -> list[float]:
        """Return the median numbers of training samples of some arms, or else those of their gradient steps."""
        return list(self.samples(arms).values()) or [self.median(arm, "gradient_steps") for arm in arms]


class Row(NamedTuple):
    """An arm of a run or of a block: its `name`, and the `scores` that it belongs to."""

    scores: Scores
    name: str

    @property
    def full_name(self) -> str:
        """Its name for a sentence, with all its varied values."""
        where = conditions_in_words([self.scores])
        return self.scores.quoted(self.name) + (f" with {where}" if where else "")

    @property
    def conduct(self) -> Conduct:
        return self.scores.conduct[self.name]

    @property
    def pair(self) -> Pair | None:
        """Its comparison with its baseline."""
        return self.scores.against_baseline(self.name)

    def median(self, column: str) -> float:
        return self.scores.median(self.name, column)


def rows_of(blocks: Iterable[Scores]) -> list[Row]:
    """Return the arms that have a finished task."""
    return [Row(scores, arm) for scores in blocks for arm in scores.arms]


def conditions_in_words(blocks: Sequence[Scores]) -> str:
    """Name the conditions of some blocks, as in `latency 1 ms and 10 ms`. The text is empty if none is varied."""
    keys = list(blocks[0].conditions)
    if not keys:
        return ""
    values = [[label(key, scores.conditions[key]) for key in keys] for scores in blocks]
    if keys == ["workers"]:
        return f"{joined_names([each[0] for each in values])} {'worker' if values == [['1']] else 'workers'}"
    if len(keys) == 1:
        return f"{short_key_words(keys[0])} {joined_names([each[0] for each in values])}"
    if len(blocks) == 1:
        return joined([f"{short_key_words(key)} {value}" for key, value in zip(keys, values[0], strict=True)])
    points = [f"({', '.join(each)})" for each in values]
    return f"{joined([short_key_words(key) for key in keys])} {joined_names(points)}"


def words(column: str) -> str:
    return THROUGHPUTS.get(column) or column_words(column)
