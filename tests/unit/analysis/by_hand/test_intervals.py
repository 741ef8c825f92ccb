"""The levels, the intervals and the outcomes of the significance test, for three to seven seeds."""

import math

import numpy as np
import pytest

from gossim.analysis.comparisons import significance
from gossim.analysis.comparisons.significance import compare_finals, compare_times, paired_mean, verdict
from gossim.analysis.measures.censored import Times
from support.written import NAN, near

T_975_OF_2 = 4.302652729749464


def test_several_comparisons_share_four_percent():
    assert [significance.level(count) for count in (1, 2, 8)] == [0.05, 0.02, 0.005]
    assert [significance.fewest_seeds(count) for count in (1, 2, 5, 6)] == [3, 4, 4, 5]


def test_the_spread_is_that_of_the_logarithms_of_the_ratios_that_exist():
    assert significance.spread([2, 8, NAN, 16], [2, 4, 1, 4]) == near(math.log(2))
    assert math.isnan(significance.spread([2, NAN], [1, 1]))


def test_the_interval_has_students_margin_around_the_mean_and_around_the_medians():
    margin = T_975_OF_2 * math.sqrt(7 / 3)  # the differences are 1, 2 and 6
    assert verdict([11, 22, 36], [10, 20, 30], ratio=False) == (
        2,
        near(2 - margin),
        near(3 + margin),
        "unresolved",
        None,
    )


def test_a_significant_difference_keeps_its_direction():
    margin = T_975_OF_2 / math.sqrt(3)  # the differences are 5, 7 and 6
    higher = verdict([15, 27, 36], [10, 20, 30], ratio=False)
    assert higher == (7, near(6 - margin), near(7 + margin), "higher", None)
    assert verdict([10, 20, 30], [15, 27, 36], ratio=False) == (
        -7,
        near(-higher.high),
        near(-higher.low),
        "lower",
        None,
    )


def test_values_on_one_step_may_lie_anywhere_within_it():
    tied = paired_mean(np.array([[10, 10, 10], [6, 6, 6.0]]), [3, 1], ratio=False)
    assert (tied.mean, tied.margin) == near((4, T_975_OF_2 * math.sqrt((9 + 1) / 12 / 3)))
    assert (tied.low, tied.high) == near((1, 4 + tied.margin))

    ratio = paired_mean(np.array([[10, 10, 10], [2, 2, 2.0]]), 1)
    assert (ratio.mean, ratio.high) == near((math.log(5), math.log(10 / 1)))


@pytest.mark.parametrize(
    ("seeds", "comparisons", "outcome"),
    [(2, 1, "unresolved"), (3, 1, "higher"), (4, 5, "higher"), (4, 6, "unresolved")],
)
def test_missing_in_every_seed_is_significant_from_the_fewest_seeds_on(seeds, comparisons, outcome):
    assert verdict([NAN] * seeds, range(1, seeds + 1), comparisons).outcome == outcome


@pytest.mark.parametrize(("ended_s", "outcome"), [(100, "lower"), (10.5, "unresolved")])
def test_a_miss_decides_only_if_its_run_outlasted_the_rival(ended_s, outcome):
    assert compare_times(Times([10, 11, 12]), Times([NAN] * 3, 0, ended_s)).outcome == outcome


def test_final_scores_are_tested_by_their_logarithms_unless_one_is_negative():
    small, large = np.array([1, 10, 100.0]), np.array([10, 101, 990.0])
    assert compare_finals(small, large) == (-91, near(NAN), near(NAN), "lower", None)
    assert compare_finals(small - 5, large - 5).outcome == "unresolved"


def test_arms_are_ordered_by_median_then_by_misses_then_by_mean():
    times = {"ant": [1, 5, NAN], "bee": [2, 5, 9], "cat": [1, 5, 8], "doe": [4, 4, 99]}
    assert significance.by_median(times) == ["doe", "cat", "bee", "ant"]
    rows = significance.standings({arm: Times(each) for arm, each in times.items()})
    assert [(row.median, row.reached) for row in rows] == [(4, 3), (5, 3), (5, 3), (5, 2)]
    assert [row.verdict and row.verdict.seeds_needed for row in rows] == [None, 5, 5, 5]
