"""The baseline, the headline's arms and the notes of a stated question, on a few written-out tasks."""

import pandas as pd
import pytest

from gossim.analysis.comparisons.caveats import worst_rival
from gossim.analysis.comparisons.pair import PairStatus
from gossim.analysis.measures.metric_curve import around_disturbances
from gossim.analysis.text.distances import about_distances_at_equal_scores
from gossim.analysis.text.question import about_target, unanswered
from support.synthetic import TIME, compared_run, compared_sweep, shown
from support.written import NAN, TRAINING, near, task, written_run

LOSS = "test_loss"
MEAN = "mean_consensus_distance"
BYTES = "bytes_to_target"
SYNC = [100, 110, 90, 105, 95]
"""The times of the baseline, whose median is 100 s."""

MISSED = [NAN] * 5


def times(factor):
    """Return times that differ from those of the baseline by one factor, which is significant."""
    return [factor * time_s for time_s in SYNC]


def worst_of(comparison):
    block = comparison.all_arms
    pair = worst_rival(block, block.headline_pairs[0])
    return pair and pair.loser


def text_of(comparison):
    return " ".join(shown(comparison)[0])


@pytest.mark.parametrize(
    ("bee", "expected"),
    [
        (times(2.1), "bee"),  # ant leads by a factor of 2
        (times(1.9), None),  # although 90 s are more than ant's 50 s
        (times(0.8), None),
        ([300, 20, 400, 30, 500], None),  # 3 times as slow, but not significantly
        (MISSED, "bee"),
    ],
)
def test_the_worst_arm_is_named_if_it_differs_more_from_the_baseline_than_the_best(bee, expected):
    assert worst_of(compared_run({"ant": times(0.5), "sync": SYNC, "bee": bee})) == expected


def test_the_worst_arm_is_named_if_its_difference_cannot_be_tested():
    run = compared_run({"ant": [97], "sync": [100], "bee": [280]})
    assert 'For comparison, the arm "bee" reaches test loss 0.001 in 280 s.' in text_of(run)


@pytest.mark.parametrize(("bee", "expected"), [(1.6, "bee"), (1.4, None)])
def test_scores_are_measured_by_their_difference_from_the_baseline(bee, expected):
    arms = {"ant": times(0.005), "sync": times(0.01), "bee": times(0.01 * bee)}  # ant leads by 0.5
    assert worst_of(compared_run(arms, LOSS)) == expected


def test_a_diverged_arm_is_left_to_its_own_remark():
    assert worst_of(compared_run({"ant": times(0.009), "sync": times(0.01), "bee": MISSED}, LOSS)) is None


@pytest.mark.parametrize(("question", "expected"), [({}, None), ({"baseline": "sync"}, "bee")])
def test_an_arm_that_sends_nothing_counts_only_under_a_stated_baseline(question, expected):
    arms = {"ant": times(0.9), "sync": SYNC, "bee": times(3)}
    assert worst_of(compared_run(arms, columns={"bee": {"bytes_sent": 0}}, **question)) == expected


@pytest.mark.parametrize(
    ("bee", "arm", "status"),
    [
        (times(0.8), "bee", PairStatus.AHEAD),
        (times(1.5), "ant", PairStatus.NOT_SIGNIFICANT),  # a significant loss is no lead
        ([60, 200, 70, 190, 80], "ant", PairStatus.NOT_SIGNIFICANT),
    ],
)
def test_a_significant_lead_replaces_a_larger_one_that_is_not(bee, arm, status):
    block = compared_run({"ant": [40, 300, 45, 250, 50], "bee": bee, "sync": SYNC}).all_arms
    (pair,) = block.headline_pairs
    assert block.order[0] == "ant"
    assert (pair.names, pair.status) == ((arm, "sync"), status)


def test_all_arms_are_compared_with_the_stated_baseline_instead_of_the_synchronous_arm():
    block = compared_run({"ant": times(0.5), "sync": SYNC, "bee": times(2)}, baseline="bee").all_arms
    assert block.reference == "bee"
    assert [block.against_baseline(arm).ratio for arm in ("ant", "sync")] == near([4, 2])
    assert [pair.names for pair in block.headline_pairs] == [("ant", "bee")]


@pytest.mark.parametrize(("measure", "words"), [(TIME, "misses test loss 0.001"), (LOSS, "diverged")])
def test_a_baseline_without_a_result_stays_the_baseline(measure, words):
    run = compared_run({"ant": times(0.5), "sync": SYNC, "bee": MISSED}, measure, baseline="bee")
    assert [run.all_arms.baseline_of(arm) for arm in ("ant", "sync")] == ["bee", "bee"]
    assert f'"bee" {words} in 5 of 5 seeds' in text_of(run)


def test_a_baseline_that_misses_gives_a_bound():
    block = compared_run({"ant": times(0.5), "sync": SYNC, "bee": MISSED}, baseline="bee").all_arms
    (pair,) = block.headline_pairs
    assert (pair.names, pair.status, pair.ratio) == (("ant", "bee"), PairStatus.MISSED, 1000 / 50)


@pytest.mark.parametrize(
    ("stated", "baseline", "sentences"),
    [
        ("bee", "sync_best", ["With the controls, the strongest baseline replaces bee."]),
        ("sync_backup", "sync_backup", []),
    ],
)
def test_controls_replace_a_baseline_that_is_not_one_of_them(stated, baseline, sentences):
    arms = {
        "ant": times(0.5),
        "bee": times(2),
        "no_communication": times(3),
        "sync_best": SYNC,
        "sync_backup": times(1.5),
    }
    run = compared_run(arms, baseline=stated)
    assert run.all_arms.baseline_of("ant") == baseline
    assert list(unanswered(run)) == sentences


def test_the_best_variant_of_the_baseline_serves_for_the_arms_and_for_its_other_variants():
    points = {rate: {"ant": times(0.5), "bee": times(factor)} for rate, factor in {0.1: 3, 0.2: 2}.items()}
    (block,) = compared_sweep(points, key="arms.bee.optimizer.learning_rate", baseline="bee").blocks
    ratios = [block.against_baseline(arm).ratio for arm in block.order if arm != block.reference]
    assert block.median(block.reference, TIME) == 200
    assert ratios == near([4, 1.5])
    assert block.headline_pairs[0].winner == "ant"


def test_the_baseline_meets_the_arms_at_each_value_of_a_key_that_they_share():
    points = {0.1: {"ant": times(0.5), "bee": times(3)}, 0.2: {"ant": times(4), "bee": times(2)}}
    blocks = compared_sweep(points, key="optimizer.learning_rate", baseline="bee").blocks
    pairs = [block.headline_pairs[0] for block in blocks]
    assert [(pair.winner_median, pair.loser_median) for pair in pairs] == [(50, 300), (200, 400)]


@pytest.mark.parametrize(
    ("with_average", "notes"),
    [
        (2200, []),
        (2220, ['A final average raises the bytes to target to 2.22 kB in "ant"; bytes_to_model includes it.']),
    ],
)
def test_a_note_gives_a_final_average_that_adds_more_than_a_tenth(with_average, notes):
    columns = {
        "ant": {BYTES: [1000, 2000, 9000], "bytes_to_model": [1500, with_average, 9500]},
        "sync": {BYTES: 8000, "bytes_to_model": 8000},
    }
    run = compared_run({"ant": [1, 2, 3], "sync": [4, 5, 6]}, columns=columns, metric=BYTES)
    assert list(about_target(run)) == notes


@pytest.mark.parametrize(("third", "subject"), [(0, "the nonzero mean distances"), (0.5, "mean distances")])
def test_a_range_of_distances_says_that_it_omits_a_zero(third, subject):
    columns = {"ant": {MEAN: [0.1, 0.2, 0.9]}, "bee": {MEAN: [1, 2, 9]}, "cat": {MEAN: third}}
    run = compared_run(dict.fromkeys(columns, (0.5, 0.6, 0.7)), LOSS, columns)
    (sentence,) = about_distances_at_equal_scores(run)
    assert sentence.endswith(f'%, {subject} range from 0.2 in "ant" to 2 in "bee".')


@pytest.mark.parametrize(("metric", "shares"), [("largest_alpha", [0.5, 0.8]), ("smallest_alpha", [0.2, 0.04])])
def test_the_weights_at_a_disturbance_are_shares_of_what_is_not_lost(metric, shares):
    results = written_run(TRAINING, task(alpha_sum=[1, 0.5], workers={"alpha": [[0.2, 0.3, 0.5], [0.02, 0.08, 0.4]]}))
    disturbance = pd.DataFrame([{"arm": "ant", "seed": 0, "start_probe_s": 0.0, "end_probe_s": 1.0}])
    row = around_disturbances(results, metric, disturbance).iloc[0]
    assert [row["metric_at_start"], row["metric_at_end"]] == near(shares)


def test_a_tie_with_the_runner_up_does_not_hide_its_smaller_but_significant_lead():
    comparison = compared_run({"ant": [40, 150, 60, 170, 70], "bee": SYNC, "cat": times(1.2)})
    assert comparison.all_arms.headline_pairs[0].status is PairStatus.NOT_SIGNIFICANT
    assert '1.2× faster than "cat"' in text_of(comparison)
