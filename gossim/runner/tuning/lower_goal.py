"""The goal by which trials are timed if none reaches a test target on the held-out data.

These data may be harder than the test data, as with noisy labels, so the final runs may still reach the target. The
final loss would then choose a rate that is too small.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from statistics import median_low
from typing import NamedTuple

import numpy as np
import pandas as pd


class ScoreCurve(NamedTuple):
    """The times of a trial's probes, and the score that it has `held` from each on. Higher scores are better."""

    times_s: np.ndarray
    held: np.ndarray

    @classmethod
    def of(cls, times_s: pd.Series, scores: pd.Series, hold_probes: int) -> ScoreCurve:
        worst_of_next = scores.rolling(hold_probes).min().shift(1 - hold_probes)
        return cls(times_s.to_numpy(), worst_of_next.fillna(-math.inf).to_numpy())

    def time_to(self, goal: float) -> float:
        reached_s = self.times_s[self.held >= goal]
        return float(reached_s[0]) if len(reached_s) else math.nan


def lower_goal(variants: Iterable[Sequence[ScoreCurve]]) -> float | None:
    """Return the best score that more than half of the variants hold in all their seeds.

    Returns None if there is no such score, or if a trial has it before its first step.
    """
    variants = list(variants)
    goal = median_low(min(float(curve.held.max()) for curve in curves) for curves in variants)
    is_met_at_start = any(curve.time_to(goal) == 0 for curves in variants for curve in curves)
    return None if goal == -math.inf or is_met_at_start else goal
