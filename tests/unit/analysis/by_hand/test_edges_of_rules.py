"""The second branch of each rule: a bound instead of a ratio, a rival that is left out, a schedule that still runs."""

import math

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from gossim.analysis.comparisons import caveats
from gossim.analysis.comparisons.significance import seeds_needed, seeds_range
from gossim.analysis.comparisons.standings import standings_table
from gossim.analysis.measures.diagnosis import late_warnings
from gossim.analysis.measures.durations import probes_from
from gossim.analysis.measures.records import ArmDiagnostics
from gossim.analysis.measures.sampled_distance import arms_with_short_period, depends_on_phase, out_of_step_s
from gossim.analysis.measures.slow_workers import slow_workers
from gossim.analysis.measures.solution import solution_of
from support.synthetic import TIME, compared_run, compared_variants
from support.written import AVERAGING, NAN, TRAINING, near, scenario_with, task, written_run

LOSS = "test_loss"
MEAN = "mean_consensus_distance"


@pytest.mark.parametrize(("end_s", "bound"), [(21, 1.05), (20, NAN)])
def test_a_miss_bounds_a_speedup_only_if_its_run_lasted_longer(end_s, bound):
    tasks = compared_run({"ant": [20], "sync": [NAN]}, columns={"sync": {"time_s": end_s}}).all_arms.tasks
    assert tasks.time_ratio("ant", "sync") == near((NAN, bound, NAN))


@pytest.mark.parametrize(("partition", "single"), [("iid", []), ({"name": "dirichlet", "alpha": 0.1}, ["one"])])
def test_a_single_worker_has_all_data_only_beside_a_cluster_whose_data_differ(partition, single):
    problem = {"model": "logistic", "data": {"name": "digits", "partition": partition}, "batch_size": 4}
    changes = {"one": {"algorithm": "sgd", "workers": 1}, "two": {"workers": 2}}
    block = compared_run({"two": [10], "one": [20]}, problem=problem, changes=changes).all_arms
    assert caveats.with_all_data(block) == single


def test_the_worst_rival_is_named_if_the_baseline_is_only_the_runner_up():
    def times_s(first_s):
        return [first_s + seed for seed in (0, 0.1, 0.3, 0.4, 0.9)]

    block = compared_run({"ant": times_s(10), "bee": times_s(20), "cat": times_s(50)}).all_arms
    worst = caveats.worst_rival(block, block.headline_pairs[0])
    assert (worst.loser, worst.loser_median) == ("cat", 50.3)


@pytest.mark.parametrize(("silent_s", "is_tie"), [([9, 14, 13, 11, 16], True), ([40, 44, 45, 50, 51], False)])
def test_a_winner_may_not_beat_an_arm_that_sends_nothing(silent_s, is_tie):
    arms = {"ant": [10, 11, 12, 13, 14], "mute": silent_s, "sync": [30, 34, 35, 40, 41]}
    block = compared_run(arms, columns={"mute": {"bytes_sent": 0}}).all_arms
    tie = caveats.tie_with_silence(block, block.pair("ant", "sync"))
    assert (tie and tie.names) == (("ant", "mute") if is_tie else None)


def test_the_standings_of_a_distance_refer_to_an_arm_whose_workers_differ():
    columns = {"sync": {"consensus_distance": 0, "test_loss": 1}, "ant": {"test_loss": 1}, "bee": {"test_loss": 1}}
    tasks = compared_run({"sync": [0], "ant": [3], "bee": [2]}, MEAN, columns, metric=MEAN).all_arms.tasks
    pd.testing.assert_frame_equal(standings_table(tasks), standings_table(tasks, "ant"))
    assert set(standings_table(tasks).index) == {"sync", "ant", "bee"}


def test_bytes_to_the_target_are_compared_by_the_ratio_of_their_medians():
    columns = {"ant": {"bytes_to_target": [100, 110, 130]}, "sync": {"bytes_to_target": [400, 420, 450]}}
    run = compared_run({"ant": [10, 11, 13], "sync": [20, 21, 25]}, TIME, columns, metric="bytes_to_target")
    pair = run.all_arms.pair("ant", "sync")
    assert (pair.winner, pair.winner_median, pair.loser_median) == ("ant", 110, 420)
    assert pair.ratio == near(420 / 110)


def test_the_headlines_arms_are_those_of_the_preferred_value():
    run = compared_variants({"ant": [10], "sync": [30]}, {"network.latency_s": [1, 2]})
    _, ant, _, sync = sorted(run.scenario.arms)
    assert run.headline_arms([sync]) == [ant, sync]


def test_the_range_of_the_seeds_needed_follows_the_interval_of_the_spread():
    low, high = (0.3 * math.sqrt(4 / stats.chi2.ppf(share, 4)) for share in (0.975, 0.025))
    assert seeds_range(0.3, 5, 1.5, 2) == (seeds_needed(low, 1.5, 2), seeds_needed(high, 1.5, 2))
    assert seeds_needed(low, 1.5, 2) < seeds_needed(high, 1.5, 2)
    assert seeds_needed(high) == seeds_needed(high, 1.5, 1) < seeds_needed(high, 1.5, 2)


@pytest.mark.parametrize(
    ("schedule", "until", "stands_for_a_run"),
    [
        ({"name": "cosine", "over_steps": 10}, {"steps": 30}, True),
        ({"name": "cosine", "over_steps": 11}, {"steps": 30}, False),
        ({"name": "cosine", "over_s": 50}, {"steps": 30}, True),
        ({"name": "cosine", "over_epochs": 1}, {"epochs": 3}, True),
        ({"name": "cosine", "over_epochs": 2}, {"epochs": 3}, False),
        ({"name": "cosine", "over_epochs": 1}, {"steps": 30}, False),
    ],
)
def test_an_earlier_probe_stands_for_a_shorter_run_unless_a_schedule_still_runs(schedule, until, stands_for_a_run):
    sections = TRAINING | {"optimizer": {"learning_rate": 0.1, "schedule": schedule}, "until": until}
    run = written_run(sections, task(gradient_steps=[0, 30, 60, 90], test_loss=[2, 0.9, 0.5, 0.4]))
    finals = run.probes.tail(1).set_index("seed")
    probes = probes_from(run, "ant", finals, LOSS, 1)
    assert (probes is not None and probes[LOSS].tolist()) == (stands_for_a_run and [0.9])


@pytest.mark.parametrize(
    ("distances", "grows"),
    [
        ([21, 22, 1, 1, 34], True),
        ([19, 22, 1, 1, 34], False),
        ([21, 22, 1, 1, 32], False),
    ],
)
def test_a_distance_that_dips_before_the_end_grows_if_its_third_quarter_was_high(distances, grows):
    times_s = [0, 1, 2, 3, 4, 5, 6, 7, 7.5, 8]
    run = written_run(TRAINING, task(time_s=times_s, consensus_distance=[1] * 5 + distances))
    assert run.diagnosis()["kind"].tolist() == (["growing_distance"] if grows else [])


def test_a_caution_of_several_seeds_stands_once():
    tasks = [task(seed=seed, entry={"cautions": ["it is late"]}) for seed in (0, 1)]
    assert late_warnings(written_run(TRAINING, *tasks)) == ["arm 'ant': it is late"]


@pytest.mark.parametrize(("sent", "arms"), [([0, 1, 2, 3, 4, 5, 5], ["ant"]), ([0, 1, 1, 2, 2, 3, 3], [])])
def test_a_period_shows_in_the_averages_that_some_probes_hit(sent, arms):
    probes = {"consensus_distance": [0, 1, 0, 2, 0, 3, 1], MEAN: [NAN, 1, 1, 2, 2, 3, 3], "messages_sent": sent}
    run = written_run(TRAINING | {"arms": {"ant": "allreduce"}}, task(gradient_steps=list(range(7)), **probes))
    assert arms_with_short_period(run) == arms


def test_only_the_workers_own_models_depend_on_the_phase_of_a_probe():
    scenario = scenario_with(TRAINING | {"probe": {"every_s": 2}})
    columns = ["own_test_loss", "worst_test_loss", "consensus_max", "consensus_variance", "test_loss", MEAN]
    assert [depends_on_phase(scenario, column) for column in columns] == [True] * 4 + [False] * 2
    assert out_of_step_s(scenario, ["ant"]) == 1.23607


def test_a_smaller_batch_does_not_hide_a_slow_worker():
    problem = TRAINING["problem"] | {"batch_size": [8, 8, 2]}
    compute = {"time_s": {"per_sample_s": 0.01}, "stragglers": [{"workers": [2], "factor": 4}]}
    arm = scenario_with(TRAINING | {"problem": problem, "compute": compute}).arms["ant"]
    assert slow_workers(arm, 0, [100, 100, 100], [8, 8, 8], 8) == [2]


def test_a_worker_that_is_slow_only_at_the_start_of_a_long_run_is_not_slow():
    def slow(until_s):
        rule = {"name": "temporary", "workers": [1], "factor": 5, "from_s": 0, "until_s": until_s}
        arm = scenario_with(TRAINING | {"compute": {"time_s": 0.1, "stragglers": [rule]}}).arms["ant"]
        return slow_workers(arm, 0, [1000, 500, 1000], [100, 100, 100], 100)

    # Of 200 sampled steps, six must be slow to raise the mean by over a tenth.
    assert (slow(3), slow(2)) == ([1], [])


def test_the_solution_has_the_largest_norm_and_the_rms_distance_of_the_starts():
    model = {"name": "quadratic", "dim": 2, "optimum": [[3, 4], [0, 1], [6, 8]]}
    arm = scenario_with(TRAINING | {"problem": {"model": model}}).arms["ant"]
    assert solution_of(arm, 0) == near({"magnitude": 10, "distance": math.sqrt(np.mean([25, 1, 100]))})
    assert solution_of(scenario_with(AVERAGING).arms["ant"], 0) == {"magnitude": 6, "true_mean": 3}


def test_a_stored_arm_without_a_record_is_not_taken_for_exact_or_disqualified():
    flags = ("disqualified", "is_exact", "stopped_at_target", "steps_with_means", "counts_samples")
    assert not any(getattr(ArmDiagnostics(), flag) for flag in flags)
