"""Classify the comparison of two arms. The headline, the tables, the sentences and the figures only format it."""

from __future__ import annotations

import math
from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple

from ...base.formatting import format_score
from ..measures.censored import median
from ..measures.durations import are_unequal, needs_durations
from ..measures.final_measures import is_accuracy
from ..measures.throughput import THROUGHPUTS
from .paired_tasks import PairedTasks
from .significance import ROUNDING, Verdict, verdict


class PairStatus(Enum):
    """What a comparison shows. The first that applies counts.

    Attributes:
        FAILED: A task ended with an error, which says nothing about its algorithm.
        DISQUALIFIED: Speeds are compared, but an arm learned nothing, collapsed, or overloads a link without training.
        MET_AT_START: Times are compared, but the target holds before the first step.
        UNSETTLED: Biases are compared, but one of them may still change.
        CONVERGED: Both errors are at the level of rounding errors, which decide nothing.
        TOO_SHORT: The loser ended without the target before the winner had its model.
        BOTH_MISSED: Neither arm has a median.
        MISSED: The loser has no median, because it missed the target or diverged.
        AHEAD: The winner's lead is significant.
        SAME: The arms have the same score in every seed, or untested medians within their resolution.
        EXACT: There are too few seeds for a test, but nothing is random, so the lead needs none.
        UNTESTED: There are too few seeds for a test.
        NOT_SIGNIFICANT: The test finds no difference.
    """

    FAILED = auto()
    DISQUALIFIED = auto()
    MET_AT_START = auto()
    UNSETTLED = auto()
    CONVERGED = auto()
    TOO_SHORT = auto()
    BOTH_MISSED = auto()
    MISSED = auto()
    AHEAD = auto()
    SAME = auto()
    EXACT = auto()
    UNTESTED = auto()
    NOT_SIGNIFICANT = auto()


TIES = (PairStatus.NOT_SIGNIFICANT, PairStatus.SAME)
WITHOUT_LEAD = (
    PairStatus.FAILED,
    PairStatus.DISQUALIFIED,
    PairStatus.MET_AT_START,
    PairStatus.UNSETTLED,
    PairStatus.BOTH_MISSED,
)
LEADS = (PairStatus.AHEAD, PairStatus.EXACT)

CLEAR_LEAD = 0.25
"""Without a test, a lead is clear if it is at least this share of the smaller median."""


class Durations(NamedTuple):
    """The arm with the `shorter` runs, that with the `longer` ones, and the median duration of each."""

    shorter: str
    longer: str
    shorter_s: float
    longer_s: float

    @property
    def ratio(self) -> float:
        return self.longer_s / self.shorter_s


@dataclass(frozen=True)
class Pair:
    """The comparison of two arms, in the seeds that both have finished.

    Attributes:
        names: The arm, and the reference with which it is compared.
        measure: The column that is compared.
        is_timed: Whether that is the time to the target.
        seeds: The number of seeds.
        winner: The arm with the better median, or the first if the medians are equal.
        loser: The other arm.
        winner_median: The winner's median. A seed that has missed the target or diverged counts as infinitely bad.
        loser_median: The loser's median.
        ratio: For a time or a throughput, how many times as fast the winner is. If the loser has missed the target, it
            is the lower bound that the ends of its runs give. For positive values of the user's metric, it is the
            higher median divided by the lower. Otherwise, it is NaN.
        interval: The 95% confidence interval of `ratio`, or without one that of the winner's minus the loser's. Its
            ends are NaN if it is unknown.
        is_significant: Whether the test has found a difference. This adds information if the loser has no median.
        seeds_needed: The number of seeds that a test needs, if there are fewer.
        durations: The durations, if scores decide, and a limit on work has ended the runs at clearly different times.
        status: What the comparison shows.
        at_the_end: The comparison of the target's measure at the end, if too few seeds have a time for a verdict.
    """

    names: tuple[str, str]
    measure: str
    is_timed: bool
    seeds: int
    winner: str
    loser: str
    winner_median: float
    loser_median: float
    ratio: float
    interval: tuple[float, float]
    is_significant: bool
    seeds_needed: int | None
    durations: Durations | None
    status: PairStatus
    at_the_end: Pair | None

    @property
    def compares_speeds(self) -> bool:
        """Whether the measure is a time or a throughput, whose comparison is a ratio."""
        return self.is_timed or self.measure in THROUGHPUTS

    @property
    def has_ratio(self) -> bool:
        """Whether the comparison is a ratio, and not a difference."""
        return self.compares_speeds or not math.isnan(self.ratio)

    @property
    def lead(self) -> float:
        """The size of the winner's lead: its ratio, or else the distance between the medians."""
        return self.ratio if self.has_ratio else abs(self.winner_median - self.loser_median)

    @property
    def has_clear_lead(self) -> bool:
        """Whether the loser has no median, or the winner is significantly better or, without a test, by a quarter."""
        if self.status not in (PairStatus.EXACT, PairStatus.UNTESTED):
            return self.status in (PairStatus.AHEAD, PairStatus.MISSED)
        smaller = min(abs(self.winner_median), abs(self.loser_median))
        return abs(self.winner_median - self.loser_median) >= CLEAR_LEAD * smaller

    def median(self, arm: str) -> float:
        return self.winner_median if arm == self.winner else self.loser_median

    def rival(self, arm: str) -> str:
        return self.loser if arm == self.winner else self.winner

    def interval_for(self, arm: str) -> tuple[float, float]:
        """Return the interval of an arm's speedup, or of the ratio or the difference of its value and its rival's."""
        low, high = self.interval
        is_ratio_of_values = self.has_ratio and not self.compares_speeds
        subject = max((self.loser, self.winner), key=self.median) if is_ratio_of_values else self.winner
        if arm == subject:
            return low, high
        return (_inverse(high), _inverse(low)) if self.has_ratio else (-high, -low)


def compare_pair(tasks: PairedTasks, arm: str, reference: str, measure: str) -> Pair:
    """Compare two arms that have a seed in common, by a column of their tasks."""
    names = (arm, reference)
    rows = dict(zip(names, tasks.paired(arm, reference), strict=True))
    signed = {name: median(tasks.signed(rows[name], measure)) for name in names}
    winner, loser = sorted(names, key=signed.__getitem__)

    comparisons = tasks.comparisons(reference, arm)
    tested = tasks.verdict(loser, winner, measure, comparisons)
    status = _status(tasks, winner, loser, measure, tested)
    ratio, interval = _lead(tasks, winner, loser, measure, tested, comparisons, status)

    has_scores = math.isfinite(signed[loser]) and status not in (PairStatus.CONVERGED, PairStatus.UNSETTLED)
    at_the_end = None
    if tasks.has_goal and measure == tasks.time and _lacks_times(tasks, names, tested, status):
        at_the_end = compare_pair(tasks, arm, reference, tasks.score_of(measure))

    return Pair(
        names=names,
        measure=measure,
        is_timed=measure == tasks.time,
        seeds=len(rows[arm]),
        winner=winner,
        loser=loser,
        winner_median=tasks.sign(measure) * signed[winner] + 0.0,  # never −0
        loser_median=tasks.sign(measure) * signed[loser] + 0.0,
        ratio=ratio,
        interval=interval,
        is_significant=tested.outcome != "unresolved",
        seeds_needed=tested.seeds_needed,
        durations=_durations(tasks, names, measure) if has_scores else None,
        status=status,
        at_the_end=at_the_end,
    )


def _status(tasks: PairedTasks, winner: str, loser: str, measure: str, tested: Verdict) -> PairStatus:
    is_timed = measure == tasks.time
    is_significant = tested.outcome != "unresolved"
    if tasks.has_failed(winner) or tasks.has_failed(loser):
        return PairStatus.FAILED
    if {winner, loser}.intersection(tasks.without_speed(measure)):
        return PairStatus.DISQUALIFIED
    if is_timed and tasks.meet_at_start(winner, loser):
        return PairStatus.MET_AT_START
    if tasks.unsettled(measure, winner, loser):
        return PairStatus.UNSETTLED
    if tasks.both_converge(winner, loser, measure):
        return PairStatus.CONVERGED
    if not is_significant and tasks.ended_early(winner, loser, measure):
        return PairStatus.TOO_SHORT

    best, other = (tasks.signed(rows, measure) for rows in tasks.paired(winner, loser))
    if median(best) == math.inf:
        return PairStatus.BOTH_MISSED
    if median(other) == math.inf:
        return PairStatus.MISSED
    if is_significant:
        return PairStatus.AHEAD
    if not tested.seeds_needed:
        return PairStatus.SAME if not is_timed and (best == other).all() else PairStatus.NOT_SIGNIFICANT

    # Times of the same probe differ only by the final average.
    gap = median(other) - median(best)
    resolution_s = tasks.resolution_s(winner, loser) if is_timed else 0.0
    looks_equal = not is_timed and format_score(median(best)) == format_score(median(other))
    if looks_equal or gap <= resolution_s / 2 or tasks.is_between_samples(winner, loser, measure):
        return PairStatus.SAME
    is_exact = tasks.diagnostics[winner].is_exact and tasks.diagnostics[loser].is_exact
    return PairStatus.EXACT if is_exact and gap >= resolution_s * (1 - ROUNDING) else PairStatus.UNTESTED


def _lead(
    tasks: PairedTasks, winner: str, loser: str, measure: str, tested: Verdict, comparisons: int, status: PairStatus
) -> tuple[float, tuple[float, float]]:
    """Return the `ratio` and the `interval` of a pair, given the verdict on the loser."""
    unknown = (math.nan, math.nan)
    if status in WITHOUT_LEAD:
        return math.nan, unknown

    if measure == tasks.time:
        speedup, at_least, _ = tasks.time_ratio(winner, loser)
        return at_least if math.isnan(speedup) else speedup, (tested.low, tested.high)

    values = [rows[measure].fillna(0) for rows in tasks.paired(loser, winner)]
    is_positive = all((each > 0).all() for each in values) and not {winner, loser} & {*tasks.converged(measure)}
    if measure in THROUGHPUTS or (tasks.metric and is_positive and not is_accuracy(tasks.scenario, measure)):
        # The verdict is on the difference, as in the standings. An interval of the ratio that disagrees is omitted.
        higher, lower = values[:: tasks.sign(measure)]
        by_ratio = verdict(higher, lower, comparisons)
        agrees = (by_ratio.outcome == "unresolved") == (tested.outcome == "unresolved")
        return by_ratio.estimate, (by_ratio.low, by_ratio.high) if agrees else unknown

    low, high = sorted(-tasks.sign(measure) * end for end in (tested.low, tested.high))
    return math.nan, (low, high)


def _lacks_times(tasks: PairedTasks, names: tuple[str, str], tested: Verdict, status: PairStatus) -> bool:
    """Return whether misses prevent a verdict on the times, although the final scores can be compared."""
    if tested.outcome != "unresolved" or status is PairStatus.TOO_SHORT or tasks.has_stopped_tasks:
        return False
    is_incomplete = any(not (rows[tasks.time] > 0).all() for rows in tasks.paired(*names))
    has_estimate = 0 < tested.estimate < math.inf
    lacks_interval = math.isnan(tested.low) and not tested.seeds_needed
    return is_incomplete and (lacks_interval or not has_estimate)


def _durations(tasks: PairedTasks, names: tuple[str, str], measure: str) -> Durations | None:
    ends_s = {name: median(rows["time_s"].dropna()) for name, rows in zip(names, tasks.paired(*names), strict=True)}
    if not needs_durations(tasks.scenario, measure) or not are_unequal(ends_s.values()):
        return None
    shorter, longer = sorted(ends_s, key=ends_s.__getitem__)
    return Durations(shorter, longer, ends_s[shorter], ends_s[longer])


def _inverse(ratio: float) -> float:
    return 1 / ratio if ratio else math.inf
