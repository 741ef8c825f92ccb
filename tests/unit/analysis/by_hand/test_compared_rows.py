"""Pairs, speedups, standings, trends and caveats of a few written-out tasks."""

import math
import re

import numpy as np
import pytest

from gossim.analysis.comparisons import caveats, distances
from gossim.analysis.comparisons.coarse_probes import coarse_time
from gossim.analysis.comparisons.equal_work import first_to_end
from gossim.analysis.comparisons.pair import PairStatus
from gossim.analysis.comparisons.speedups import speedup_of, visible_charge_s
from gossim.analysis.comparisons.standings import standings_table
from gossim.analysis.comparisons.sweeps import median_speedups
from gossim.analysis.comparisons.trends import power_law_slope
from gossim.analysis.measures.records import (
    DistanceCurve,
    FarWorker,
    Floor,
    MixingWeights,
    Problem,
    StepTimes,
    Symptom,
)
from gossim.analysis.text.screen import screen_text
from support.synthetic import TIME, compared_run, compared_sweep, shown
from support.written import NAN, TRAINING, near, scenario_with

LOSS = "test_loss"
MEAN = "mean_consensus_distance"
TIMES = {"ant": [10, 12, 50], "sync": [40, 30, 36]}


def test_a_pair_has_the_ratio_of_its_medians():
    block = compared_run(TIMES).all_arms
    pair = block.pair("sync", "ant")
    assert (pair.winner, pair.winner_median, pair.loser_median, pair.ratio, pair.seeds) == ("ant", 12, 36, 3, 3)
    low, high = pair.interval
    assert pair.interval_for("sync") == near((1 / high, 1 / low))
    assert low < 3 < high


def test_a_miss_counts_as_the_end_of_its_run_in_a_bound():
    block = compared_run({"ant": [10, 20, 50], "sync": [40, NAN, NAN]}, columns={"sync": {"time_s": [900, 300, 500]}})
    pair = block.all_arms.pair("ant", "sync")
    assert (pair.status, pair.ratio) == (PairStatus.MISSED, 300 / 20)
    assert block.all_arms.tasks.time_ratio("sync", "ant") == near((NAN, NAN, 20 / 300))
    assert [row.counted_seeds for row in block.rows] == [None, (2, 3)]


@pytest.mark.parametrize(
    ("measure", "metric", "winner", "lead"),
    [(LOSS, None, "ant", 0.3), ("test_accuracy", None, "sync", 0.3), (LOSS, LOSS, "ant", 2.5)],
)
def test_scores_lead_by_their_difference_and_a_metric_by_its_ratio(measure, metric, winner, lead):
    run = compared_run({"ant": [0.1, 0.2, 0.6], "sync": [0.5, 0.45, 0.9]}, measure, metric=metric)
    pair = run.all_arms.pair("ant", "sync")
    assert (pair.winner, pair.lead) == (winner, near(lead))


def test_a_speedup_is_the_throughput_divided_by_the_samples_needed():
    steps = {"ant": {"gradient_steps": [500, 900, 600]}, "sync": {"gradient_steps": [300, 100, 350]}}
    speedup = speedup_of(compared_run(TIMES, columns=steps).all_arms.tasks, "ant", "sync")
    assert speedup[:5] == near((3, NAN, NAN, 6, 2))


@pytest.mark.parametrize(("arrivals_s", "charge_s"), [([9, 11.5, 45], 1), ([9.9, 11.9, 49.9], 0)])
def test_the_final_average_is_its_median_if_that_exceeds_a_percent(arrivals_s, charge_s):
    block = compared_run(TIMES, columns={"ant": {"time_to_target_s": arrivals_s}}).all_arms
    assert visible_charge_s(block.tasks, block.pair("ant", "sync"), "ant") == near(charge_s)


def test_the_standings_have_medians_and_differences_in_the_sign_of_the_measure():
    arms = {"ant": [0.5, 0.61, 0.7, 0.8], "bee": [0.6, 0.7, 0.81, 0.9], "cat": [0.1, NAN, 0.2, 0.4]}
    table = standings_table(compared_run(arms, "test_accuracy").all_arms.tasks, "ant")
    assert table.index.tolist() == ["bee", "ant", "cat"]
    assert table["median"].tolist() == near([0.755, 0.655, 0.15])
    assert table["reached"].tolist() == [4, 4, 3]
    assert table.loc["bee", "low"] < table.loc["bee", "estimate"] == near(0.1)
    assert table.loc["bee", "outcome"] == "better"


def test_the_speedups_of_a_sweep_have_their_range_or_their_bound():
    sweep = compared_sweep({1: TIMES, 2: {"ant": [10, 20, 50], "sync": [NAN] * 3}, 3: TIMES | {"ant": [72, 80, 45]}})
    rows = median_speedups(sweep.grid).query("arm == 'ant'")
    expected = [[3, NAN, 0.72, 4], [NAN, 50, NAN, NAN], [0.5, NAN, 0.375, 0.8]]
    assert rows[["speedup", "at_least", "lowest", "highest"]].to_numpy() == near(np.array(expected))


def test_a_trend_compares_each_value_with_the_previous_one():
    points = {1: {"ant": [1, 2, 9]}, 2: {"ant": [8, 7, 30]}, 3: {"ant": [4, 3, 5]}}
    (trend,) = compared_sweep(points, LOSS, metric=LOSS).trends
    assert [pair.ratio for pair in trend.listed_pairs()] == near([4, 2])
    assert [trend.values[name] for name in trend.best_first] == [1, 3, 2]
    assert (trend.extremes().winner_median, trend.extremes().loser_median) == (2, 8)


@pytest.mark.parametrize(
    ("medians", "slope"),
    [
        ([3, 12, 48, 192], 2),
        ([8, 4, 2, 1], -1),
        ([3, 12, 48, 300], None),
        ([3, 12, 48], None),
        ([1, 1.2, 1.44, 1.728], None),
    ],
)
def test_a_power_law_needs_four_points_on_a_line(medians, slope):
    assert power_law_slope([2, 4, 8, 16][: len(medians)], medians) == (slope and near(slope))


@pytest.mark.parametrize(
    ("time_s", "step_s", "better_s"), [(6, 0.01, 0.2), (6.5, 0.01, None), (3, 0.6, 0.6), (3, 0.7, None), (1, 0, 0.03)]
)
def test_probes_are_coarse_up_to_six_intervals_of_several_steps(time_s, step_s, better_s):
    scenario = scenario_with(TRAINING)
    coarse = coarse_time(scenario, scenario.arms["ant"], time_s, step_s)
    assert (coarse and coarse.better_s) == better_s


FEWER = DistanceCurve(*np.array([[0, 10, 20, 20], [0, 2, 4, 6], [0, 5, 3, 9], [0, 8, 14, 30]], float))
MORE = DistanceCurve(*np.array([[0, 8, 19, 40], [0, 1, 2, 4], [0, 6, 2, 1], [0, 4, 9, 11]], float))


def test_distances_are_compared_after_the_last_steps_that_both_have_reached():
    assert distances.at_equal_steps(FEWER, MORE, "consensus_distance") == (19, 3, 2)
    assert distances.at_equal_steps(FEWER, MORE, MEAN) is None  # 5.4 of its area 13.4 would be interpolated

    nearer = MORE._replace(steps=np.array([0, 8, 12, 40.0]))
    assert distances.at_equal_steps(FEWER, nearer, MEAN) == near((12, 9.2 / 2.4, 4.5))
    assert distances.at_equal_steps(FEWER, nearer, "consensus_distance") is None


@pytest.mark.parametrize(("steps", "pair"), [(500, None), (504, ["ant", "bee"]), (300, ["bee", "ant"])])
def test_steps_are_unequal_beyond_a_quarter(steps, pair):
    drifting = {arm: {"distance_curve": FEWER} for arm in ("ant", "bee")}
    run = compared_run({"ant": [1], "bee": [2]}, MEAN, {"bee": {"gradient_steps": steps}}, drifting, MEAN)
    rows = distances.most_unequal_steps(run)
    assert (rows and [row.name for row in rows]) == pair
    assert distances.has_unequal_steps(run) == bool(pair)
    assert distances.steps_per_worker(run.rows[1]) == steps / 4


def test_far_workers_and_unequal_rates_are_listed():
    diagnostics = {
        "ant": {"distance_curve": FEWER, "far_worker": FarWorker(1, 2)},
        "bee": {"distance_curve": MORE, "far_worker": FarWorker(3, 5)},
    }
    changes = {"bee": {"optimizer": {"learning_rate": 0.3}}, "sync": {"optimizer": {"learning_rate": 0.7}}}
    run = compared_run({"ant": [1], "bee": [2], "sync": [0]}, MEAN, None, diagnostics, MEAN, changes=changes)
    assert [row.name for row in distances.far_rows(run)] == ["bee", "ant"]
    assert list(distances.unequal_rates(run)) == [0.1, 0.3]


@pytest.mark.parametrize(
    ("shares", "listed"),
    [
        ((0.1, 0.04, 0.07), [("ant", 0.1), ("bee", 0.04)]),
        ((0.1, 0.06, 0.07), []),
        ((0.16, 0.14, 0.15), [("ant", 0.16)]),
        ((0.06, 0.07, None), [("bee", 0.07)]),
    ],
)
def test_weight_in_flight_is_listed_if_it_is_large_or_unequal(shares, listed):
    arms = ("ant", "bee", "cat")
    diagnostics = {
        arm: {"weights": each and MixingWeights(1, False, 0, each)} for arm, each in zip(arms, shares, strict=True)
    }
    run = compared_run(dict.fromkeys(arms, (10,)), diagnostics=diagnostics)
    assert [(row.name, share) for row, share in caveats.uneven_weight_in_flight(run.rows)] == listed


@pytest.mark.parametrize(("shares", "idlest"), [([0.01, 0.04, 0.9], None), ([0.01, 0.05, 0.9], "sync")])
def test_idle_time_is_explained_from_a_median_of_five_percent_on(shares, idlest):
    row = caveats.most_idle(compared_run(TIMES, columns={"sync": {"idle_share": shares}}).rows)
    assert (row and row.name) == idlest


@pytest.mark.parametrize(("steps", "more"), [(0, None), (520, None), (600, ("ant", 1.5)), (100, ("sync", 4))])
def test_unequal_samples_have_their_factor(steps, more):
    block = compared_run({"ant": [1], "sync": [2]}, LOSS, {"ant": {"gradient_steps": steps}}).all_arms
    assert caveats.with_more_samples(block, block.pair("ant", "sync")) == more


def test_a_single_worker_is_slow_by_the_median_ratio_of_its_step_times():
    times = {"ant": StepTimes(fast_s={0: 0.4, 1: 0.9, 2: 3}), "sync": StepTimes(fast_s={0: 0.2, 1: 0.3, 2: 0.1})}
    diagnostics = {arm: {"step_times": each} for arm, each in times.items()}
    tasks = compared_run(TIMES, diagnostics=diagnostics, changes={"ant": {"workers": 1}}).all_arms.tasks
    assert caveats.slowdown_of_single(tasks, "ant", "sync") == near(3)


@pytest.mark.parametrize(("end_s", "first"), [(400, "cat"), (460, None)])
def test_a_third_arm_ends_first_if_it_is_clearly_earlier(end_s, first):
    columns = {"sync": {"time_s": 500}, "cat": {"time_s": end_s}}
    block = compared_run({"ant": [1], "sync": [2], "cat": [3]}, LOSS, columns, until={"steps": 100}).all_arms
    pair = block.pair("ant", "sync")
    assert pair.durations == ("sync", "ant", 500, 1000)
    row = first_to_end(block, pair)
    assert (row and row.name) == first


@pytest.mark.parametrize(
    ("seeds", "sentence"),
    [
        ((0, 2), 'The same kind of problem occurs in "sync".'),
        ((1,), 'The problem occurs in only 1 of 3 seeds of "sync".'),
    ],
)
def test_an_arm_shares_a_diagnosis_only_if_most_of_its_seeds_have_it(seeds, sentence):
    symptom = Symptom("disconnected", "disconnected", {"parts": 2})
    affected = {"ant": (0, 1, 2), "sync": seeds}
    diagnostics = {arm: {"findings": {symptom.kind: Problem(arm, each, symptom, 3)}} for arm, each in affected.items()}
    lines, _ = shown(compared_run(TIMES, diagnostics=diagnostics))
    assert lines[-1].endswith(sentence)


def test_rounding_errors_are_no_result_but_an_exact_zero_is():
    at_floor = {"floors": {"consensus_distance": Floor(1e-6, True, True)}}
    distance = {"ant": {"consensus_distance": 2e-8}, "sync": {"consensus_distance": 0}}
    diagnostics = {"ant": at_floor, "sync": at_floor}

    _, table = shown(compared_run(TIMES | {"bee": [9, 9, 9]}, TIME, distance, diagnostics))
    assert table.filter(like="distance").iloc[:, 0].tolist() == ["≈0", "0", "0.5"]
    _, table = shown(compared_run(TIMES, TIME, distance, diagnostics))
    assert table.filter(like="distance").empty


def test_remarks_that_differ_only_in_their_numbers_stand_once():
    arms = {"ant 1": [1], "sync": [2]}
    comparison = compared_sweep({1: arms, 2: arms, 3: arms}, LOSS)
    for block, steps in zip(comparison.blocks, (2, 3, 5), strict=True):
        work = block.diagnostics["ant 1"].work
        work[0] = work[0]._replace(final_samples=1600 * steps)
    lines, _ = shown(comparison)
    assert [line for line in lines if "samples" in line] == [
        '"ant 1" trains on 2.0, 3.0 and 5.0× as many samples as "sync" (with latency 1 s, 2 s and 3 s).'
    ]


def test_every_interval_of_a_column_bounds_the_ratio_that_its_cell_names():
    sync = [10, 11, 12, 13, 14]
    _, table = shown(
        compared_run({"ant": [30, 34, 35, 40, 41], "bee": [9, 15, 13, 16, 14], "cat": [3, 4, 4, 4, 5], "sync": sync})
    )
    cells = table.filter(like="vs").iloc[:, 0]
    assert [cell.split(" (")[0] for cell in cells] == ["2.9× slower", "n.s. slower", "3.0× faster", "baseline"]
    low, high = map(float, re.findall(r"\d+\.\d+", cells["bee"]))
    assert low < 1 < 14 / 12 < high
    assert math.sqrt(low * high) > 1


def test_equal_times_are_neither_faster_nor_slower():
    _, table = shown(compared_run({"bee": [9, 11, 12, 20, 30], "sync": [10, 11, 12, 13, 14]}))
    low, high = map(float, re.fullmatch(r"n\.s\. \((.*)–(.*)× as fast\)", table.filter(like="vs").iloc[0, 0]).groups())
    assert low < 1 < high
    assert low * high < 1  # its slowest seeds are much slower


@pytest.mark.parametrize(
    ("time_s", "is_exact", "status"),
    [(10.004, True, "SAME"), (10.007, True, "UNTESTED"), (10.01, True, "EXACT"), (12, False, "UNTESTED")],
)
def test_a_lead_needs_no_test_if_nothing_is_random_and_it_spans_a_probe(time_s, is_exact, status):
    diagnostics = {"ant": {"is_exact": True}, "sync": {"is_exact": is_exact}}
    pair = compared_run({"ant": [10], "sync": [time_s]}, diagnostics=diagnostics).all_arms.pair("ant", "sync")
    assert pair.status.name == status


def compared_by_bytes(metric="bytes_to_target", **megabytes):
    """Later arms are faster, so that the times favor the controls."""
    seeds = [0.9, 0.95, 1, 1.1, 1.3]
    times_s = {arm: [(50 - 5 * index) * seed for seed in seeds] for index, arm in enumerate(megabytes)}
    columns = {arm: {"bytes_to_target": [1e6 * median * seed for seed in seeds]} for arm, median in megabytes.items()}
    return compared_run(times_s, columns=columns, metric=metric)


@pytest.mark.parametrize(
    ("metric", "sync_mb", "baseline"),
    [
        ("bytes_to_target", 50, "sync"),
        ("bytes_to_target", 150, "sync_backup"),
        ("time_to_target_s", 50, "sync_best"),
        (None, 50, "sync_best"),
    ],
)
def test_controls_do_not_weaken_the_baseline_of_a_metric(metric, sync_mb, baseline):
    run = compared_by_bytes(metric, ant=30, sync=sync_mb, no_communication=0, sync_backup=130, sync_best=200)
    assert run.all_arms.headline_pairs[0].names == ("ant", baseline)


@pytest.mark.parametrize(("sync_s", "baseline"), [(15, "sync"), (20, "sync_best"), (25, "sync_best")])
def test_controls_do_not_weaken_the_baseline_of_a_race(sync_s, baseline):
    run = compared_run({"ant": [10], "sync": [sync_s], "no_communication": [12], "sync_best": [20]})
    assert run.all_arms.headline_pairs[0].names == ("ant", baseline)


@pytest.mark.parametrize("controls", [{}, {"no_communication": [40], "sync_best": [21]}])
def test_another_collective_is_suggested_only_if_no_control_has_tried_one(controls):
    shares = {"computing": 0.5, "waiting": 0.1, "sending": 0.4}
    run = compared_run({"ant": [10], "sync": [20], **controls}, diagnostics={"sync": {"time_shares": shares}})
    assert ("Another `collective` may be faster." in " ".join(screen_text(run).split())) == (not controls)


@pytest.mark.parametrize("sync_mb", [50, 80])
def test_a_difference_of_bytes_has_a_unit(sync_mb):
    _, table = shown(compared_by_bytes("bytes_to_target", ant=0, sync=sync_mb))
    cell = table.filter(like="vs").iloc[:, 0]["ant"]
    low, high = map(float, re.fullmatch(r"lower \((-[\d.]+) MB to (-[\d.]+) MB\)", cell).groups())
    assert -1.3 * sync_mb <= low < -sync_mb < high < 0


@pytest.mark.parametrize(("metric", "adjective"), [(None, "fast"), ("test_loss", "high")])
def test_equal_medians_have_no_side(metric, adjective):
    arms = {"ant": [9, 15, 12, 16, 11], "sync": [10, 11, 12, 13, 14]}
    _, table = shown(compared_run(arms, metric or TIME, metric=metric))
    cell = table.filter(like="vs").iloc[:, 0]["ant"]
    low, high = map(float, re.fullmatch(rf"n\.s\. \((.+)–(.+)× as {adjective}\)", cell).groups())
    assert low < 1 < high

    # "ant" has the higher geometric mean.
    assert (low * high > 1) == (adjective == "high")
