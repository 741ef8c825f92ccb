"""Rank algorithms by their cost to reach the target, with confidence intervals and ties, from paired seeds."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from ..analysis.comparison import interval
from ..analysis.summary import is_higher_better, time_to_target
from ..tables.run_data import RunData

BySeed = Mapping[str, Sequence[float]]
"""One value per seed for each arm; NaN where it is missing."""


class Estimate(NamedTuple):
    """A geometric mean, with its 95% confidence interval."""

    mean: float
    low: float
    high: float

    def __str__(self) -> str:
        mean, low, high = map(format_3_digits, self)
        return mean if low == high else f"{mean} ({low}–{high})"


def format_3_digits(number: float) -> str:
    """Format a number with three significant digits."""
    return f"{float(f'{number:.3g}'):,.12g}"


def _from_logarithms(values: np.ndarray) -> Estimate:
    mean, low, high = np.exp(interval(values)).tolist()
    return Estimate(mean, low, high) if low == low else Estimate(mean, mean, mean)


def _logarithms(values: Sequence[float]) -> np.ndarray:
    return np.log(np.maximum(values, 1e-30))  # an arm may send nothing


def estimate(values: Sequence[float]) -> Estimate:
    """Return the geometric mean of the values, with its confidence interval."""
    return _from_logarithms(_logarithms(values)) if any(values) else Estimate(0, 0, 0)


def ratio(values: Sequence[float], others: Sequence[float]) -> Estimate:
    """Return the geometric mean of `values / others`, paired by seed, with its confidence interval."""
    return _from_logarithms(_logarithms(values) - _logarithms(others))


def ranks(by_seed: BySeed) -> dict[str, int]:
    """Return each arm's rank: 1 plus the number of arms whose values are significantly lower.

    Arms with a missing value are omitted. The result is sorted by rank, and then by mean.
    """
    complete = {arm: values for arm, values in by_seed.items() if len(values) and np.isfinite(values).all()}
    rank_of = {
        arm: 1 + sum(ratio(values, other).low > 1 + 1e-9 for other in complete.values())
        for arm, values in complete.items()
    }
    return dict(sorted(rank_of.items(), key=lambda pair: (pair[1], estimate(complete[pair[0]]).mean)))


def spent_to_target(results: RunData, column: str) -> dict[str, list[float]]:
    """Return the value of `column` at the first probe that meets the target, by arm and seed.

    The value is NaN if the run missed the target or did not complete.
    """
    scenario, target = results.scenario, results.scenario.target
    assert target is not None
    finished = {(entry["arm"], entry["seed"]) for entry in results.manifest["runs"] if entry["status"] == "complete"}
    higher = is_higher_better(scenario, target.measure)
    values = {key: time_to_target(results.of_run("probes", *key), target, higher, column) for key in finished}
    return {arm: [values.get((arm, seed), np.nan) for seed in scenario.seeds] for arm in scenario.arms}
