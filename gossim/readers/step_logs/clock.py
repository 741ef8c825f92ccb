"""The timestamps of a log: step times from their differences, and the check of stated step times against them."""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np

TICKS_PER_BLOCK = 50
"""Stated times are compared with a clock over stretches of this many of its ticks, so that its rounding is small."""


class Evaluations(NamedTuple):
    """The lines of a log that report an evaluation, in order.

    Attributes:
        lines: Their numbers.
        ends_s: The time at which each evaluation ended, or NaN if the line does not say.
        steps: The step after which it began, or NaN.
    """

    lines: np.ndarray
    ends_s: np.ndarray
    steps: np.ndarray


NO_EVALUATIONS = Evaluations(np.empty(0), np.empty(0), np.empty(0))


class Readings(NamedTuple):
    """The rows of one worker.

    Attributes:
        lines: Their line numbers.
        clock_s: Their timestamps.
        counts: The number of steps up to each row.
        steps: The step number that each row states, or NaN.
    """

    lines: np.ndarray
    clock_s: np.ndarray
    counts: np.ndarray
    steps: np.ndarray

    def at(self, rows: np.ndarray) -> Readings:
        return Readings(*(column[rows] for column in self))

    def first_of_each_step(self) -> np.ndarray:
        """Return whether each row has another step than the row before."""
        return np.asarray(np.diff(self.counts, prepend=np.nan) != 0)


class Intervals(NamedTuple):
    """The stretches between consecutive rows.

    Attributes:
        elapsed_s: Their durations, without evaluation; NaN if the duration of an evaluation is unknown.
        spans: Their numbers of steps.
        follow_evaluation: Whether each was timed from the end of an evaluation.
    """

    elapsed_s: np.ndarray
    spans: np.ndarray
    follow_evaluation: np.ndarray


class Comparison(NamedTuple):
    """The mean step time that a log states, that by its clock, and the factor >= 1 by which they surely differ."""

    stated_s: float
    clock_s: float
    factor: float


def intervals_of(rows: Readings, evaluations: Evaluations) -> Intervals:
    """Return the intervals between rows.

    If an evaluation directly follows the step of a row and its end is known, the interval begins at that end.
    """
    starts_s = rows.clock_s[:-1]
    ends_s = rows.clock_s[1:]
    resumes = np.zeros(len(starts_s), dtype=bool)
    if len(evaluations.lines):
        last = np.searchsorted(evaluations.lines, rows.lines[1:]) - 1
        interrupted = (last >= 0) & (evaluations.lines[last] > rows.lines[:-1])
        resumed_s = evaluations.ends_s[last]
        resumes = interrupted & (evaluations.steps[last] == rows.steps[:-1])
        resumes &= (starts_s <= resumed_s) & (resumed_s < ends_s)
        starts_s = np.where(interrupted, np.nan, starts_s)
        starts_s = np.where(resumes, resumed_s, starts_s)
    return Intervals((ends_s - starts_s).round(6), np.diff(rows.counts), resumes)


def at_ticks(rows: Readings) -> Readings:
    """Return the rows at which the clock changes, because a coarse clock shows the same time in several rows."""
    ticks = np.diff(rows.clock_s, prepend=np.nan) != 0
    if 2 < ticks.sum() < len(ticks):
        ticks[0] = False  # the log may begin anywhere between two ticks
    return rows.at(ticks)


def compare(seconds: np.ndarray, rows: Readings, evaluations: Evaluations) -> Comparison | None:
    """Compare the stated time per step in each row with the clock. Return None if the clock does not advance.

    The two differ only if they do so both in total and in the median stretch of the log. The total alone would be
    misled by a pause, and the median alone by timestamps that were added to buffered output.
    """
    is_first = rows.first_of_each_step()
    elapsed_s, spans, _ = intervals_of(rows.at(is_first), evaluations)
    usable = (elapsed_s >= 0) & (spans > 0)
    if usable.sum() < max(2, 3 * (elapsed_s < 0).sum()) or not elapsed_s[usable].any():
        return None

    elapsed_s = elapsed_s[usable]
    spans = spans[usable]
    stated_s = seconds[is_first][1:][usable] * spans

    tick_s = _tick_s(rows.clock_s)
    blocks = min(len(spans), max(1, int(elapsed_s.sum() / (TICKS_PER_BLOCK * tick_s))))
    starts = np.arange(blocks) * len(spans) // blocks
    typical = np.median(_log_ratio(np.add.reduceat(stated_s, starts), np.add.reduceat(elapsed_s, starts), tick_s))
    total = _log_ratio(stated_s.sum(), elapsed_s.sum(), tick_s)
    difference = min(abs(typical), abs(total)) if typical * total > 0 else 0
    return Comparison(
        stated_s=float(stated_s.sum() / spans.sum()),
        clock_s=float(elapsed_s.sum() / spans.sum()),
        factor=math.exp(difference),
    )


def _tick_s(clock_s: np.ndarray) -> float:
    """Return the resolution of timestamps: a minute, a second, or else a millisecond."""
    for tick_s in (60, 1):
        if not np.any(clock_s % tick_s):
            return tick_s
    return 1e-3


def _log_ratio(stated_s: np.ndarray, elapsed_s: np.ndarray, tick_s: float) -> np.ndarray:
    """Return the logarithm of the ratio of two times, after allowing for one tick of rounding."""
    return np.asarray(np.log(np.clip(stated_s, elapsed_s - tick_s, elapsed_s + tick_s) / stated_s))
