"""Decide which differences between arms the seeds support.

Each arm has one value per seed, such as its time to the target. Lower is better, and a missing value counts as
infinity. Arms are ordered by their median, and each is compared with one reference. The level is divided among the
comparisons (Bonferroni), so at most one run in twenty reports any difference among equal arms.

- If all values are present, the test is Student's t test on the paired differences, or on the logarithms of the paired
  ratios. A difference must also agree with the order of the medians.
- A time is known only to lie between two probes. The test allows for the part of this error that is the same in all
  seeds, which more seeds do not reduce. It need not if a sign test shows that one arm is mostly a whole probe later.
- The estimate comes from the medians, which differ from the means if the values are skewed. The interval therefore has
  Student's margin around both. If the test finds a difference, the interval ends at no difference.
- If only the arm with the higher median lacks values, they count as the highest value of both arms in that test. This
  understates the difference, so there is no interval.
- If the other arm lacks values, or one lacks half of them, the Mann-Whitney test can decide, which needs only the order
  of the values. It ignores the pairing, and is conservative if a seed that is hard for one arm is hard for the other.
- No outcome on n seeds counts as rarer than 2/4ⁿ. Equal arms that have only two possible values differ in the same
  direction in every seed with this probability, and then no variance is observed.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Mapping
from typing import Literal, NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from ...base.errors import InputError
from ..measures.censored import Times, median, missing_as_infinite

POWER = 0.8
MAX_SEEDS = 1000

ROUNDING = 1e-9
"""A relative difference below this may be a rounding error."""

NEGLIGIBLE_ERROR = 1e-3
"""This share of the larger median is added to errors before their logarithm, which would scatter widely near 0."""

MAX_EXACT_SEEDS = 20
"""With more seeds, the Mann-Whitney test uses the normal approximation."""


class Verdict(NamedTuple):
    """The comparison of an arm with a reference.

    Attributes:
        estimate: The ratio, or the difference, of the arm's median and the reference's. NaN if both are infinite.
        low: The lower end of the 95% confidence interval, which holds for all comparisons together. NaN with too few
            seeds or a missing value.
        high: The upper end.
        outcome: Whether the arm's values are significantly `lower` or `higher`. Otherwise it is `unresolved`.
        seeds_needed: The number of seeds that a test needs, if there are fewer. Otherwise None: a difference that is
            not significant may be zero, so no number of seeds is known to be enough.
    """

    estimate: float
    low: float
    high: float
    outcome: Literal["lower", "higher", "unresolved"]
    seeds_needed: int | None


class PairedMean(NamedTuple):
    """The mean of paired differences.

    Attributes:
        mean: The mean of the measured differences.
        margin: Half of the width of its Student's interval, with at least the variance of rounding.
        low: The lower end of the interval for the mean before rounding. It is at most `mean - margin`.
        high: The upper end, which is at least `mean + margin`.
    """

    mean: float
    margin: float
    low: float
    high: float


class Standing(NamedTuple):
    """An arm, its median, the number of seeds in which it has a value, and its verdict. The reference has none."""

    arm: str
    median: float
    reached: int
    verdict: Verdict | None


def spread(values: ArrayLike, reference: ArrayLike) -> float:
    """Return the standard deviation of the logarithms of the paired ratios that exist, or NaN for fewer than two."""
    with np.errstate(divide="ignore", invalid="ignore"):
        logarithms = np.log(missing_as_infinite(values) / missing_as_infinite(reference))
    logarithms = logarithms[np.isfinite(logarithms)]
    return float(logarithms.std(ddof=1)) if logarithms.size > 1 else math.nan


def level(comparisons: int) -> float:
    """Return the significance level of each comparison. Several share 4%, which leaves 1% for approximate tests."""
    return 0.05 if comparisons == 1 else 0.04 / comparisons


def fewest_seeds(comparisons: int = 1) -> int:
    """Return the fewest seeds with which any of this many comparisons can be significant."""
    return math.ceil(math.log(2 / level(comparisons), 4))


def seeds_needed(spread: float, factor: float = 1.5, comparisons: int = 1, power: float = POWER) -> int | None:
    """Compute how many seeds are needed to detect that one arm takes `factor` times as long as another.

    Args:
        spread: The standard deviation, over seeds, of the logarithm of the ratio of their times.
        factor: The true ratio.
        comparisons: The number of comparisons that are corrected for.
        power: The probability of detection.

    Returns:
        The number of seeds, or None if it exceeds 1,000 or `spread` is NaN.

    Raises:
        InputError: If an argument is out of range.
    """
    if not (factor > 0 and not spread < 0 and comparisons >= 1 and 0 < power < 1):
        given = f"spread = {spread}, factor = {factor}, comparisons = {comparisons}, power = {power}"
        raise InputError(f"{given}: must have spread >= 0, factor > 0, comparisons >= 1 and 0 < power < 1")
    return _seeds_for_t_test(math.log(factor), spread, comparisons, power)


def seeds_range(spread: float, seeds: int, factor: float, comparisons: int) -> tuple[int | None, int | None]:
    """Return `seeds_needed` at both ends of the 95% interval of a spread that was measured on at least two seeds."""
    from scipy.special import chdtri

    degrees = seeds - 1
    least, most = (spread * math.sqrt(degrees / chdtri(degrees, tail)) for tail in (0.025, 0.975))
    return seeds_needed(least, factor, comparisons), seeds_needed(most, factor, comparisons)


@np.errstate(all="ignore")  # values may be 0, infinite or huge
def verdict(
    values: ArrayLike,
    reference: ArrayLike,
    comparisons: int = 1,
    resolution: ArrayLike = 0.0,
    *,
    ratio: bool = True,
) -> Verdict:
    """Compare an arm with a reference.

    Args:
        values: The arm's value in each seed, of at least one. NaN or infinity marks a missed target.
        reference: The reference's values in the same seeds.
        comparisons: The number of comparisons that are made together.
        resolution: The step to which the values were rounded up, such as the interval between probes. A pair gives
            that of the arm and that of the reference.
        ratio: Whether to estimate a ratio, which needs values of at least 0, instead of a difference.
    """
    both = np.stack([missing_as_infinite(values), missing_as_infinite(reference)])
    scale = np.log if ratio else np.positive
    unscale = np.exp if ratio else np.positive
    one, other = scale(np.median(both, axis=1))
    estimate = 0.0 if one == other < math.inf else float(one - other)

    fewest = fewest_seeds(comparisons)
    if both.shape[1] < fewest:
        return Verdict(float(unscale(estimate)), math.nan, math.nan, "unresolved", fewest)

    # A miss of the worse arm counts as the worst observed value, which can only understate the difference.
    present = np.isfinite(both)
    capped = np.minimum(both, both.max(initial=-math.inf, where=present))
    is_paired = present[int(other < one)].all() and np.isfinite(scale(capped)).all()
    ends = [math.nan, math.nan]
    is_resolved = False

    if is_paired:
        difference = paired_mean(both, resolution, comparisons, ratio=ratio)
        noise = ROUNDING * (1 if ratio else np.abs(capped).max())
        side = math.copysign(1, estimate)
        is_significant = abs(estimate) > noise and side * difference.mean - difference.margin > noise
        # The interval may end at 0, because a value that was rounded up lies strictly above the previous step.
        survives_rounding = min(side * difference.low, side * difference.high) >= -noise
        is_resolved = is_significant and (
            survives_rounding or _is_mostly_a_step_higher(capped, resolution, int(side < 0), comparisons)
        )
        if present.all():
            ends = _interval_of_medians(difference, estimate, is_resolved)

    # Ranks remain defined where misses rule out a mean.
    if not (is_resolved or (is_paired and math.isfinite(estimate))):
        p_value, lead = _rank_test(_on_one_grid(both, resolution))
        is_resolved = p_value <= level(comparisons) and lead * estimate > 0

    estimate, low, high = (float(unscale(number)) for number in (estimate, *ends))
    if is_resolved:
        return Verdict(estimate, low, high, "lower" if one < other else "higher", None)
    return Verdict(estimate, low, high, "unresolved", None)


@np.errstate(all="ignore")  # a time before the second probe may be as low as 0
def paired_mean(both: np.ndarray, resolution: ArrayLike, comparisons: int = 1, *, ratio: bool = True) -> PairedMean:
    """Estimate the mean difference of two arms whose values were rounded up.

    Values that spread over many steps were rounded up by half a step on average. If a share p > 1/2 of an arm's values
    lies on one step, they may instead all be near one of its ends, so that the average is between 1 − p and p steps.

    Args:
        both: The values, of shape `(2, seeds)`. Infinite ones count as the highest of the others.
        resolution: The step of both arms, or of each.
        comparisons: The number of comparisons that are made together.
        ratio: Whether to take the differences of the logarithms.

    Returns:
        The mean and its interval, which is NaN for one seed.
    """
    scale = np.log if ratio else np.positive
    capped = np.minimum(both, both.max(initial=-math.inf, where=np.isfinite(both)))
    differences = scale(capped[0]) - scale(capped[1])
    mean = float(differences.mean())
    seeds = differences.size
    if seeds == 1:
        return PairedMean(mean, math.nan, math.nan, math.nan)
    from scipy.special import stdtrit  # slow to import, and not needed with a single seed

    steps = _steps(resolution)
    rounding_variance = ((steps / capped if ratio else steps) ** 2).sum(axis=0).mean() / 12
    variance = differences.var(ddof=1)
    multiplier = float(stdtrit(seeds - 1, 1 - level(comparisons) / 2)) / math.sqrt(seeds)
    margin = multiplier * math.sqrt(max(variance, rounding_variance))

    shares = np.array([[max(0.5, _tied_share(row, step))] for row, (step,) in zip(both, steps, strict=True)])
    if ratio:
        steps = np.minimum(steps, capped)
    lowest = scale(capped - shares * steps).mean(axis=1)
    highest = scale(capped - (1 - shares) * steps).mean(axis=1)
    sampling_margin = multiplier * math.sqrt(variance)
    low = min(mean - margin, float(lowest[0] - highest[1]) - sampling_margin)
    high = max(mean + margin, float(highest[0] - lowest[1]) + sampling_margin)
    return PairedMean(mean, margin, low, high)


def ended_early(arm: Times, other: Times) -> bool:
    """Return whether `arm` has the higher median, but ended without the target before `other` had its model.

    It might then still have been the sooner one. This happens with `until.gradient_steps` or a long final average.
    """
    is_behind = median(other.seconds) < median(arm.seconds)
    return is_behind and bool(np.greater(other.seconds, arm.missed_until_s).any())


def compare_times(arm: Times, reference: Times, comparisons: int = 1) -> Verdict:
    """Compare the times of an arm with those of a reference, by their ratio.

    If one of them `ended_early`, a difference must also hold with the other's times after that end counted as misses.
    """
    resolution_s = (arm.resolution_s, reference.resolution_s)
    result = verdict(arm.seconds, reference.seconds, comparisons, resolution_s)
    if ended_early(reference, arm):
        censored = verdict(_until(arm, reference.missed_until_s), reference.seconds, comparisons, resolution_s)
    elif ended_early(arm, reference):
        censored = verdict(arm.seconds, _until(reference, arm.missed_until_s), comparisons, resolution_s)
    else:
        return result
    if censored.outcome == result.outcome != "unresolved":
        return result
    return result._replace(outcome="unresolved")


def compare_finals(values: np.ndarray, reference: np.ndarray, comparisons: int = 1) -> Verdict:
    """Compare the final values of an arm with those of a reference, by their difference.

    Errors and losses vary in proportion to their size, so the differences between a large and a small one are too
    skewed for a t test. Unless a value is negative, their logarithms decide. An interval that disagrees is omitted.
    """
    result = verdict(values, reference, comparisons, ratio=False)
    floor = NEGLIGIBLE_ERROR * max(median(values), median(reference))
    if not 0 < floor < math.inf or (np.append(values, reference) <= -floor).any():
        return result

    outcome = verdict(values + floor, reference + floor, comparisons).outcome
    return result if outcome == result.outcome else result._replace(low=math.nan, high=math.nan, outcome=outcome)


def standings(by_arm: Mapping[str, Times], reference: str | None = None) -> list[Standing]:
    """Order arms by their median time, and compare each with a reference.

    Args:
        by_arm: The times of each arm, on the same seeds.
        reference: The name of the reference. By default it is the arm with the lowest median. Any arm could have been
            that one, so the correction is then for all pairs.

    Returns:
        The arms, in the order of `by_median`.
    """
    order = by_median({arm: times.seconds for arm, times in by_arm.items()})
    comparisons = len(order) - 1
    if reference is None:
        comparisons = math.comb(len(order), 2)
        reference = next(iter(order), "")
    rows = []
    for arm in order:
        times = by_arm[arm]
        reached = int(np.isfinite(times.seconds).sum())
        result = None if arm == reference else compare_times(times, by_arm[reference], comparisons)
        rows.append(Standing(arm, median(times.seconds), reached, result))
    return rows


def by_median(by_arm: Mapping[str, ArrayLike]) -> list[str]:
    """Return the arms, lowest median first. Ties are ordered by the number of missing values, and then by the mean."""

    def key(arm: str) -> tuple[float, int, float]:
        values = missing_as_infinite(by_arm[arm])
        present = values[np.isfinite(values)]
        return median(values), -present.size, float(present.sum())

    return sorted(by_arm, key=key)


def _until(times: Times, end_s: float) -> np.ndarray:
    """Return the times, censored at `end_s`."""
    return np.where(np.greater(times.seconds, end_s), math.inf, times.seconds)


def _steps(resolution: ArrayLike) -> np.ndarray:
    """Return the resolution of each of two arms, of shape `(2, 1)`."""
    return np.broadcast_to(np.asarray(resolution, dtype=float), 2).reshape(2, 1)


def _tied_share(values: np.ndarray, step: float) -> float:
    """Return the largest share of values within half a step. The final average can shift times of the same probe."""
    present = np.sort(values[np.isfinite(values)])
    counts = np.searchsorted(present, present + step / 2) - np.arange(present.size)
    return int(counts.max(initial=0)) / values.size


def _on_one_grid(both: np.ndarray, resolution: ArrayLike) -> np.ndarray:
    """Return the values of both arms in units of the coarser resolution, as if both had been measured with it."""
    steps = _steps(resolution)
    coarser = steps.max()
    return np.round((both + (coarser - steps) / 2) / coarser) if coarser else both


def _is_mostly_a_step_higher(both: np.ndarray, resolution: ArrayLike, row: int, comparisons: int) -> bool:
    """Return whether a sign test shows that, in most seeds, one row is the higher one however both were rounded."""
    from scipy.special import bdtrc

    gaps = both[row] - both[1 - row]
    count = int((gaps > _steps(resolution)[row] * (1 - ROUNDING)).sum())
    return bool(bdtrc(count - 1, gaps.size, 0.5) <= level(comparisons) / 2)


def _interval_of_medians(difference: PairedMean, estimate: float, is_resolved: bool) -> list[float]:
    """Return the interval of the mean, extended to have its margin around the estimate from the medians too."""
    low = min(difference.low, estimate - difference.margin)
    high = max(difference.high, estimate + difference.margin)
    if not is_resolved:
        return [low, high]
    return [max(low, 0.0), high] if estimate > 0 else [low, min(high, 0.0)]


def _seeds_for_t_test(mean: float, deviation: float, comparisons: int, power: float) -> int | None:
    """Return the fewest seeds with which a t test has this power, from the noncentral t distribution."""
    if not (mean and math.isfinite(mean) and math.isfinite(deviation)):
        return None
    from scipy.special import nctdtr, stdtrit

    def is_enough(seeds: int) -> bool:
        shift = abs(mean) * math.sqrt(seeds) / deviation if deviation else math.inf
        misses = nctdtr(seeds - 1, min(shift, 1e3), stdtrit(seeds - 1, 1 - level(comparisons) / 2))
        return not misses > 1 - power  # NaN where it underflows

    counts = range(fewest_seeds(comparisons), MAX_SEEDS + 1)
    index = bisect_left(counts, True, key=is_enough)
    return counts[index] if index < len(counts) else None


def _rank_test(both: np.ndarray) -> tuple[float, float]:
    """Return the p-value of the Mann-Whitney test, and P(arm > reference) − 1/2."""
    seeds = both.shape[1]
    missed = np.isinf(both).sum(axis=1)
    if sorted(missed) == [0, seeds]:
        return 2 / 4**seeds, 0.5 if missed[0] else -0.5
    from scipy.stats import mannwhitneyu  # slow to import

    test = mannwhitneyu(*both, method="exact" if seeds <= MAX_EXACT_SEEDS else "asymptotic")
    return float(test.pvalue), float(test.statistic) / seeds**2 - 0.5
