"""Split a speedup into its two factors: the samples that an arm processes per second, and the samples that it needs."""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np
import pandas as pd

from ...formatting import format_ratio
from ..measures.censored import median
from ..measures.final_average import VISIBLE_CHARGE
from ..measures.samples import rows_at, samples_at, why_uncounted
from ..measures.summary import TIME_TO_TARGET
from .pair import Outcome, Pair
from .paired_tasks import RunComparison

NOTABLE_FACTOR = 1.25
"""If a difference is not significant, its factors are given only if the throughputs differ by this factor."""


class Speedup(NamedTuple):
    """How much faster an arm reaches the target than another: `speedup` = `throughput_ratio` / `samples_ratio`.

    Attributes:
        speedup: The other arm's median time divided by this arm's. NaN if one of them has no median.
        at_least: If only this arm has a median, the lower bound that the ends of the other's runs give.
        at_most: If only the other arm has a median, the upper bound.
        throughput_ratio: This arm's median samples divided by its median time, relative to the same of the other.
        samples_ratio: This arm's median samples until the target, relative to the other's. NaN with a bound.
        unit: `samples`, or `steps` if the samples of one arm cannot be counted.
    """

    speedup: float = math.nan
    at_least: float = math.nan
    at_most: float = math.nan
    throughput_ratio: float = math.nan
    samples_ratio: float = math.nan
    unit: str = "samples"


def speedup_of(comparison: RunComparison, arm: str, other: str) -> Speedup:
    """Return the speedup of an arm over another. It is empty if one learned nothing or collapsed."""
    is_uncounted = any(why_uncounted(comparison.results, name) for name in (arm, other))
    found = Speedup(unit="steps" if is_uncounted else "samples")
    if comparison.measure(arm, other) != comparison.time or comparison.untrained.keys() & {arm, other}:
        return found
    runs, other_runs = comparison.paired(arm, other)
    speedup, at_least, at_most = comparison.time_ratio(arm, other)
    found = found._replace(speedup=speedup, at_least=at_least, at_most=at_most)
    if not any(0 < ratio < math.inf for ratio in (speedup, at_least, at_most)):  # no speedup, or an arm has diverged
        return found

    needed, per_s = _work(comparison, arm, runs, found.unit)
    other_needed, other_per_s = _work(comparison, other, other_runs, found.unit)
    if not (per_s and other_per_s):
        return found
    return found._replace(throughput_ratio=per_s / other_per_s, samples_ratio=needed / other_needed)


def speedups(comparison: RunComparison, arm: str | None) -> pd.DataFrame:
    """Return the table of `Results.speedups`."""
    arm = comparison.named_arm("arm", arm)
    others = []
    if comparison.scenario.target:
        by_median = dict.fromkeys([*comparison.comparable_arms(arm), *comparison.scenario.arms])
        others = [other for other in by_median if other != arm and comparison.share_seeds(arm, other)]
    rows = [speedup_of(comparison, arm, other) for other in others]
    return pd.DataFrame(rows, columns=list(Speedup._fields), index=pd.Index(others, name="over"))


def counted_until(runs: pd.DataFrame) -> pd.DataFrame:
    """Return the `seed` and the `time_s` at which each completed task reached the target, or else ended."""
    time_s = runs[TIME_TO_TARGET].fillna(runs["time_s"]) if TIME_TO_TARGET in runs else runs["time_s"]
    return time_s.dropna().astype(float).rename("time_s").reset_index()


def _work(comparison: RunComparison, name: str, runs: pd.DataFrame, unit: str) -> tuple[float, float]:
    """Return the median samples or steps that an arm needs, or NaN if it has no median time, and those per second."""
    probes = rows_at(comparison.results, "probes", name, counted_until(runs), ["gradient_steps"])
    if unit == "samples":
        used = samples_at(comparison.results, name, probes)
    else:
        used = probes["gradient_steps"].to_numpy(dtype=float)
    time_s = median(runs[comparison.time])
    if time_s == math.inf:
        return math.nan, float(np.median(used) / probes["time_s"].median())
    by_seed = pd.Series(used, probes["seed"]).reindex(runs.index)
    needed = median(by_seed.where(runs[TIME_TO_TARGET].notna()))
    return needed, needed / time_s


def about_factors(comparison: RunComparison, pair: Pair, arm: str, subject: str) -> list[str] | None:
    """Return sentences on the samples per second and the samples needed of one arm of a pair, their `subject`.

    Returns None if the pair has no speedup, or only one that is too small to explain.
    """
    if not pair.is_timed:
        return None
    found = speedup_of(comparison, arm, pair.rival(arm))
    is_small = 1 / NOTABLE_FACTOR < found.throughput_ratio < NOTABLE_FACTOR
    if math.isnan(found.throughput_ratio) or (is_small and pair.outcome in (Outcome.NOT_SIGNIFICANT, Outcome.SAME)):
        return None

    scenario = comparison.scenario
    verb = "processes" if found.unit == "samples" else "takes"
    period = "per second" if scenario.time_unit == "s" else "per round of steps"
    throughput = f"{verb} " + _as_many(found.throughput_ratio, f"{found.unit} {period}")
    if any(visible_charge_s(comparison, pair, name) for name in pair.names):
        throughput += ", counting the time of the final average"

    sentences = []
    if math.isnan(found.samples_ratio):
        doubt = ", which alone does not explain the difference" if _exceeds_throughput(found) else ""
        sentences.append(f"{subject} {throughput}{doubt}.")
    else:
        needs = "needs " + _as_many(found.samples_ratio, f"{found.unit} to reach the target")
        is_trade_off = (found.throughput_ratio - 1) * (found.samples_ratio - 1) > 0
        if _format_factor(found.throughput_ratio) != "1.00":
            sentences.append(f"{subject} {throughput}, {'but' if is_trade_off else 'and'} {needs}.")
        elif _format_factor(found.samples_ratio) != "1.00":
            sentences.append(f"{subject} {needs}.")

    problems = (scenario.arms[name].problem for name in pair.names)
    if found.unit != "samples" and any(problem and problem.data for problem in problems):
        sentences.append("The samples of these arms cannot be counted.")
    return sentences


def visible_charge_s(comparison: RunComparison, pair: Pair, arm: str) -> float:
    """Return the median time of the final average in one arm of a timed pair, or 0 if it does not matter."""
    runs, _ = comparison.paired(arm, pair.rival(arm))
    charges_s = (runs[pair.measure] - runs[TIME_TO_TARGET]).dropna()
    charge_s = float(charges_s.median()) if len(charges_s) else 0.0
    return charge_s if charge_s == math.inf or charge_s > VISIBLE_CHARGE * pair.median(arm) else 0.0


def _exceeds_throughput(found: Speedup) -> bool:
    """Return whether the bound on a speedup is well beyond the ratio of the throughputs."""
    throughput = found.throughput_ratio
    return found.at_least > NOTABLE_FACTOR * throughput or found.at_most < throughput / NOTABLE_FACTOR


def _format_factor(factor: float) -> str:
    return f"{factor:.2f}" if 0.9 < factor < 1.1 else format_ratio(factor)


def _as_many(factor: float, things: str) -> str:
    """Format a ratio of two counts, and say in words that a factor below 1 means fewer."""
    shown = _format_factor(factor)
    if factor < 1 and shown != "1.00":
        return f"fewer {things} ({shown}× as many)"
    return f"{shown}× as many {things}"
