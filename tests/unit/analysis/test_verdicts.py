"""Verdicts seldom find a difference among equal arms, find true ones as often as promised, and follow the median."""

from __future__ import annotations

import math

import numpy as np
import pytest
from scipy import stats

from gossim.analysis.comparisons.significance import fewest_seeds, seeds_needed, spread, standings, verdict
from gossim.analysis.measures.censored import Times, median
from gossim.runner.tuning.widening import beyond
from gossim.scenario.vary import edge

ARMS = 11


def equal_arms(kind: str, rng: np.random.Generator, seeds: int) -> tuple[np.ndarray, float]:
    """Return the times of equal arms, of shape `(ARMS, seeds)`, and their resolution. Some seeds are harder for all."""
    shape = (ARMS, seeds)
    times = 20 * np.exp(0.2 * rng.normal(size=seeds) + 0.25 * rng.normal(size=shape))
    if kind == "skewed":
        times = 5 + times * rng.exponential(size=shape) ** 2
    if kind == "two clusters":
        times = np.where(rng.random(shape) < 0.5, 10, 100) + 0.01 * rng.random(shape)
    if kind == "censored":
        times[times > 22] = math.nan
    if kind == "rare misses":
        times[rng.random(shape) < 0.05] = math.nan
    if kind in ("discrete", "discrete, resolution not given"):
        return 20 * np.ceil(times / 20), 20.0 * (kind == "discrete")
    return times, 0.0


KINDS = ["lognormal", "skewed", "two clusters", "censored", "rare misses", "discrete", "discrete, resolution not given"]


def false_alarms(kind: str, seeds: int, runs: int, reference: str | None) -> float:
    rng, alarms = np.random.default_rng(seeds), 0
    for _ in range(runs):
        times, resolution = equal_arms(kind, rng, seeds)
        found = standings({str(arm): Times(row, resolution) for arm, row in enumerate(times)}, reference)
        alarms += any(arm.verdict and arm.verdict.outcome != "unresolved" for arm in found)
    return alarms / runs


def test_few_runs_of_equal_arms_report_a_difference():
    assert false_alarms("lognormal", 5, 200, "0") <= 0.05 + 5 * math.sqrt(0.05 * 0.95 / 200)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "seeds", "reference"),
    [*((kind, seeds, "0") for kind in KINDS for seeds in (4, 5, 10)), ("lognormal", 10, None)],
)
def test_at_most_one_run_in_twenty_reports_a_difference_among_equal_arms(kind, seeds, reference):
    rate = false_alarms(kind, seeds, runs := 500, reference)
    print(f"{kind}, {seeds} seeds: {rate:.1%}")
    assert rate <= 0.05 + 5 * math.sqrt(0.05 * 0.95 / runs)


def test_the_interval_is_students_at_the_corrected_level():
    values, reference = np.exp(np.random.default_rng(3).normal(size=(2, 8)))
    expected = stats.ttest_rel(np.log(values), np.log(reference)).confidence_interval(1 - 0.04 / 10)
    found = verdict(values, reference, comparisons=10)
    assert found.estimate == pytest.approx(np.median(values) / np.median(reference))
    margin = (expected.high - expected.low) / 2
    ends = [*np.exp(expected), found.estimate / math.exp(margin), found.estimate * math.exp(margin)]
    assert (found.low, found.high) == pytest.approx((min(ends), max(ends)))


@pytest.mark.parametrize(("deviation", "comparisons"), [(0.2, 1), (0.3, 10), (0.6, 40)])
def test_the_seeds_needed_have_the_power_of_the_noncentral_t(deviation, comparisons):
    def power(seeds: int) -> float:
        critical = stats.t.isf(0.02 / comparisons if comparisons > 1 else 0.025, seeds - 1)
        return stats.nct.sf(critical, seeds - 1, math.log(1.5) / deviation * math.sqrt(seeds))

    seeds = seeds_needed(deviation, comparisons=comparisons)
    assert power(seeds - 1) < 0.8 <= power(seeds)


def test_the_seeds_needed_detect_a_factor_four_times_in_five():
    seeds, runs = seeds_needed(0.3, 1.5, 10), 600
    noise = np.exp(np.random.default_rng(0).normal(0, 0.3 / math.sqrt(2), (runs, 2, seeds)))
    detected = np.mean([verdict(1.5 * one, other, 10).outcome == "higher" for one, other in noise])
    assert detected >= 0.8 - 5 * math.sqrt(0.8 * 0.2 / runs)
    assert spread(*noise.transpose(1, 0, 2).reshape(2, -1)) == pytest.approx(
        0.3, abs=5 * 0.3 / math.sqrt(2 * runs * seeds)
    )
    assert seeds_needed(0.3, 1.001) is None
    assert seeds_needed(math.nan) is None
    assert seeds_needed(0.25, comparisons=10) == 10


def test_neither_variance_nor_one_missed_seed_decides_the_order():
    steady = np.linspace(9.5, 11, 10)
    by_arm = {"erratic": np.geomspace(3, 75, 10), "slow": 2 * steady, "missed once": [*steady[:9], math.nan]}
    found = standings({arm: Times(times) for arm, times in (by_arm | {"never": [math.nan] * 10}).items()}, "slow")
    assert [(arm.arm, arm.reached, arm.verdict and arm.verdict.outcome) for arm in found] == [
        ("missed once", 9, "lower"), ("erratic", 10, "unresolved"), ("slow", 10, None), ("never", 0, "higher"),
    ]  # fmt: skip
    assert median([1, 2, math.nan]) == 2
    assert median([1, math.nan]) == math.inf


@pytest.mark.parametrize("missed", [1, 2, 4])
def test_a_miss_of_the_slower_arm_does_not_weaken_the_verdict(missed):
    """With eight comparisons, no order of five seeds is rare enough for the Mann-Whitney test."""
    reference, values = [10.0, 11, 12, 10, 11], np.array([90.0, 95, 99, 92, 100])
    assert verdict(values, reference, 8).outcome == "higher"
    values[-missed:] = math.nan
    assert (verdict(values, reference, 8).outcome, verdict(reference, values, 8).outcome) == ("higher", "lower")


def test_pairing_survives_a_miss_of_the_slower_arm():
    reference = np.geomspace(1, 100, 10)
    assert verdict([*(1.5 * reference[:9]), math.nan], reference).outcome == "higher"


def test_a_verdict_does_not_contradict_the_medians():
    reference = np.arange(100.0, 141)
    values = np.where(reference < 120, reference / 10, reference + 1)  # far lower on average, with a higher median
    found = verdict(values, reference)
    assert (found.outcome, found.estimate) == ("unresolved", pytest.approx(121 / 120))
    assert found.low < 1 < found.estimate < found.high


@pytest.mark.parametrize("missed", [0, 1])
def test_a_difference_far_below_the_resolution_is_unresolved(missed):
    values, reference = ([time_s] * 10 + [math.nan] * missed for time_s in (10.01, 10.0))
    assert verdict(values, reference).outcome == "higher"
    assert verdict(values, reference, resolution=2.0).outcome == "unresolved"


def test_times_on_one_probe_may_lie_anywhere_before_it():
    assert verdict([10] * 50, [4] * 50, resolution=2)[1:4] == pytest.approx((8 / 4, 10 / 2, "higher"))
    assert verdict([6] * 50, [4] * 50, resolution=2)[1:4] == pytest.approx((4 / 4, 6 / 2, "higher"))
    assert verdict([5] * 50, [4] * 50, resolution=2)[1:] == pytest.approx((3 / 4, 5 / 2, "unresolved", None))
    assert verdict([3.5] * 50, [4] * 50, resolution=(0.5, 2))[1:4] == pytest.approx((3 / 4, 3.5 / 2, "unresolved"))
    assert verdict([4] * 50, [6] * 45 + [4] * 5, resolution=2)[2:4] == (1, "lower")


def test_too_few_seeds_resolve_nothing():
    assert [fewest_seeds(count) for count in (1, 2, 5, 6, 20, 21)] == [3, 4, 4, 5, 5, 6]
    assert verdict([9, 9], [1, 1]) == pytest.approx((9, math.nan, math.nan, "unresolved", 3), nan_ok=True)
    assert verdict([9] * 3, [1] * 3).outcome == "higher"
    assert verdict([0] * 5, [1, 2, 3, 4, 5])[::3] == (0, "lower")  # an arm that sends nothing


@pytest.mark.parametrize(
    ("values", "best", "side", "following"),
    [
        ([0.1, 0.2, 0.4], 0.4, "highest", 0.8),
        ([0.4, 0.1, 0.2], 0.1, "lowest", 0.05),
        ([0.1, 0.2, 0.4], 0.2, None, None),
        ([0, 0.25], 0.25, "highest", 0.5),
        ([1, 2, 4], 4, "highest", 8),
        ([2, 3], 2, "lowest", 1),
        (["ring", "tree"], "ring", None, None),
        ([0.1], 0.1, None, None),
    ],
)
def test_a_grid_is_widened_by_its_last_step(values, best, side, following):
    assert (edge(values, best), beyond(values, best)) == (side, following)
