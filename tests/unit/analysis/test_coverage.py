"""Intervals contain the true value as often as they claim, in simulations on plain samples."""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np
import pytest

from gossim.analysis.comparisons.significance import paired_mean, seeds_needed, seeds_range, standings, verdict
from gossim.analysis.measures.censored import Times
from gossim.published.comparison import Row, Value
from gossim.published.measures import Measure

pytestmark = pytest.mark.slow

RUNS = 1000
SEEDS = (3, 5, 10, 30, 100)
LEAST_COVERAGE = 0.93


class Case(NamedTuple):
    """Two arms whose median times differ by `ratio`. Each pair has the arm's value, and then the reference's."""

    median_s: float
    ratio: float
    spreads: tuple[float, float] = (0.1, 0.1)
    shared_spread: float = 0.06
    every_s: tuple[float, float] = (2.0, 2.0)
    skewed: tuple[bool, bool] = (False, False)
    final_average_s: float = 0.0
    until_s: float = math.inf

    def exact(self, seeds: int, runs: int = RUNS) -> np.ndarray:
        """Return the times before rounding, of shape `(runs, 2, seeds)`."""
        rng = np.random.default_rng(seeds)
        shape = (runs, seeds)
        shared = self.shared_spread * rng.normal(size=shape)
        arms = []
        for factor, spread, is_skewed in zip((self.ratio, 1), self.spreads, self.skewed, strict=True):
            own = rng.exponential(size=shape) - math.log(2) if is_skewed else rng.normal(size=shape)
            arms.append(self.median_s * factor * np.exp(shared + spread * own))
        return np.stack(arms, axis=1)

    def measured(self, seeds: int) -> np.ndarray:
        """Return the times as the probes show them. Only the arm spends time on a final average."""
        every_s = np.reshape(self.every_s, (2, 1))
        charges_s = np.array([[self.final_average_s], [0]])
        times_s = np.ceil((self.exact(seeds) - charges_s) / every_s) * every_s + charges_s
        return np.where(times_s > self.until_s, math.inf, times_s)


CASES = {
    "fine probes": Case(36, 1.2, every_s=(0.1, 0.1)),
    "usual probes": Case(36, 1.2),
    "straddling a probe": Case(3.8, 1.1, (0.02, 0.02)),
    "tied on two probes": Case(3.8, 1.1, (0.02, 0.02), 0.005),
    "tied on one probe": Case(2.5, 1.4, (0.02, 0.02), 0.02),
    "a few probes": Case(7, 1.3),
    "a large ratio": Case(5, 3, (0.2, 0.2)),
    "the first probes": Case(1.5, 3, (0.3, 0.3)),
    "closely paired": Case(5, 1.3, (0.02, 0.02), 0.3),
    "skewed and coarse": Case(4.5, 1.3, (0.3, 0.3), skewed=(True, True)),
    "equal": Case(36, 1),
    "equal and skewed": Case(36, 1, (0.3, 0.3), skewed=(True, True)),
    "equal, with other probes": Case(10, 1, every_s=(0.1, 2)),
    "equal, with a final average": Case(3.5, 1, (0.02, 0.02), 0.02, final_average_s=1),
    "equal, with another spread": Case(3.9, 1, (0.3, 0.005), 0),
}

ONE_IS_SKEWED = Case(36, 1.5, (0.3, 0.1), 0, (0.1, 0.1), (True, False))

CENSORED = {
    "both": Case(36, 1, (0.2, 0.2), until_s=40),
    "one": Case(36, 1, (0.3, 0.03), until_s=40),
    "with other probes": Case(10, 1, (0.2, 0.1), every_s=(0.1, 2), until_s=12),
}


def assert_covered(ends: list[tuple[float, float]], truth: float) -> None:
    coverage = np.mean([not (truth < low or high < truth) for low, high in ends])  # no interval claims nothing
    print(f"coverage {coverage:.1%}")
    assert coverage >= LEAST_COVERAGE


def assert_rare(events: list[bool]) -> None:
    print(f"rate {np.mean(events):.1%}")
    assert np.mean(events) <= 0.05 + 5 * math.sqrt(0.05 * 0.95 / len(events))


@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("case", [*CASES.values(), ONE_IS_SKEWED], ids=[*CASES, "one is skewed"])
def test_the_interval_of_a_verdict_covers_the_ratio_of_the_medians(case, seeds):
    found = [verdict(*both, resolution=case.every_s) for both in case.measured(seeds)]
    assert_covered([(each.low, each.high) for each in found], case.ratio)
    if case.ratio == 1:
        assert_rare([each.outcome != "unresolved" for each in found])


@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("name", CASES)
def test_the_interval_of_compare_covers_the_geometric_mean(name, seeds):
    case = CASES[name]
    found = [paired_mean(both, case.every_s) for both in case.measured(seeds)]
    assert_covered([(each.low, each.high) for each in found], math.log(case.ratio))


@pytest.mark.parametrize("seeds", [3, 5, 30])
@pytest.mark.parametrize("name", CENSORED)
def test_misses_give_few_wrong_intervals_and_verdicts(name, seeds):
    case = CENSORED[name]
    found = [verdict(*both, resolution=case.every_s) for both in case.measured(seeds)]
    assert_covered([(each.low, each.high) for each in found], 1)
    assert_rare([each.outcome != "unresolved" for each in found])


@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("spreads", [(0.1, 0.1), (0.7, 0.7), (0.7, 0.05)])
def test_the_interval_of_a_verdict_covers_the_difference_of_the_median_losses(spreads, seeds):
    found = [verdict(*both, ratio=False) for both in Case(0.2, 1.5, spreads).exact(seeds)]
    assert_covered([(each.low, each.high) for each in found], 0.1)


@pytest.mark.parametrize(("arms", "seeds"), [(3, 10), (8, 12)])
@pytest.mark.parametrize("every_s", [0.1, 2.0])
def test_the_intervals_against_the_leader_hold_together(arms, seeds, every_s):
    """The map and the ranking choose their reference from the same seeds."""
    medians_s = 3.8 * 1.02 ** np.arange(arms)
    exact_s = medians_s[:, None] * np.exp(0.1 * np.random.default_rng(0).normal(size=(RUNS, arms, seeds)))
    covered = []
    for run in np.ceil(exact_s / every_s) * every_s:
        leader, *others = standings({str(arm): Times(times_s, every_s) for arm, times_s in enumerate(run)})
        truths = medians_s / medians_s[int(leader.arm)]
        covered.append(all(each.verdict.low <= truths[int(each.arm)] <= each.verdict.high for each in others))
    assert np.mean(covered) >= LEAST_COVERAGE


@pytest.mark.parametrize("seeds", [3, 12])
def test_the_range_of_seeds_covers_the_number_that_is_needed(seeds):
    spreads = np.random.default_rng(0).normal(0, 0.3, (RUNS, seeds)).std(axis=1, ddof=1)
    ranges = [seeds_range(spread, seeds, 1.5, 10) for spread in spreads]
    assert_covered([(least, most or math.inf) for least, most in ranges], seeds_needed(0.3, 1.5, 10))


@pytest.mark.parametrize("seeds", [2, 3, 4, 10])
def test_a_true_published_value_seldom_differs_and_a_false_one_seldom_agrees(seeds):
    measure = Measure("", lambda probes, arm: 0.0)
    value = Value("a", measure, "1.0000", "formula")
    noise = np.random.default_rng(0).normal(size=(RUNS, seeds))
    for deviation in (0.01, 0.2, 1):
        verdicts = [Row("a", measure, list(1 + deviation * row), value).verdict for row in noise]
        assert_rare([text.startswith("differs") for text in verdicts])
        assert not any(Row("a", measure, list(row), value).agrees for row in 1.74 + noise * deviation / 10)
        assert_rare([Row("a", measure, list(row), value).agrees for row in 1.74 + noise * deviation])
