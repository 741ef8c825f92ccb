"""Split a speedup into its two factors: the samples that an arm processes per second, and the samples that it needs."""

from __future__ import annotations

import math
from typing import NamedTuple

import pandas as pd

from ..measures.censored import median
from ..measures.final_average import VISIBLE_CHARGE
from ..measures.records import Work
from ..measures.summary import TIME_TO_TARGET
from .pair import TIES, Pair
from .paired_tasks import PairedTasks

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

    @property
    def exceeds_throughput(self) -> bool:
        """Whether the bound on the speedup is well beyond the ratio of the throughputs."""
        throughput = self.throughput_ratio
        return self.at_least > NOTABLE_FACTOR * throughput or self.at_most < throughput / NOTABLE_FACTOR


def speedup_of(tasks: PairedTasks, arm: str, other: str) -> Speedup:
    """Return the speedup of an arm over another. It is empty if one learned nothing or collapsed."""
    is_uncounted = not all(tasks.diagnostics[name].counts_samples for name in (arm, other))
    result = Speedup(unit="steps" if is_uncounted else "samples")
    if tasks.measure(arm, other) != tasks.time or {arm, other}.intersection(tasks.disqualified):
        return result

    rows, other_rows = tasks.paired(arm, other)
    speedup, at_least, at_most = tasks.time_ratio(arm, other)
    result = result._replace(speedup=speedup, at_least=at_least, at_most=at_most)
    if not any(0 < ratio < math.inf for ratio in (speedup, at_least, at_most)):  # no speedup, or an arm has diverged
        return result

    needed, per_s = _work(tasks, arm, rows, result.unit)
    other_needed, other_per_s = _work(tasks, other, other_rows, result.unit)
    if not (per_s and other_per_s):
        return result
    return result._replace(throughput_ratio=per_s / other_per_s, samples_ratio=needed / other_needed)


def speedups(tasks: PairedTasks, arm: str | None) -> pd.DataFrame:
    """Return the table of `Results.speedups`."""
    arm = tasks.named_arm("arm", arm)
    others = []
    if tasks.scenario.target:
        by_median = dict.fromkeys([*tasks.comparable_arms(arm), *tasks.scenario.arms])
        others = [other for other in by_median if other != arm and tasks.share_seeds(arm, other)]
    rows = [speedup_of(tasks, arm, other) for other in others]
    return pd.DataFrame(rows, columns=list(Speedup._fields), index=pd.Index(others, name="over"))


def _work(tasks: PairedTasks, name: str, rows: pd.DataFrame, unit: str) -> tuple[float, float]:
    """Return the median samples or steps that an arm needs, or NaN if it has no median time, and those per second."""
    by_seed = tasks.diagnostics[name].work
    work = pd.DataFrame(list(by_seed.values()), list(by_seed), Work._fields, dtype=float).reindex(rows.index)
    if not work[unit].count():
        return math.nan, math.nan

    time_s = median(rows[tasks.time])
    if time_s == math.inf:
        return math.nan, float(work[unit].median() / work["time_s"].median())
    needed = median(work[unit].where(rows[TIME_TO_TARGET].notna()))
    return needed, needed / time_s


def notable_speedup(tasks: PairedTasks, pair: Pair, arm: str) -> Speedup | None:
    """Return the speedup of one arm of a pair, unless it has none, or only one that is too small to explain."""
    if not pair.is_timed or tasks.is_averaging:
        return None
    speedup = speedup_of(tasks, arm, pair.rival(arm))
    is_small = 1 / NOTABLE_FACTOR < speedup.throughput_ratio < NOTABLE_FACTOR
    if math.isnan(speedup.throughput_ratio) or (is_small and pair.status in TIES):
        return None
    return speedup


def visible_charge_s(tasks: PairedTasks, pair: Pair, arm: str) -> float:
    """Return the median time of the final average in one arm of a timed pair, or 0 if it does not matter."""
    rows, _ = tasks.paired(arm, pair.rival(arm))
    charges_s = (rows[pair.measure] - rows[tasks.arrival]).dropna()
    charge_s = float(charges_s.median()) if len(charges_s) else 0.0
    return charge_s if charge_s == math.inf or charge_s > VISIBLE_CHARGE * pair.median(arm) else 0.0
