"""Format the numbers behind a verdict: the medians, the interval, and the seeds without a result."""

from __future__ import annotations

import math
from collections.abc import Callable

from ...base.formatting import counted, format_ratio
from ..comparisons.caveats import COARSE_RESOLUTION
from ..comparisons.pair import Pair
from ..comparisons.paired_tasks import PairedTasks
from ..comparisons.speedups import visible_charge_s
from ..measures.final_measures import OF_WHOLE_RUN, TO_TARGET
from ..measures.throughput import THROUGHPUTS
from .names import AT_FLOOR, AVERAGING_GOAL, measure_words
from .results import format_range, format_speedup


class Evidence:
    """The numbers of a pair, in the order of its names."""

    def __init__(self, tasks: PairedTasks, pair: Pair):
        self.tasks = tasks
        self.scenario = tasks.scenario
        self.pair = pair
        self.rows = dict(zip(pair.names, tasks.paired(*pair.names), strict=True))

    @property
    def subject(self) -> str:
        """What is compared. A throughput and a mean cover the whole run, and a score is the final one."""
        measure = self.pair.measure
        if self.pair.is_timed:
            return f"time to {self.goal}"
        if measure in THROUGHPUTS:
            return f"number of {THROUGHPUTS[measure]}"
        words = measure_words(measure, self.scenario)
        return words if measure in (*OF_WHOLE_RUN, *TO_TARGET) else f"final {words}"

    @property
    def goal(self) -> str:
        target = self.scenario.target
        return target.words if target and not self.tasks.is_averaging else AVERAGING_GOAL

    @property
    def size(self) -> str:
        """The size of the lead. It is empty against an arm that has diverged."""
        if self.pair.has_ratio:
            return format_speedup(self.pair, "at least ")
        return f"{self.pair.lead:.3g}" if math.isfinite(self.pair.lead) else ""

    def interval(self) -> str:
        """Return the confidence interval of `size`, and the number of seeds."""
        pair = self.pair
        if pair.has_ratio:
            return self._interval(*pair.interval, format_ratio)
        higher = max(reversed(pair.names), key=pair.median)
        return self._interval(*pair.interval_for(higher), "{:.3g}".format)

    def medians(self) -> list[str]:
        """Return the medians, and whatever a reader needs to know about them."""
        if self.pair.is_timed:
            return self._time_notes()
        return [f"{self._median_word}{' and '.join(map(self._score, self.pair.names))}", *self.failures()]

    def _score(self, name: str) -> str:
        score = self.pair.median(name)
        if self.tasks.diagnostics[name].is_rounding(self.pair.measure, score):
            return AT_FLOOR
        return f"{score:.3g}" if math.isfinite(score) else "none"

    def failures(self) -> list[str]:
        seeds = counted(self.pair.seeds, "seed")
        return [f"{name}: {self._failures(name)} of {seeds}" for name in self.pair.names if self._failures(name)]

    def arrivals(self) -> str:
        """Say in how many seeds each arm has reached the target."""
        return "; ".join(self._reached(name, self.goal) for name in self.pair.names)

    def ends(self) -> str:
        return " and ".join(dict.fromkeys(map(self._end, self.pair.names)))

    @property
    def _median_word(self) -> str:
        return "medians " if self.pair.seeds > 1 else ""

    def _time_notes(self) -> list[str]:
        pair = self.pair
        format_time = self.scenario.format_time
        shown = [format_time(time_s) if time_s < math.inf else "none" for time_s in map(pair.median, pair.names)]
        notes = [f"{self._median_word}{' and '.join(shown)}"]

        for name, rows in self.rows.items():
            charge_s = visible_charge_s(self.tasks, pair, name)
            if charge_s == math.inf:
                notes.append(f"{name} cannot average its workers' parameters")
            elif charge_s:
                notes.append(f"{name} spends {format_time(charge_s)} on the final average")
            if rows[pair.measure].count() < pair.seeds:
                notes.append(self._reached(name, "it"))

        every_s = self.tasks.resolution_s(*pair.names)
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
        return f"95% CI {format_range(low, high, formatter)}, {seeds} paired seeds"

    def _reached(self, name: str, goal: str) -> str:
        rows = self.rows[name]
        failures = self._failures(name)
        by = f" by {self._end(name)}" if rows["time_s"].count() else ""
        count = f"{rows[self.tasks.arrival].count()} of {counted(self.pair.seeds, 'seed')}"
        reached = f"{name} reached {goal} in {count}{by}"
        return f"{reached}, and {failures}" if failures else reached

    def _failures(self, name: str) -> str:
        """Describe how many of the arm's tasks diverged or failed. Returns an empty string if none did."""
        counts = {status: (self.rows[name]["status"] == status).sum() for status in ("diverged", "failed")}
        return ", ".join(f"{count} {status}" for status, count in counts.items() if count)

    def _end(self, name: str) -> str:
        """Describe the simulated time at which the arm's completed tasks finished."""
        first, last = map(self.scenario.format_time, self.rows[name]["time_s"].agg(["min", "max"]))
        return last if first == last else f"the end of its runs, at {first.rpartition(' ')[0]} to {last}"
