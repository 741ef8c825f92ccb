"""The time from the end of a disturbance until the consensus distance is back in its range.

The range ends at the larger of two levels: 1.2 times the mean over the second half of the steady time before the
disturbance, and a tenth of the distance just after its end. Plain averaging has no steady level, so only the latter
counts. The distance is back once its mean over the next step is in the range.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from statistics import mode
from typing import NamedTuple

import numpy as np

from ...tables.manifest import TaskEntry
from .censored import median
from .records import Recoveries

RECOVERY_TIME = "recovery_time_s"

MISSED = "missed"
NOT_DISTURBED = "not disturbed"
STILL_DISTURBED = "still disturbed"
NO_STEADY_TIME = "no steady time"
"""The reasons why a disturbance has no time, as the manifest stores them and the screen shows them."""

ABOVE_STEADY = 1.2
OF_PEAK = 0.1

AGREED = 0.01
"""In plain averaging, workers within this share of their first distance have agreed."""

ROUNDING = 1e-5
"""A distance below this share of the largest in its task may be a rounding error."""

LAST_SHARE = 0.25
"""The final share of a disturbance whose mean distance says whether the workers have left their range."""

MIN_SAMPLES = 4
"""The fewest samples that confirm the mean of a step. The distance may dip once per step, and never recover."""


class Span(NamedTuple):
    """The last change before a disturbance, its start, its end, and the next start or the end of the task."""

    steady_s: float
    start_s: float
    end_s: float
    until_s: float


class Recovery(NamedTuple):
    """The time to recover or the reason for its absence, and by how much the samples may overstate that time."""

    outcome: float | str
    resolution_s: float = 0.0


class Samples(NamedTuple):
    """The `time_s` of each sample, the `steps` per worker until then, and its `distance`, which is NaN while down."""

    time_s: np.ndarray
    steps: np.ndarray
    distance: np.ndarray

    def between(self, first_s: float, last_s: float) -> Samples:
        is_inside = (first_s <= self.time_s) & (self.time_s < last_s) & ~np.isnan(self.distance)
        return Samples(*(column[is_inside] for column in self))

    def mean(self) -> float:
        """Return the mean distance over time, or NaN without samples."""
        if len(self.time_s) < 2:
            return float(self.distance.mean()) if len(self.time_s) else math.nan
        return float(np.average(self.distance, weights=np.gradient(self.time_s) + np.finfo(float).tiny))


def spans_of(times_s: Sequence[tuple[float, float]], task_end_s: float) -> list[Span]:
    """Return the span of each disturbance of a task, given the start and the end of each."""
    changes_s = [time_s for each in times_s for time_s in each]
    spans = []
    for start_s, end_s in times_s:
        steady_s = max((time_s for time_s in changes_s if time_s < start_s), default=0.0)
        next_s = min((other_s for other_s, _ in times_s if other_s >= end_s and other_s > start_s), default=math.inf)
        spans.append(Span(steady_s, start_s, end_s, min(next_s, task_end_s)))
    return spans


def recovery_from(samples: Samples, span: Span, task_end_s: float, is_averaging: bool) -> Recovery:
    """Measure the recovery from one disturbance."""
    if span.end_s >= task_end_s:
        return Recovery(STILL_DISTURBED)
    level = _steady_level(samples, span, is_averaging)
    if math.isnan(level):
        return Recovery(NO_STEADY_TIME)

    after = samples.between(span.end_s, span.until_s)
    last_part = samples.between(span.end_s - LAST_SHARE * (span.end_s - span.start_s), span.end_s)

    # A worker that was down has no distance until it returns, and a short disturbance may have no sample.
    disturbed = last_part.mean() if len(last_part.time_s) else next(iter(after.distance), math.inf)
    if not disturbed > level:
        return Recovery(NOT_DISTURBED)
    if not len(after.time_s):
        return Recovery(MISSED)

    # The workers may have merged before the first sample.
    first = float(after.distance[0])
    peak = first if first > level else disturbed
    limit = OF_PEAK * peak if is_averaging else max(level, OF_PEAK * peak)
    back = _first_sample_within(after, limit)
    if back is None:
        return Recovery(MISSED)

    back_s = float(after.time_s[back])
    previous_s = float(after.time_s[back - 1]) if back else span.end_s
    return Recovery(back_s - span.end_s, back_s - previous_s)


def _steady_level(samples: Samples, span: Span, is_averaging: bool) -> float:
    """Return the distance up to which the workers count as undisturbed, or NaN if there was no time before."""
    known = samples.distance[~np.isnan(samples.distance)]
    if is_averaging:
        return max(AGREED * next(iter(known), 0.0), ROUNDING * known.max(initial=0.0))

    steady = samples.between((span.steady_s + span.start_s) / 2, span.start_s).mean()
    return math.nan if math.isnan(steady) else max(ABOVE_STEADY * steady, ROUNDING * known.max())


def _first_sample_within(samples: Samples, limit: float) -> int | None:
    """Return the index of the first distance of at most `limit`, in the first step whose mean is too."""
    time_s, steps, distance = samples
    step_s = (time_s[-1] - time_s[0]) / (steps[-1] - steps[0]) if steps[-1] > steps[0] else 0.0
    ends = np.maximum(np.searchsorted(time_s, time_s + step_s), np.arange(len(time_s)) + 1)

    for first, end in enumerate(ends):
        confirming = distance[first : max(end, first + MIN_SAMPLES)]
        if len(confirming) < MIN_SAMPLES:
            break
        if distance[first:end].mean() <= limit and confirming.mean() <= limit:
            # The step may begin before a sudden drop, while the distance is still at its peak.
            return first + int(np.argmax(distance[first:end] <= limit))
    return None


def recovery_entry(recoveries: Sequence[Recovery]) -> TaskEntry:
    """Return what the manifest stores about the disturbances of a task."""
    entry: TaskEntry = {"recoveries": [each.outcome for each in recoveries]}
    if resolutions_s := [each.resolution_s for each in recoveries if not isinstance(each.outcome, str)]:
        entry["recovery_resolution_s"] = sum(resolutions_s) / len(resolutions_s)
    return entry


def stored_recoveries(entry: TaskEntry) -> list[float]:
    """Return the time for each recorded disturbance of a task. It is infinite after a miss, and else NaN if absent."""
    outcomes = [math.inf if outcome == MISSED else outcome for outcome in entry.get("recoveries", ())]
    return [math.nan if isinstance(outcome, str) else outcome for outcome in outcomes]


def is_measured(entry: TaskEntry) -> bool:
    """Return whether some disturbance of a task has a time, has a miss, or has left the distance in its range."""
    return any(outcome not in (STILL_DISTURBED, NO_STEADY_TIME) for outcome in entry.get("recoveries", ()))


def recoveries_in(entries: Sequence[TaskEntry]) -> Recoveries | None:
    """Summarize the completed tasks of an arm, or return None if they have no record of a disturbance."""
    recorded = [entry for entry in entries if entry["status"] == "complete" and entry.get("recoveries")]
    if not recorded:
        return None

    reasons = []
    for outcomes in zip(*(entry["recoveries"] for entry in recorded), strict=False):
        absent = [outcome for outcome in outcomes if isinstance(outcome, str) and outcome != MISSED]
        reasons.append(mode(absent or [NOT_DISTURBED]))

    resolutions_s = [entry["recovery_resolution_s"] for entry in recorded if "recovery_resolution_s" in entry]
    return Recoveries(reasons, median(resolutions_s) if resolutions_s else 0.0)


def mean_recovery_s(times_s: Iterable[float]) -> float:
    """Return the mean over those disturbances of a task that have a time, or NaN."""
    disturbed = [time_s for time_s in times_s if not math.isnan(time_s)]
    return sum(disturbed) / len(disturbed) if disturbed else math.nan


def over_seeds(times_s: Sequence[float]) -> list[float]:
    """Return the times by which an arm is ranked, or nothing unless most of its seeds were disturbed.

    A seed that was not disturbed has spent no time outside of its range.
    """
    if 2 * sum(map(math.isnan, times_s)) >= len(times_s):
        return []
    return [0.0 if math.isnan(time_s) else time_s for time_s in times_s]


def median_recovery_s(times_s: Sequence[float]) -> float:
    """Return the median `over_seeds`, or NaN if the arm was not disturbed."""
    ranked = over_seeds(times_s)
    return median(ranked) if ranked else math.nan
