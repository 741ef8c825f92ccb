"""Describe the comparison of two arms in full. An arm is called faster or better only if that is significant."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator

from ...columns import MEAN_DISTANCE
from ...formatting import column_words, counted, format_lower_bound, format_ratio
from ..comparisons.pair import Outcome, Pair
from ..comparisons.paired_tasks import RunComparison
from ..comparisons.speedups import about_factors, visible_charge_s
from ..measures.diagnosis import ABOUT_THE_TARGET, UNTRAINED
from ..measures.summary import TIME_TO_TARGET
from ..measures.throughput import THROUGHPUTS
from .causes import slow_single_worker, where_time_went
from .equal_work import about_durations, about_equal_time, omitted_averages
from .settings import differing_settings

COARSE_RESOLUTION = 0.05
"""The time resolution is reported if the probe interval exceeds this fraction of the time to target."""


class Paragraph:
    """The verdict on the first arm of a pair, and what may explain it.

    Attributes:
        factors: The sentences on the two factors of a speedup, if they are worth giving.
    """

    def __init__(self, comparison: RunComparison, pair: Pair):
        self.comparison = comparison
        self.scenario = comparison.scenario
        self.pair = pair
        self.first, self.second = pair.names
        self.runs = dict(zip(pair.names, comparison.paired(*pair.names), strict=True))
        self.factors = about_factors(comparison, pair, self.first, "It" if pair.is_significant else self.first)

    def text(self, with_time: bool) -> str:
        """Return the paragraph. `with_time` adds to the `factors` where the time of the slower arm went."""
        comparison = self.comparison
        pair = self.pair
        parts: list[str | None] = [*self._verdict()]
        if pair.at_the_end and math.isfinite(pair.at_the_end.loser_median):
            parts += Paragraph(comparison, pair.at_the_end)._verdict()

        if self.factors is not None:
            parts += self.factors
            if with_time:
                parts.append(where_time_went(comparison, pair.loser))

        slow_first = slow_single_worker(comparison, self.first, self.second)
        parts.append(slow_first or slow_single_worker(comparison, self.second, self.first))
        if settings := differing_settings(self.scenario.arms[self.first], self.scenario.arms[self.second]):
            parts.append(f"They differ in {settings}.")
        parts.append(self._caution())
        return " ".join(filter(None, parts))

    def _verdict(self) -> Iterator[str]:
        pair = self.pair
        yield self._about_times() if pair.is_timed else self._about_scores()
        if pair.durations:
            yield about_durations(self.scenario, pair.durations)
            yield from about_equal_time(self.comparison, pair)
            yield from omitted_averages(self.comparison, pair.names, pair.measure)

    def _caution(self) -> str | None:
        cautions = []
        for finding in self.comparison.findings:
            if finding.arm not in self.pair.names or (finding.kind in UNTRAINED and self.pair.is_timed):
                continue
            is_predicate = finding.kind in (*UNTRAINED, *ABOUT_THE_TARGET)
            cautions.append(f"{finding.arm} {finding.label}" if is_predicate else f"in {finding.arm}, {finding.label}")
        return f"Caution: {'; '.join(cautions)}." if cautions else None

    def _about_scores(self) -> str:
        pair = self.pair
        words = _final_words(pair.measure)
        seeds = counted(pair.seeds, "seed")
        failures = [f"{name}: {text} of {seeds}" for name in pair.names if (text := self._failures(name))]
        if pair.outcome in (Outcome.FAILED, Outcome.BOTH_MISSED):
            reason = "; ".join(failures) or f"no finite {column_words(pair.measure)}"
            return f"{self.first} and {self.second} cannot be compared ({reason})."
        if pair.outcome is Outcome.CONVERGED:
            return f"{self.first} and {self.second} both converge, up to rounding errors."
        if pair.outcome is Outcome.SAME and pair.winner_median == pair.loser_median and not failures:
            return f"{self.first} and {self.second} have the same {words} ({seeds})."

        one, other = map(pair.median, pair.names)
        medians = " and ".join(f"{score:.3g}" if math.isfinite(score) else "none" for score in (one, other))
        if pair.seeds_needed:
            return self._untested(words, "; ".join([f"{self._median_word}{medians}", *failures]))

        if pair.compares_speeds:
            size = f"{format_ratio(pair.ratio)}×" if math.isfinite(pair.ratio) else ""
            interval = self._interval(*pair.interval, format_ratio)
        else:
            size = f"{abs(one - other):.3g}" if math.isfinite(one - other) else ""
            interval = self._interval(*pair.interval_for(self.first if one > other else self.second), "{:.3g}".format)
        details = "; ".join([interval, f"medians {medians}", *failures])
        if not pair.is_significant:
            kind = "ratio" if pair.compares_speeds else "difference"
            return self._unresolved(words, f"a {kind} of {size}, {details}" if size else details)
        side = f"{size} {'lower' if one < other else 'higher'}".lstrip()
        return f"The {words} of {self.first} is {side} than that of {self.second} ({details})."

    def _about_times(self) -> str:
        pair = self.pair
        target = self.scenario.target
        assert target is not None
        untrained = self.comparison.untrained
        if reasons := [f"{name} {untrained[name]}" for name in pair.names if name in untrained]:
            return f"{self.first} vs {self.second}: no speedup is given, because {', and '.join(reasons)}."
        if not any(runs[TIME_TO_TARGET].count() or self._failures(name) for name, runs in self.runs.items()):
            ends = " and ".join(dict.fromkeys(map(self._end, pair.names)))
            seeds = f"in any of {pair.seeds} seeds" if pair.seeds > 1 else "(1 seed)"
            return f"Neither {self.first} nor {self.second} reached {target.words} by {ends} {seeds}."

        remedy = longer_runs(pair.loser) if pair.outcome is Outcome.TOO_SHORT else ""
        if math.isnan(pair.ratio):
            reached = "; ".join(self._reached(name, target.words) for name in pair.names)
            return f"{reached}: their times cannot be compared{f', and {remedy}' if remedy else ''}."

        # Against an arm that has diverged, the lead has no size.
        factor = format_speedup(pair, "at least ")
        details = [self._interval(*pair.interval, format_ratio), *self._time_notes()]
        if pair.is_significant:
            side = "faster" if pair.winner == self.first else "slower"
            lead = f"{factor}× {side}" if factor else side
            return f"{self.first} reaches {target.goal_words} {lead} than {self.second} ({'; '.join(details)})."

        ratio = [f"a ratio of {factor}"] if factor else []
        if pair.seeds_needed and not remedy:
            return self._untested(f"time to {target.words}", "; ".join(ratio + self._time_notes()))
        return self._unresolved(f"time to {target.words}", ", ".join([*ratio, "; ".join(details)]), remedy)

    @property
    def _median_word(self) -> str:
        return "medians " if self.pair.seeds > 1 else ""

    def _untested(self, subject: str, values: str) -> str:
        seeds = "One seed allows" if self.pair.seeds == 1 else f"{self.pair.seeds} seeds allow"
        remedy = too_few_seeds(self.pair.seeds_needed)
        return f"{self.first} vs {self.second}, {subject}: {values}. {seeds} no test: {remedy}."

    def _unresolved(self, subject: str, details: str, remedy: str = "") -> str:
        outcome = "too few seeds for a test" if self.pair.seeds_needed else "no significant difference"
        start = f"{self.first} vs {self.second}, {subject}: {outcome} ({details})"
        return f"{start}; {remedy}." if remedy else f"{start}."

    def _time_notes(self) -> list[str]:
        """Return the medians, and whatever a reader needs to know about them."""
        pair = self.pair
        format_time = self.scenario.format_time
        shown = [format_time(time_s) if time_s < math.inf else "none" for time_s in map(pair.median, pair.names)]
        notes = [f"{self._median_word}{' and '.join(shown)}"]

        for name, runs in self.runs.items():
            charge_s = visible_charge_s(self.comparison, pair, name)
            if charge_s == math.inf:
                notes.append(f"{name} cannot average its workers' parameters")
            elif charge_s:
                notes.append(f"{name} spends {format_time(charge_s)} on the final average")
            if runs[pair.measure].count() < pair.seeds:
                notes.append(self._reached(name, "it"))

        every_s = self.comparison.resolution_s(*pair.names)
        if every_s > COARSE_RESOLUTION * pair.winner_median:
            notes.append(f"resolution {every_s:g} {self.scenario.time_unit}")
        return notes

    def _interval(self, low: float, high: float, formatter: Callable[[float], str]) -> str:
        seeds = self.pair.seeds
        if math.isnan(low):
            return counted(seeds, "seed")
        if formatter(low) == formatter(high):
            return f"the same in all {seeds} paired seeds"
        if low == 0 and self.pair.is_significant:  # the test has cut the interval off at 0
            return f"95% CI up to {formatter(high)}, {seeds} paired seeds"
        if high == math.inf:
            return f"95% CI {formatter(low)} or more, {seeds} paired seeds"
        return f"95% CI {formatter(low)}{'–' if low >= 0 else ' to '}{formatter(high)}, {seeds} paired seeds"

    def _reached(self, name: str, goal: str) -> str:
        runs = self.runs[name]
        failures = self._failures(name)
        by = f" by {self._end(name)}" if runs["time_s"].count() else ""
        count = f"{runs[TIME_TO_TARGET].count()} of {counted(self.pair.seeds, 'seed')}"
        return f"{name} reached {goal} in {count}{by}{f', and {failures}' if failures else ''}"

    def _failures(self, name: str) -> str:
        """Describe how many of the arm's tasks diverged or failed. Returns an empty string if none did."""
        counts = {status: (self.runs[name]["status"] == status).sum() for status in ("diverged", "failed")}
        return ", ".join(f"{count} {status}" for status, count in counts.items() if count)

    def _end(self, name: str) -> str:
        """Describe the simulated time at which the arm's completed tasks finished."""
        first, last = map(self.scenario.format_time, self.runs[name]["time_s"].agg(["min", "max"]))
        return last if first == last else f"the end of its runs, at {first.rpartition(' ')[0]} to {last}"


def format_speedup(pair: Pair, at_least: str) -> str:
    """Format the `ratio` of a pair, with the prefix `at_least` if it is a bound. It is empty unless it is finite."""
    if not math.isfinite(pair.ratio):
        return ""
    return format_ratio(pair.ratio) if math.isfinite(pair.loser_median) else at_least + format_lower_bound(pair.ratio)


def too_few_seeds(seeds_needed: int | None) -> str:
    """Name the fewest seeds that can give a verdict. Returns an empty string if the run has that many."""
    return f"a significance test needs at least {seeds_needed} seeds" if seeds_needed else ""


def longer_runs(name: str) -> str:
    return f"a verdict needs longer runs of {name} (raise `until`)"


def _final_words(measure: str) -> str:
    """Name a measure by which arms are compared at the end. A throughput and a mean cover the whole run."""
    if measure in THROUGHPUTS:
        return f"number of {THROUGHPUTS[measure]}"
    return column_words(measure) if measure in (MEAN_DISTANCE, "goodput") else f"final {column_words(measure)}"
