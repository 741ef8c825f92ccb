"""What undermines a verdict: each caveat appears just beyond its threshold, with the numbers of its rows."""

import math

import pytest

from gossim.analysis.comparisons import caveats
from gossim.analysis.comparisons.equal_work import score_at_equal_time
from gossim.analysis.comparisons.speedups import notable_speedup, speedup_of, speedups
from gossim.analysis.measures.disturbances import arms_by_disturbance, failure_times_s
from gossim.analysis.measures.records import Averaging, Floor, MixingWeights, Problem, Symptom
from gossim.analysis.measures.run import measure_run
from gossim.analysis.measures.shares import stored_shares
from gossim.analysis.measures.time_use import computing_times
from gossim.scenario.disturbances import Disturbance, disturbances_of
from support.synthetic import TIME, compared_run, compared_sweep
from support.written import AVERAGING, NAN, TRAINING, near, scenario_with, task, written_run

LOSS = "test_loss"
MEAN = "mean_consensus_distance"
TIMES = {"ant": [10, 12, 50], "sync": [40, 30, 36]}


def by_arm(**fields):
    """Turn values by field and arm into diagnostics by arm and field."""
    arms = {arm for values in fields.values() for arm in values}
    return {arm: {field: values[arm] for field, values in fields.items() if arm in values} for arm in arms}


@pytest.mark.parametrize(("steps_per_s", "peaks"), [(2000, [(7, 1 / 500)]), (1600, [])])
def test_a_peak_is_unresolved_if_its_interval_has_more_steps_than_samples(steps_per_s, peaks):
    run = compared_run(
        {"ant": [1]}, MEAN, {"ant": {"steps_per_s": steps_per_s}}, by_arm(distance_peak_s={"ant": 7}), MEAN
    )
    assert [peak[1:] for peak in caveats.unresolved_peaks(run.rows)] == peaks


def test_the_arm_that_lost_most_weight_leads_its_diagnosis():
    totals = {"ant": 0.9, "bee": 0.1, "cat": 0.5}
    lost = {arm: {"lost_weight": Problem(arm, (0,), Symptom("lost_weight", "lost"))} for arm in totals}
    weights = {arm: MixingWeights(total, True, 0, 0) for arm, total in totals.items()}
    run = compared_run({arm: [10] for arm in totals}, diagnostics=by_arm(findings=lost, weights=weights))
    assert [row.name for row in caveats.rows_by_finding(run.rows)["lost_weight"]] == ["bee", "cat", "ant"]


@pytest.mark.parametrize(("own", "is_probed", "worse"), [(0.63, True, "sync"), (0.62, True, None), (0.63, False, None)])
def test_the_losers_own_models_matter_if_the_user_has_asked_for_them(own, is_probed, worse):
    diagnostics = by_arm(own_scores={"ant": {LOSS: 0.1}, "sync": {LOSS: own}})
    probe = {"every_s": 0.01, "own_models": is_probed}
    block = compared_run({"ant": [0.1], "sync": [0.5]}, LOSS, None, diagnostics, probe=probe).all_arms
    assert caveats.with_worse_own_models(block, block.pair("ant", "sync")) == worse


def test_the_confirming_probes_span_their_intervals():
    block = compared_run(TIMES, target={LOSS: 0.001, "hold_probes": 4}).all_arms
    assert caveats.hold_spans_s(block, block.scenario.target) == near([0.03, 0.03])


@pytest.mark.parametrize(("every_s", "intervals_s"), [(2, (0.01, 2)), (1.7, None)])
def test_the_losers_coarser_probes_matter_beyond_a_twentieth_of_its_time(every_s, intervals_s):
    block = compared_run(TIMES, changes={"sync": {"probe": {"every_s": every_s}}}).all_arms
    assert caveats.unequal_intervals_s(block, block.pair("ant", "sync")) == intervals_s


def test_the_most_uneven_holder_of_each_arm_is_listed_heaviest_first():
    holders = {"ant": (1, 0.02), "bee": (2, 0.6), "sync": None}
    weights = {arm: MixingWeights(1, False, 0, 0, holder) for arm, holder in holders.items()}
    rows = compared_run({arm: [10] for arm in holders}, diagnostics=by_arm(weights=weights)).rows
    assert [(row.name, holder) for row, holder in caveats.weight_holders(rows).items()] == [
        ("bee", (2, 0.6)),
        ("ant", (1, 0.02)),
    ]


def averaging(bias, is_wrong=False, is_settled=True):
    return Averaging(1e-4, bias, 3, True, is_settled, is_wrong, is_settled)


@pytest.mark.parametrize(
    ("bias", "is_wrong", "found"), [(0.032, False, 0.032), (0.031, False, None), (0.02, True, 0.02)]
)
def test_a_target_on_agreement_may_be_met_far_from_the_true_mean(bias, is_wrong, found):
    diagnostics = by_arm(
        averaging={"ant": averaging(bias, is_wrong)}, floors={"ant": {"mean_error": Floor(1e-9, 0, 0)}}
    )
    columns = {"ant": {"mean_error": bias**2}}
    sections = {"problem": "average", "optimizer": None, "target": {"consensus_distance": 0.01}}
    (row,) = compared_run({"ant": [10]}, TIME, columns, diagnostics, **sections).rows
    assert caveats.wrong_value(row) == found


@pytest.mark.parametrize(
    ("loss", "stalls", "is_limited"), [(2e-5, True, True), (9e-6, True, False), (2e-5, False, False)]
)
def test_rounding_limits_a_time_if_the_error_stalls_near_the_goal(loss, stalls, is_limited):
    diagnostics = by_arm(floors={"ant": {LOSS: Floor(1e-4, stalls, stalls)}})
    (row,) = compared_run({"ant": [10]}, TIME, {"ant": {LOSS: loss}}, diagnostics).rows
    assert caveats.is_limited_by_float32(row) == is_limited


def test_a_pair_says_why_it_has_no_winner():
    def status(arms, measure=TIME, columns=None, metric=None, **fields):
        run = compared_run(arms, measure, columns, by_arm(**fields), metric)
        return run.all_arms.pair("ant", "sync").status.name

    at_floor = {"sync": {LOSS: Floor(1e-6, True, True)}}
    unsettled = {
        "floors": {"ant": {"bias": Floor(1e-6, False, False)}},
        "averaging": {"ant": averaging(1, False, False)},
    }
    assert status(TIMES, disqualified={"sync": True}) == "DISQUALIFIED"
    assert status(TIMES, columns={"sync": {"status": "failed"}}) == "FAILED"
    assert status({"ant": [1e-9], "sync": [1e-8]}, LOSS, floors=at_floor) == "CONVERGED"
    assert status({"ant": [1e-3], "sync": [1e-8]}, LOSS, floors=at_floor) == "UNTESTED"
    assert status({"ant": [1], "sync": [2]}, "bias", metric="bias", **unsettled) == "UNSETTLED"
    assert status({"ant": [50], "sync": [NAN]}, columns={"sync": {"time_s": 40}}) == "TOO_SHORT"


def test_a_bound_on_a_speedup_has_the_throughput_of_the_whole_runs():
    arms = {"ant": [10, 20, 50], "sync": [NAN] * 3, "bee": [40, 60, 80]}
    tasks = compared_run(arms, columns={"sync": {"gradient_steps": [1000, 4000, 9000]}}).all_arms.tasks
    bound = speedup_of(tasks, "ant", "sync")
    assert bound[:5] == near((NAN, 50, NAN, (400 / 20) / (4000 / 1000), NAN))
    assert bound.exceeds_throughput
    assert speedup_of(tasks, "sync", "ant").exceeds_throughput
    assert speedups(tasks, "ant")["speedup"].to_dict() == near({"bee": 3, "sync": NAN})


@pytest.mark.parametrize(("steps", "is_notable"), [(490, False), (510, True), (310, True)])
def test_the_factors_of_a_tie_are_given_if_the_throughputs_differ_by_a_quarter(steps, is_notable):
    block = compared_run({"ant": [9, 20, 30], "sync": [20, 30, 9]}, columns={"ant": {"gradient_steps": steps}}).all_arms
    assert bool(notable_speedup(block.tasks, block.pair("ant", "sync"), "ant")) == is_notable


def test_the_winner_of_longer_runs_has_its_median_at_the_end_of_the_shorter_ones():
    def probes_from(finals, measure, time_s):
        return finals.assign(**{measure: [7, 3, 4], "time_s": [time_s, time_s + 1, time_s + 9]})

    diagnostics = by_arm(probes_from={"ant": probes_from})
    arms = {"ant": [1, 1, 1], "sync": [2, 2, 2]}
    block = compared_run(arms, LOSS, {"sync": {"time_s": 500}}, diagnostics, until={"steps": 100}).all_arms
    assert score_at_equal_time(block.tasks, block.pair("ant", "sync")) == (4, 501)


def test_a_setting_has_its_best_value_and_a_runner_up():
    points = {0.1: {"ant": [5, 6, 9]}, 0.2: {"ant": [1, 2, 30]}, 0.4: {"ant": [3, 4, 4]}, 0.8: {"ant": [NAN] * 3}}
    (trend,) = compared_sweep(points, LOSS, key="optimizer.learning_rate").trends
    assert trend.can_compete
    assert [trend.values[name] for name in trend.usable] == [0.1, 0.2, 0.4]
    assert [trend.values.get(trend.baseline_of(name)) for name in trend.arms] == [None, 0.1, 0.2, 0.4]
    assert (trend.best_setting().winner_median, trend.best_setting().loser_median) == (2, 4)

    (categories,) = compared_sweep({"ring": {"ant": [5]}, "star": {"ant": [2]}}, LOSS, key="topology").trends
    assert [categories.values[categories.baseline_of(name)] for name in categories.arms] == ["star", "star"]
    assert categories.best_setting() is None


@pytest.mark.parametrize(
    ("key", "values", "seeds"), [("workers", (2, 3, 4, 5), 4), ("topology", ("ring", "star", "chain", "complete"), 5)]
)
def test_numbers_are_corrected_for_three_neighbours_and_categories_for_six_pairs(key, values, seeds):
    points = {value: {"ant": [index + 1]} for index, value in enumerate(values)}
    (trend,) = compared_sweep(points, LOSS, key=key).trends
    assert {pair.seeds_needed for pair in trend.listed_pairs()} == {seeds}


def test_an_arm_without_a_measure_is_not_compared_by_it():
    run = compared_run({"ant": [1], "sync": [2]}, LOSS, {"sync": {LOSS: NAN}}, metric=LOSS)
    assert run.all_arms.tasks.lacking(LOSS, "ant", "sync") == ["sync"]
    assert run.all_arms.pair("ant", "sync") is None


def test_slowdowns_that_differ_only_in_their_factor_count_as_one():
    def slowed(factor):
        rule = {"name": "temporary", "workers": [1], "factor": factor, "from_s": 2, "until_s": 4}
        return {"algorithm": "gosgd_push", "compute": {"time_s": 0.1, "stragglers": [rule]}}

    split = {"from_s": 1, "until_s": 3, "groups": [[0], [1, 2]]}
    arms = {"ant": slowed(3), "bee": slowed(5), "cat": slowed(0.25) | {"network": {"partitions": [split]}}}
    parsed = scenario_with(TRAINING | {"arms": arms}).arms
    assert arms_by_disturbance({name: disturbances_of(arm) for name, arm in parsed.items()}) == {
        Disturbance(1, 3, "partition", 2): ["cat"],
        Disturbance(2, 4, "slowdown", 1, (1,), "faster", 4): ["cat"],
        Disturbance(2, 4, "slowdown", 1, (1,), "slower", 1): ["ant", "bee"],
    }

    crashes = [{"name": "crash", "workers": [worker], "at_s": at_s} for worker, at_s in enumerate((100, 99))]
    (crash,) = disturbances_of(scenario_with(AVERAGING | {"faults": crashes}).arms["ant"])
    assert (crash.is_permanent_crash, crash.times_s, crash.end_s) == (True, [99], math.inf)


def test_a_failed_task_ends_with_its_timeline():
    timeline = {"timeline": {"activity": "computing", "start_s": [0, 1], "end_s": [2.5, 1.5]}}
    run = written_run(TRAINING, task(entry={"status": "failed"}, tables=timeline), task("bee", tables=timeline))
    assert failure_times_s(run) == {"ant": 2.5}


def test_neglected_workers_are_a_finding_of_the_seed_that_measured_them():
    shares = {"share": [0.02, 0.49, 0.49], "fair": [0.2, 0.4, 0.4], "slow": [0], "neglected": [0]}
    run = written_run(TRAINING, task(), task(seed=1, entry={"shares": shares}))
    assert stored_shares(run)["ant"][0] == 1
    assert run.diagnosis()[["seeds", "label"]].to_numpy().tolist() == [[(1,), "slow worker has a share of 2.0%"]]


@pytest.mark.parametrize(("last", "kinds"), [(0.5, ["stays_apart"]), (0.49, [])])
def test_workers_stay_apart_if_later_steps_leave_their_distance_unchanged(last, kinds):
    probes = {"consensus_distance": [0, 0, 0.7, 0.5, 0.5, last], "gradient_steps": [0, 1, 2, 3, 4, 5]}
    run = written_run(TRAINING, task(entry={"observed": {"recovered_alone_s": 2}}, **probes))
    assert run.diagnosis()["kind"].tolist() == kinds


def test_with_few_steps_the_timeline_gives_the_factor_of_a_slow_worker():
    # Both workers are in the middle of a step at the probe, so their busy times give 5.3 instead of 5.
    starts_s = [*(0.3 * step for step in range(11)), *(0.6 * step for step in range(6))]
    workers = [0] * 11 + [1] * 6
    ends_s = [start_s + (0.1, 0.5)[worker] for start_s, worker in zip(starts_s, workers, strict=True)]
    timeline = {"worker": workers, "activity": "computing", "start_s": starts_s, "end_s": ends_s}
    totals = {"steps": [[0, 0], [10, 5]], "busy_s": [[0, 0], [1.05, 2.8]]}

    compute = {"time_s": 0.1, "stragglers": [{"workers": [1], "factor": 5}]}
    run = written_run(
        TRAINING | {"workers": 2, "compute": compute},
        task(time_s=[0, 3.05], workers=totals, tables={"timeline": timeline}),
    )
    _, times = computing_times(run, measure_run(run).tasks)
    assert (times["ant"].slow_factors, times["ant"].noise) == (near({1: 5}), 0)
