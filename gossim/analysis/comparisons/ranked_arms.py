"""Order the arms of a run, or of one point of a sweep, and give each its baseline. Every output uses this choice."""

from __future__ import annotations

import math
from functools import cache, cached_property
from itertools import islice

import pandas as pd

from ...controls.names import controls_in
from ..measures.censored import median
from .baselines import Baselines
from .pair import Pair, compare_pair
from .paired_tasks import PairedTasks, lacks


class ArmOrder:
    """The measure that decides between the arms, their order, and their baselines.

    Args:
        comparison: The finished tasks.
        measure: The column that the pairs compare, if it must be that of the other points of a sweep. The order and
            the baselines remain those of a run.

    Attributes:
        arms: The arms that have a finished task.
        first: The arm that can be compared with the most others.
        final: The column that compares the arms at the end: a loss, an error, or a throughput without gradients.
        measure: The column that decides. It is the time to the target if some arm has one, and otherwise `final`.
        order: The arms that have learned and can be compared with each other, best first.
        silent: The arms that have several workers, but sent nothing.
        baselines: The arm with which each one is compared.
    """

    def __init__(self, comparison: PairedTasks, measure: str | None = None):
        self.comparison = comparison
        self.scenario = comparison.scenario
        self.runs = comparison.runs
        self.synchronous = comparison.synchronous
        self.controls = controls_in(self.scenario)
        self.pair = cache(self._pair)
        self._rows = {arm: self.runs[self.runs["arm"] == arm] for arm in self.scenario.arms}
        self.arms = [arm for arm, rows in self._rows.items() if len(rows)]

        self._typical_first = sorted(self.arms, key=self._mismatches)
        self.first = next(iter(self._typical_first or self.scenario.arms))

        self.final = self._final_measure()
        trained = [arm for arm in self.arms if arm not in comparison.untrained]
        self.is_timed = comparison.is_timed
        self.measure = comparison.time if self.is_timed else self.final

        comparable = [arm for arm in trained if arm == self.first or self.are_comparable(self.first, arm)]
        self.order = sorted(comparable, key=lambda arm: (comparison.place(arm, self.measure), arm))
        several = [arm for arm in self.arms if self.scenario.arms[arm].workers > 1]
        self.silent = [arm for arm in several if self.median(arm, "bytes_sent") == 0]
        self.baselines = Baselines(self.scenario, self.order, self.synchronous, self.silent)

        if measure:
            self.measure = measure
            self.is_timed = measure == comparison.time
            self.final = self.final if self.is_timed else measure

    def _mismatches(self, arm: str) -> float:
        """Count the losses of other arms that cannot be compared with those of this one. Having none is worst."""
        if lacks(self.rows(arm), "train_loss"):
            return math.inf
        losses = filter(self.scenario.unlike, ("train_loss", "test_loss"))
        return sum(bool(self.scenario.unlike(loss, (arm, other))) for loss in losses for other in self.arms)

    def _final_measure(self) -> str:
        finals = self.comparison.finals
        others = [*self._typical_first[1:], self.first]
        shared = (name for arm in others for name in finals if self.comparison.can_compare(self.first, arm, name))
        return next(shared, finals[0])

    def are_comparable(self, arm: str, other: str) -> bool:
        """Return whether two arms have seeds in common, and the `measure` means the same in both."""
        return self.comparison.can_compare(arm, other, self.measure)

    def _pair(self, arm: str, other: str) -> Pair | None:
        return compare_pair(self.comparison, arm, other, self.measure) if self.are_comparable(arm, other) else None

    def against_baseline(self, arm: str) -> Pair | None:
        """Compare an arm with its baseline. Returns None for a baseline, and if the two cannot be compared."""
        baseline = self.baselines.of(arm)
        return self.pair(arm, baseline) if baseline and baseline != arm else None

    @cached_property
    def headline_pairs(self) -> list[Pair]:
        """One comparison for each set of conditions. The first is the main one, which the overview draws."""
        pairs: list[Pair] = []
        for contest in self.baselines.contests:
            pairs += islice(filter(None, map(self.against_baseline, contest.contenders)), 1)
        pairs += filter(None, map(self.against_baseline, self.baselines.simple_ablations()))

        # A win over an arm that sends nothing says little, and a contest among controls nothing about the user's arms.
        def priority(pair: Pair) -> tuple[bool, ...]:
            arm, baseline = pair.names
            return arm in self.controls, pair.loser in self.silent, not self.baselines.is_shared(baseline)

        pairs.sort(key=priority)
        further = [pair for pair in pairs[1:] if pair.names[0] not in self.controls]
        return pairs[:1] + [pair for pair in further if math.isfinite(pair.winner_median)]

    def rows(self, arm: str) -> pd.DataFrame:
        return self._rows[arm]

    def median(self, arm: str, column: str) -> float:
        """Return the median over the seeds. One that has diverged or missed the target counts as infinitely bad."""
        if column not in self.runs:
            return math.nan
        return self.comparison.sign(column) * median(self.comparison.signed(self.rows(arm), column)) + 0.0  # never −0
