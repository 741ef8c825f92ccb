"""The mean distance, far workers, and where the mixing weight was."""

import math

import numpy as np
import pandas as pd
import pytest

from gossim.analysis.measures import sampled_distance as sampled
from gossim.analysis.measures.distinct_workers import beyond_chance
from gossim.analysis.measures.far_workers import far_workers
from gossim.analysis.measures.mixing_weights import alpha_columns, weight_in_flight, weight_totals
from gossim.analysis.measures.optional_measures import optional_measures
from gossim.analysis.measures.shares import Shares
from gossim.analysis.measures.summary import per_seed
from gossim.analysis.measures.weight_holders import misread_weight, mixing_weights
from support.written import NAN, TRAINING, near, task, written_run

DIVERGED = {"status": "diverged"}


def with_samples(samples, probed=1.0, seed=0, **more):
    return task(seed=seed, mean_consensus_distance=[NAN, *samples], consensus_distance=probed, **more)


def test_each_interval_counts_with_its_length():
    run = written_run(
        TRAINING,
        with_samples([6, 3, 1], time_s=[0, 1, 3, 8]),
        with_samples([2, NAN, 5], seed=1, time_s=[0, 1, 3, 5]),
        with_samples([], 0.7, seed=2, entry=DIVERGED),
    )
    assert sampled.mean_distances(run).tolist() == near([(6 + 6 + 5) / 8, (2 + 10) / 3, 0.7])
    assert per_seed(run)["mean_consensus_distance"].tolist() == near([17 / 8, 4, 0.7])


@pytest.mark.parametrize(
    ("samples", "dense_s", "peaks"),
    [
        ([1, 6.1, 2, 3], [], {"ant": 2}),
        ([1, 6, 2, 3], [], {}),
        ([1, 9, 2, 3], [[0, 2]], {}),
        ([1, 9, 2, 3], [[0, 1], [2, 4]], {"ant": 2}),
        ([1, 9], [], {}),
        ([1, 9, 2], [], {"ant": 2}),
    ],
)
def test_a_peak_is_unresolved_if_one_sparse_interval_has_most_of_the_area(samples, dense_s, peaks):
    run = written_run(TRAINING, with_samples(samples, entry={"dense_samples_s": dense_s}))
    assert sampled.distance_peaks_s(run) == peaks


def test_the_curve_of_an_arm_has_the_medians_of_its_completed_seeds():
    run = written_run(
        TRAINING,
        with_samples([1, 2], [0, 1, 7], 0, time_s=[0, 2, 3], gradient_steps=[0, 6, 30]),
        with_samples([2, 5], [0, 9, 2], 1, time_s=[0, 2, 4], gradient_steps=[0, 9, 12]),
        with_samples([9, 1, 1], [0, 2, 8, 3], 2, time_s=[0, 2, 4, 9], gradient_steps=[0, 30, 31, 33]),
        with_samples([99], [0, 99], 3, entry=DIVERGED),
        task("bee", mean_consensus_distance=[NAN, 0], consensus_distance=0),
    )
    ((arm, curve),) = sampled.distance_curves(run).items()
    assert arm == "ant"
    assert np.array(curve) == near(np.array([[0, 3, 10], [0, 2, 4], [0, 2, 3], [0, 4, 14]]))


@pytest.mark.parametrize(
    ("probed", "samples", "is_in_step"),
    [
        ([0, 0, 0, 0, 0], [1, 2, 1, 3], True),
        ([0, 0, 0, 0], [1, 2, 1], True),
        ([0, 0, 0], [1, 2], False),
        ([0, 0, 0, 0, 0], [0, 0, 0, 0], False),
        ([1.2, 1.21, 1.2, 1.19, 1.2], [1, 1, 1, 1], True),
        ([0.8, 0.81, 0.8, 0.79, 0.8], [1, 1, 1, 1], True),
        ([1.09, 1.09, 1.09, 1.09, 1.09], [1, 1, 1, 1], False),
        ([1.2, 1.2, 1.2, 1.2, 1.2], [0.3, 1.7, 0.4, 1.6], False),  # within the noise
        ([16, 8, 4, 2, 1], [10, 5, 2.5, 1.25], False),  # between the ends
    ],
)
def test_probes_are_in_step_if_they_differ_systematically_from_the_samples(probed, samples, is_in_step):
    assert bool(sampled.arms_in_step(written_run(TRAINING, with_samples(samples, probed)))) == is_in_step


@pytest.mark.parametrize(("period", "shown"), [(19, [1, 3, 4, 6, 22 / 3, 7.5]), (20, [1, 1, 1, 1, 1, 1])])
def test_a_period_of_under_two_intervals_is_drawn_from_the_samples_of_four(period, shown):
    sections = TRAINING | {"arms": {"ant": {"algorithm": {"name": "local_sgd", "period": period}}}}
    run = written_run(sections, with_samples([0, 2, 7, 7, 8], gradient_steps=[0, 30, 60, 90, 120, 150]))
    run.probes.loc[1:, "consensus_distance"] = [1, 2, 7, 7, 8] if period == 20 else 1
    expected = [1, 1, 2, 7, 7, 8] if period == 20 else shown
    assert sampled.with_sampled_distances(run, run.probes)[0]["consensus_distance"].tolist() == near(expected)


def spread(seed, distances, time_s=(0, 1, 4), **more):
    means = [float(np.nanmean(probe)) for probe in distances]
    return task(seed=seed, time_s=list(time_s), consensus_distance=means, workers={"distance": distances}, **more)


def test_a_worker_is_far_out_by_its_area_against_the_mean_of_the_others():
    def far(*last):
        seeds = [spread(seed, [[9, 1, 1], [1, 3, 2], [1, 1, own]]) for seed, own in enumerate(last)]
        return far_workers(written_run(TRAINING, *seeds)).get("ant")

    # The others have the area 2 + 3, and worker 2 has 2 + 3 × its last distance.
    assert far(2, 6, 16) == (2, near(20 / 5))
    assert far(1.8, 6, 16) is None


def test_a_worker_is_compared_only_while_it_is_up():
    seeds = [spread(seed, [[0, 0, 0], [1, 3, 8], [50, 70, NAN]]) for seed in range(3)]
    seeds.append(spread(3, [[0, 0, 0], [1, 1, 1], [1, 1, 1]], entry=DIVERGED))
    assert far_workers(written_run(TRAINING, *seeds))["ant"] == (2, near(4))


def test_with_few_seeds_a_worker_stands_out_only_if_its_conditions_differ():
    def standing_out(seeds, down_s=(0, 0, 0), **sections):
        tables = {"activities": {"worker": [0, 1, 2], "down_s": list(down_s)}}
        run = written_run(TRAINING | sections, task(tables=tables, workers={"steps": [[9] * 3], "busy_s": [[1] * 3]}))
        return beyond_chance(run, "ant", [{0: 1, 1: 2, 2: 5}, {1: 3, 2: 7}, {0: 4, 1: 9, 2: 6}][:seeds])

    assert standing_out(3) == {1: 3, 2: 6}
    assert standing_out(2) == {}
    assert standing_out(2, down_s=(0, 0, 0.5)) == {2: 6}
    assert standing_out(2, topology="chain") == {1: 2.5}


def weighted(seed, sums, lost, in_flight=0.0, arm="ant", heavy=None, light=None, recorded=None, **entry):
    if recorded is not None:
        means = {"largest": 0.5 + recorded, "smallest": 0.1, "in_flight": recorded}
        entry["mean_weights"] = means | {"heavy": heavy or {}, "light": light or {}}
    return task(arm, seed, time_s=[0, 1, 4], alpha_sum=sums, alpha_lost=lost, alpha_in_flight=in_flight, entry=entry)


def test_the_invariant_counts_the_lost_weight_at_every_probe():
    run = written_run(
        TRAINING,
        weighted(0, [1, 0.75, 0.5], [0, 0.25, 0.5]),
        weighted(1, [1, 0.7, 1], 0),
        weighted(2, [1, NAN, 1], 0),
        task("bee", train_loss=[2, 1]),
    )
    totals = weight_totals(run)
    assert totals["error"].tolist() == near([0, 0.3, math.inf])
    assert totals["is_conserved"].tolist() == [True, False, False]
    assert totals.loc[("ant", 0), ["alpha_sum", "alpha_lost"]].tolist() == [0.5, 0.5]


def test_the_weights_of_an_arm_are_medians():
    run = written_run(
        TRAINING,
        weighted(0, 1, 0, recorded=0.1, heavy={"1": 0.5, "2": 0.45}, light={"0": 0.01}),
        weighted(1, [1, 1, 0.75], [0, 0, 0.25], recorded=0.4, heavy={"1": 0.9, "2": 0.4}, light={"0": 0.02}),
        weighted(2, [1, 1, 0.125], [0, 0, 0.875], recorded=0.15, heavy={"1": 0.6, "2": 0.41}, light={"0": 0.07}),
        weighted(0, 1, 0, arm="bee", recorded=0, heavy={"2": 0.7}, light={"0": 0.03, "1": 0.02}),
        weighted(1, 1, 0, arm="bee", recorded=0, light={"0": 0.04, "1": 0.01}),
        weighted(2, 1, 0, arm="bee", recorded=0, heavy={"2": 0.7}, light={"0": 0.09, "1": 0.06}),
    )
    weights = mixing_weights(run)
    assert weights["ant"] == (0.75, True, 0, 0.15, (1, 0.6))
    assert weights["bee"] == (1, False, 0, 0, (1, 0.02))
    assert [weights[arm].stayed_one for arm in weights] == [False, True]

    columns = alpha_columns(run, pd.DataFrame({"arm": ["ant", "cat"], "seed": [1, 0]}))
    assert columns == {
        "largest_alpha": near([0.9, NAN]),
        "smallest_alpha": near([0.1, NAN]),
        "mean_alpha_in_flight": near([0.4, NAN]),
    }


def test_an_arm_has_no_mean_weights_if_one_seed_breaks_the_invariant_or_lacks_them():
    run = written_run(
        TRAINING,
        weighted(0, 1, 0, recorded=0.1),
        weighted(1, [1, 1.5, 1], 0, recorded=0.2),
        weighted(0, 1, 0, arm="bee", recorded=0.3),
        weighted(1, 1, 0, arm="bee"),
        weighted(0, 1, 0, arm="cat", recorded=0.4),
    )
    tasks = pd.DataFrame({"arm": ["ant", "bee", "cat"], "seed": 0})
    assert alpha_columns(run, tasks)["mean_alpha_in_flight"] == near([NAN, NAN, 0.4])


def test_without_a_record_the_probes_give_the_share_in_flight():
    flights = ([0, 0.2, 0.1], [0, 0.1, 0.05], [0, 0.5, 0.4])
    run = written_run(TRAINING, *(weighted(seed, [1, 1, 0.5], [0, 0, 0.5], each) for seed, each in enumerate(flights)))
    assert mixing_weights(run)["ant"].in_flight == near((0.2 + 3 * 0.2) / 4)
    assert weight_in_flight(run)["ant"] == near((0.5 + 0.25 + 1.7) / 4 / 3)


@pytest.mark.parametrize(("mean", "is_misread"), [(0.61, True), (0.59, False), (0.26, True)])
def test_probes_misread_a_weight_that_is_half_as_large_again(mean, is_misread):
    record = {"largest": mean, "smallest": 0.1, "in_flight": 0, "heavy": {"1": mean}, "light": {}}
    alphas = [[0.3, 0.3, 0.3], [0.1, 0.19, 0.1], [0.1, 0.2, 0.1], [0.1, 0.21, 0.1]]
    probes = {"alpha_sum": 0.5, "alpha_lost": 0.5, "workers": {"alpha": alphas}}
    run = written_run(TRAINING, task(entry={"mean_weights": record}, **probes))
    assert misread_weight(run, "ant", run.probes["time_s"]) == ((1, near(0.4), mean) if is_misread else None)


def test_optional_measures_come_from_completed_tasks_and_ignore_rounding():
    run = written_run(
        TRAINING,
        weighted(0, 1 + 1e-12, 0, staleness_steps=2.5),
        weighted(1, [1, 1, 0.12345678], 0, gradient_staleness=0, staleness_steps=None),
        weighted(2, 1, 0, staleness_steps=9, status="diverged"),
    )
    assert optional_measures(run)["ant"] == {
        "staleness_steps": {0: 2.5},
        "gradient_staleness": {1: 0},
        "alpha_sum": {0: 1, 1: 0.12345678},
    }


def test_a_slow_worker_is_neglected_below_half_of_its_fair_share():
    stored = {"share": [0.04, 0.09, 0.15, 0.72], "fair": [0.1, 0.2, 0.3, 0.4], "slow": [1, 2]}
    shares = Shares.of_entry({"shares": stored})
    assert shares.neglected == [1]
    assert shares.total(shares.slow) == near((0.24, 0.5))
    assert shares.examined([0, 1, 2], np.array([1, 0.8, 1.1, 1])).neglected == [0, 2]
    assert shares.table("ant", 0)["slow"].tolist() == [False, True, True, False]
