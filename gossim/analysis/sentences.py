"""Describe the paired comparisons of arms in plain English."""

from __future__ import annotations

import math
from typing import Any

import pandas as pd

from ..tables.run_data import RunData
from .comparison import MAX_SEEDS, compare, finished_tasks, seeds_needed_for_power
from .summary import TIME_TO_TARGET

MAX_ARMS_ALL_PAIRS = 3
"""With up to this many arms, all pairs are compared. With more, each arm is compared with the first."""

COARSE_RESOLUTION = 0.05
"""The time resolution is reported if the probe interval exceeds this fraction of the time to target."""

ROUNDING = 1e-9
"""A ratio within this distance of 1 is treated as 1, because the difference may be a rounding error."""


def sentences(results: RunData) -> list[str]:
    """Return one sentence per compared pair of arms.

    The sentence compares the time to target if the scenario has a target, and the final loss otherwise. If the losses
    of two arms are not comparable, it uses the first comparable metric. If there is no such metric, the pair is
    omitted.
    """
    pairs = compare(results, with_first=len(results.scenario.arms) > MAX_ARMS_ALL_PAIRS)
    runs = finished_tasks(results)
    lines = []
    for _, rows in pairs.groupby(["first", "second"], sort=False):
        by_measure = {row["measure"]: row for _, row in rows.iterrows()}
        if TIME_TO_TARGET in by_measure:
            lines.append(_TimeToTargetSentence(results, runs, by_measure[TIME_TO_TARGET]).sentence())
        else:
            measure = next(name for name in ("test_loss", "train_loss", *by_measure) if name in by_measure)
            lines.append(_difference_sentence(by_measure[measure], runs))
    return lines


def _undefined_measure_sentence(first: str, second: str, measure: str, runs: pd.DataFrame) -> str | None:
    """Return a sentence if an arm completed but its problem does not define `measure`; otherwise None."""
    measured = runs[runs["status"] == "complete"].groupby("arm")[measure].count()
    lacking = [arm for arm in (first, second) if measured.get(arm) == 0]
    if not lacking:
        return None
    name = measure.replace("_", " ")
    reason = f"{lacking[0]} has no {name}" if len(lacking) == 1 else f"neither has a {name}"
    return f"{first} and {second} cannot be compared: {reason}."


def _difference_sentence(row: Any, runs: pd.DataFrame) -> str:
    """Return the sentence about the difference in a final measure, from a row of `compare`."""
    first, second, name = row["first"], row["second"], row["measure"].replace("_", " ")
    missing = row["seeds"] - row["pairs"]
    unfinished = f"; in {missing} of {_seed_count(row['seeds'])}, at least one arm did not finish" if missing else ""
    if not row["pairs"]:
        unmeasured = _undefined_measure_sentence(first, second, row["measure"], runs)
        return unmeasured or f"{first} and {second} cannot be compared: there is no seed in which both finished."
    if row["estimate"] == 0 and math.isnan(row["low"]):
        return f"{first} and {second} have the same final {name} ({_seed_count(row['pairs'])}){unfinished}."
    estimate, low, high = row["estimate"], row["low"], row["high"]
    if low <= 0 <= high:
        details = f"{estimate:.3g}, {_format_interval(low, high, '{:.3g}'.format, row['pairs'])}"
        seeds_needed = _seeds_needed(estimate, high, row["pairs"])
        return f"{first} vs {second}, final {name}: no significant difference ({details}){seeds_needed}{unfinished}."
    side = "lower" if estimate < 0 else "higher"
    low, high = sorted([abs(low), abs(high)])
    details = _format_interval(low, high, "{:.3g}".format, row["pairs"])
    return f"The final {name} of {first} is {abs(estimate):.3g} {side} than that of {second} ({details}){unfinished}."


class _TimeToTargetSentence:
    """Builds the sentence that compares the times to target of two arms."""

    def __init__(self, results: RunData, runs: pd.DataFrame, row: Any):
        self.row, self.runs = row, runs
        self.names = (row["first"], row["second"])
        self.every_s = max(results.scenario.arms[name].probe.every_s for name in self.names)
        target = results.scenario.target
        assert target is not None
        self.measure, self.goal = target.measure, target.words
        seeds = set.intersection(*(set(runs.loc[runs["arm"] == name, "seed"]) for name in self.names))
        self.runs_by_arm = {name: runs[(runs["arm"] == name) & runs["seed"].isin(seeds)] for name in self.names}

    def sentence(self) -> str:
        first, second = self.names
        row, goal = self.row, self.goal
        if not math.isnan(row["estimate"]):
            return self._ratio_sentence()
        if unmeasured := _undefined_measure_sentence(first, second, self.measure, self.runs):
            return unmeasured
        if row["at_least"] > 1 + ROUNDING:
            return self._lower_bound_sentence(first, second, row["at_least"])
        if 1 / row["at_most"] > 1 + ROUNDING:
            return self._lower_bound_sentence(second, first, 1 / row["at_most"])
        if any((self.runs_by_arm[name][TIME_TO_TARGET] == 0).any() for name in self.names):
            return f"{goal} is met before the first step: the times of {first} and {second} cannot be compared."
        if all(self._completed_without_reaching(name) for name in self.names):
            ends = " and ".join(dict.fromkeys(self._describe_end_time(name) for name in self.names))
            seeds = len(self.runs_by_arm[first])
            return f"Neither {first} nor {second} reached {goal} by {ends}" + (
                f" in any of {seeds} seeds." if seeds > 1 else " (1 seed)."
            )
        return (
            f"{self._describe_seeds_reaching(first)}; {self._describe_seeds_reaching(second)}: "
            "their times cannot be compared."
        )

    def _ratio_sentence(self) -> str:
        (first, second), goal, row = self.names, self.goal, self.row
        estimate, low, high, pairs = row["estimate"], row["low"], row["high"], row["pairs"]
        if abs(estimate - 1) <= ROUNDING and math.isnan(low):
            resolution = f"resolution {self.every_s:g} s"
            return f"{first} and {second} reach {goal} at the same probe{_in_each_seed(pairs)}; {resolution}."
        if low <= 1 + ROUNDING and high >= 1 - ROUNDING:
            details = (
                f"{_format_ratio(estimate)}×, {_format_interval(low, high, _format_ratio, pairs)}"
                f"{self._resolution_note()}"
            )
            seeds_needed = _seeds_needed(math.log(estimate), math.log(high), pairs)
            return f"{first} vs {second}, time to {goal}: no significant difference ({details}){seeds_needed}."
        word = "sooner"
        if estimate < 1:
            word, estimate, low, high = "later", 1 / estimate, 1 / high, 1 / low
        details = f"{_format_interval(low, high, _format_ratio, pairs)}{self._resolution_note()}"
        return f"{first} reaches {goal} {_format_ratio(estimate)}× {word} than {second} ({details})."

    def _lower_bound_sentence(self, sooner: str, never: str, bound: float) -> str:
        decimals = 0 if bound >= 10 else max(2, _ratio_decimals(bound))
        rounded_down = _format_decimal(math.floor(bound * 10**decimals) / 10**decimals, decimals)
        seeds = _in_each_seed(len(self.runs_by_arm[never]))
        return (
            f"{sooner} reaches {self.goal} at least {rounded_down}× sooner than {never}{seeds}: "
            f"{never} had not reached it by {self._describe_end_time(never)}{self._resolution_note()}."
        )

    def _describe_seeds_reaching(self, name: str) -> str:
        runs, failures = self.runs_by_arm[name], self._describe_failures(name)
        reached = runs[TIME_TO_TARGET].notna().sum()
        by = f" by {self._describe_end_time(name)}" if runs["time_s"].notna().any() else ""
        return f"{name} reached {self.goal} in {reached} of {_seed_count(len(runs))}{by}" + (
            f" ({failures})" if failures else ""
        )

    def _completed_without_reaching(self, name: str) -> bool:
        """Return whether all of the arm's tasks completed without reaching the target."""
        ended = bool(self.runs_by_arm[name]["time_s"].notna().any())
        return ended and not self._has_reached_target(name) and not self._describe_failures(name)

    def _describe_failures(self, name: str) -> str:
        """Describe how many of the arm's tasks diverged or failed. Returns an empty string if none did."""
        statuses = self.runs_by_arm[name]["status"]
        counts = {status: (statuses == status).sum() for status in ("diverged", "failed")}
        return ", ".join(f"{count} {status}" for status, count in counts.items() if count)

    def _describe_end_time(self, name: str) -> str:
        """Describe the simulated time at which the arm's completed tasks finished."""
        end_s = self.runs_by_arm[name]["time_s"].dropna()
        if f"{end_s.min():.3g}" == f"{end_s.max():.3g}":
            return f"{end_s.max():.3g} s"
        return f"the end of its runs, at {end_s.min():.3g} to {end_s.max():.3g} s"

    def _resolution_note(self) -> str:
        shortest_s = min(
            self.runs_by_arm[name][TIME_TO_TARGET].mean() for name in self.names if self._has_reached_target(name)
        )
        return f"; resolution {self.every_s:g} s" if self.every_s > COARSE_RESOLUTION * shortest_s else ""

    def _has_reached_target(self, name: str) -> bool:
        return bool(self.runs_by_arm[name][TIME_TO_TARGET].notna().any())


def _seeds_needed(mean: float, high: float, pairs: int) -> str:
    seeds = seeds_needed_for_power(mean, high, pairs)
    count = f"about {seeds:,}" if seeds else f"over {max(pairs, MAX_SEEDS):,}"
    return f"; detecting a difference of this size needs {count} seeds"


def _format_interval(low: float, high: float, formatter: Any, pairs: int) -> str:
    if not math.isnan(low):
        dash = "–" if low >= 0 else " to "
        return f"95% CI {formatter(low)}{dash}{formatter(high)}, {pairs} paired seeds"
    return "one paired seed, no interval" if pairs == 1 else f"the same in all {pairs} paired seeds"


def _ratio_decimals(ratio: float) -> int:
    """Return the number of decimals needed to show a ratio's difference from 1 with two significant digits."""
    return 1 + math.ceil(-math.log10(max(abs(ratio - 1), ROUNDING)))


def _format_decimal(number: float, decimals: int) -> str:
    """Format a number with at most `decimals` decimals, without trailing zeros."""
    shown = f"{number:,.{decimals}f}"
    return shown.rstrip("0").rstrip(".") if decimals else shown


def _format_ratio(ratio: float) -> str:
    """Format a ratio with two significant digits, or with more if needed to show its difference from 1."""
    if 0.9 < ratio < 1.1:
        return f"{ratio:.2f}" if f"{ratio:.2f}" != "1.00" else _format_decimal(ratio, _ratio_decimals(ratio))
    if ratio >= 10:
        return f"{ratio:,.0f}" if ratio < 1e6 else f"{ratio:.2g}"
    return f"{ratio:.1f}" if ratio > 1 else f"{ratio:.2g}"


def _seed_count(seeds: int) -> str:
    return "1 seed" if seeds == 1 else f"{seeds} seeds"


def _in_each_seed(seeds: int) -> str:
    return " (1 seed)" if seeds == 1 else f" in each of {seeds} seeds"
