"""The summary of a run, its time to the target, its work, and where its time went."""

import math

import numpy as np
import pandas as pd
import pytest

from gossim.analysis.measures import durations
from gossim.analysis.measures.cells import View, spent_by_arm
from gossim.analysis.measures.censored import median
from gossim.analysis.measures.common_seeds import in_common_seeds
from gossim.analysis.measures.disturbances import disturbance_table, median_effects
from gossim.analysis.measures.fidelity import deviations
from gossim.analysis.measures.logged import last_logged, logged_curves
from gossim.analysis.measures.records import ArmDiagnostics, Work
from gossim.analysis.measures.run import measure_run
from gossim.analysis.measures.samples import work_by_arm
from gossim.analysis.measures.scored_model import active_workers, own_scores
from gossim.analysis.measures.slow_workers import slow_workers
from gossim.analysis.measures.summary import per_seed, staleness, summarise
from gossim.analysis.measures.target import TargetDetector, missed_until_s, resolution_s
from gossim.analysis.measures.throughput import useful_steps, with_work_rate
from gossim.analysis.measures.time_use import computing_times, time_shares
from gossim.analysis.measures.trivial_predictor import trivial_scores
from gossim.problems.data import Dataset
from gossim.scenario.disturbances import Disturbance, disturbances_of
from gossim.timing.settings.probe_grid import ProbeGrid
from support.written import NAN, TRAINING, near, scenario_with, task, written_run

WITH_TARGET = TRAINING | {"target": {"test_loss": 0.5, "hold_probes": 2}}
DIVERGED = {"status": "diverged"}


def trained(seed, losses, charge_s=0.0, start_s=None, arm="ant", entry=None, **probes):
    """Return a task with 30 steps and 100 bytes per second."""
    count = len(losses)
    charge = {"start_s": start_s, "time_s": charge_s, "bytes_sent": 40, "cost": 0, "energy_kwh": 0}
    totals = {"gradient_steps": [30 * n for n in range(count)], "bytes_sent": [100 * n for n in range(count)]}
    entry = {"final_average": charge} | (entry or {})
    return task(arm, seed, test_loss=losses, train_loss=losses, consensus_distance=1, entry=entry, **totals | probes)


SEEDS = [
    trained(0, [2, 0.5, 0.4, 0.3, 0.2], 0.25, 1),
    trained(1, [2, 0.4, 0.6, 0.45, 0.3], 0.5, 3),
    trained(2, [2, 1, 1, 1, 1, 1, 1, 1, 0.4, 0.4], 2, 8),
]


@pytest.mark.parametrize(
    ("values", "expected"), [([1, 9, 2], 2), ([1, NAN, 4], 4), ([1, NAN], math.inf), ([], math.inf)]
)
def test_a_missing_value_counts_as_infinite_in_a_median(values, expected):
    assert median(values) == expected


def test_a_task_has_its_last_values_and_what_it_spent_until_the_streak_that_held():
    rows = per_seed(written_run(WITH_TARGET, *SEEDS))
    assert rows["test_loss"].tolist() == [0.2, 0.3, 0.4]
    assert rows["steps_per_s"].tolist() == [30, 30, 30]
    assert rows["time_to_target_s"].tolist() == [1, 3, 8]
    assert rows["time_to_model_s"].tolist() == [1.25, 3.5, 10]
    assert rows["bytes_to_model"].tolist() == [140, 340, 840]


def test_the_summary_has_means_and_standard_errors():
    row = summarise(written_run(WITH_TARGET, *SEEDS)).loc["ant"]
    assert row[["seeds", "finished", "diverged", "reached"]].tolist() == [3, 3, 0, 3]
    assert (row["time_to_target_s"], row["time_to_target_s_se"]) == near((4, math.sqrt(13 / 3)))
    assert row["median_time_to_model_s"] == 3.5


@pytest.mark.parametrize(
    ("status", "finished", "loss", "median_s"),
    [("complete", 4, 0.45, 6.75), ("diverged", 3, 0.3, 6.75), ("interrupted", 3, 0.3, 3.5)],
)
def test_a_seed_without_the_target_removes_the_mean_time_and_raises_the_median(status, finished, loss, median_s):
    fourth = trained(3, [2, 1, 0.9], entry={"status": status})
    row = summarise(written_run(WITH_TARGET, *SEEDS, fourth)).loc["ant"]
    assert row[["finished", "diverged", "reached"]].tolist() == [finished, status == "diverged", 3]
    assert row[["test_loss", "time_to_target_s", "median_time_to_model_s"]].tolist() == near([loss, NAN, median_s])


def test_a_streak_continues_across_pieces_of_the_table():
    target = scenario_with(TRAINING | {"target": {"test_accuracy": 0.9, "hold_probes": 3}}).target
    probes = pd.DataFrame({"time_s": range(8), "test_accuracy": [0.1, 0.9, 0.95, 0.8, 0.9, 0.91, 0.92, 0.2]})
    for cut in range(9):
        assert TargetDetector(target, True, [probes[:cut], probes[cut:]]).spent("time_s") == 4
    assert math.isnan(TargetDetector(target, True, [probes[:6]]).spent("time_s"))

    grid = ProbeGrid(2, None)
    assert (missed_until_s(11, target, grid), missed_until_s(3, target, grid)) == (7, 0)
    thinning = ProbeGrid(1, 4)
    assert resolution_s(thinning, [1, NAN, 40]) == thinning.interval_s(40) > resolution_s(thinning, [NAN]) == 1


def test_the_budget_of_a_comparison_has_its_resolution_and_its_first_miss():
    run = written_run(WITH_TARGET, *SEEDS, trained(3, [2, 1, 0.9, 0.8]), trained(4, [2], entry=DIVERGED))
    assert spent_by_arm(run, View(x="steps"))["ant"] == (near([30, 90, 240, NAN, NAN]), 30, 60)
    assert spent_by_arm(run, View(x="samples"))["ant"].seconds[:3] == [120, 360, 960]
    assert spent_by_arm(run, View(x="bytes"))["ant"].seconds[:3] == [140, 340, 840]


def test_the_work_counts_each_workers_own_batch_until_the_target():
    problem = TRAINING["problem"] | {"batch_size": [1, 2, 10]}
    steps = [[0, 0, 0], [20, 7, 3], [40, 15, 5]]
    run = written_run(
        WITH_TARGET | {"problem": problem, "optimizer": {"learning_rate": 0.1, "accumulate": 2}},
        trained(0, [2, 0.4, 0.3], 0, 1, workers={"steps": steps}),
    )
    assert work_by_arm(run, measure_run(run).tasks) == {"ant": {0: (1, 30, 2 * 64, 2 * 120)}}


def test_restarts_undo_steps_from_their_time_on():
    run = written_run(TRAINING, trained(0, [2] * 5, entry={"undone_steps": [[1.5, 10], [3, 25]]}), trained(1, [2] * 3))
    assert useful_steps(run, run.probes).tolist() == [0, 30, 50, 55, 85, 0, 30, 60]


def test_unequal_steps_are_compared_by_their_work():
    arms = {"ant": "allreduce", "bee": {"algorithm": "allreduce", "optimizer": {"accumulate": 4}}}
    ant, bee = scenario_with(TRAINING | {"arms": arms}).arms.values()
    tasks = pd.DataFrame({"seed": 0, "gradient_steps": [50, 20], "steps_per_s": [5, 2], "consensus_distance": NAN})
    unknown = ArmDiagnostics()
    assert with_work_rate(tasks, [(ant, unknown), (bee, unknown)])["minibatches_per_s"].tolist() == [5, 8]
    restarted = tasks.assign(useful_steps_per_s=[4, 1])
    assert with_work_rate(restarted, [(ant, unknown), (bee, unknown)])["minibatches_per_s"].tolist() == [4, 4]
    assert "minibatches_per_s" not in with_work_rate(tasks, [(bee, unknown), (bee, unknown)])

    counted = [ArmDiagnostics(counts_samples=True, work={0: Work(10, 0, 0, samples)}) for samples in (150, 700)]
    assert with_work_rate(tasks, list(zip((ant, bee), counted, strict=True)))["samples_per_s"].tolist() == [15, 70]


def test_the_staleness_weights_each_link_by_its_merged_messages():
    ages = {"merged": [1, 3, 0], "staleness_steps": [10, 2, NAN], "staleness_s": [0.5, 0.1, NAN]}
    assert staleness(pd.DataFrame({"arm": "ant"} | ages), ["arm"]).iloc[0].tolist() == near([4, 4, 0.2])


def spending(seed, computing, waiting, sending, down):
    seconds = {"computing_s": computing, "waiting_s": waiting, "sending_s": sending, "down_s": down}
    return task(seed=seed, tables={"activities": {"worker": [0, 1]} | seconds})


def test_the_shares_of_time_are_medians_over_the_seeds():
    run = written_run(
        TRAINING,
        spending(0, [8, 4], [1, 5], [1, 1], 0),
        spending(1, [1, 0], [0, 0], [0, 0], [0, 1]),
        spending(2, [5, 5], [40, 30], [5, 15], 0),
    )
    assert time_shares(run) == {"ant": near({"computing": 0.5, "waiting": 0.3, "sending": 0.1, "down": 0})}


STRAGGLERS = {"time_s": 0.1, "stragglers": [{"workers": [2], "factor": 2}, {"workers": [3], "factor": 5}]}


def test_two_unequal_stragglers_have_their_own_factors():
    def waited(seed, steps):
        busy = [[0] * 4, [0.1 * steps, 0.1 * steps, 0.2 * steps, 0.5 * steps]]
        workers = {"steps": [[0] * 4, [steps] * 4], "busy_s": busy, "waiting_s": [[0] * 4, [100 - s for s in busy[1]]]}
        return task(seed=seed, time_s=[0, 100], train_loss=1, workers=workers)

    run = written_run(TRAINING | {"workers": 4, "compute": STRAGGLERS}, waited(0, 60), waited(1, 80), waited(2, 160))
    tasks = measure_run(run).tasks
    shares, times = computing_times(run, tasks)
    assert shares == {"ant": near(0.9 * 80 / 400)}
    assert tasks["idle_share"].tolist() == near([0.865, 0.82, 0.64])
    assert times["ant"] == (near({2: 2, 3: 5}), near({0: 0.1, 1: 0.1, 2: 0.1}), near(1 / 100), 0)


@pytest.mark.parametrize(
    ("compute", "busy_s", "slow"),
    [
        (STRAGGLERS, [1, 1, 1.5, 5], [2, 3]),
        (STRAGGLERS, [1, 1, 1.49, 5], [3]),
        (STRAGGLERS, [1, 3, 2, 5], [2, 3]),  # worker 1 has only dropped gradients
        (STRAGGLERS | {"time_s": {"distribution": "expon", "scale": 0.1}}, [1, 1, 4, 9], [3]),  # exp(4 √0.2) = 6
    ],
)
def test_a_slow_worker_takes_half_as_long_again_beyond_chance(compute, busy_s, slow):
    arm = scenario_with(TRAINING | {"workers": 4, "compute": compute}).arms["ant"]
    assert slow_workers(arm, 0, [10] * 4, busy_s, 10) == slow


LONG = {"name": "temporary", "workers": [1], "factor": 4, "from_s": 2, "until_s": 12}
SHORT = {"name": "crash", "workers": [0], "at_s": 6, "back_after_s": 2.5, "parameters": "kept"}
DISTURBED = TRAINING | {"compute": {"time_s": 0.1, "stragglers": [LONG]}, "faults": [SHORT]}


def test_a_short_outage_inside_a_long_slowdown_has_its_own_times():
    long, short = disturbances_of(scenario_with(DISTURBED).arms["ant"])
    assert long == Disturbance(2, 12, "slowdown", 1, (1,), "slower", 4)
    assert short == Disturbance(6, 8.5, "crash", 1, (0,))

    probes = {"time_s": [0, 2, 4, 6, 8, 11.5, 14], "gradient_steps": [0, 60, 100, 148, 172, 250, 300]}
    run = written_run(
        DISTURBED,
        task(consensus_distance=[0, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6], **probes),
        task(seed=1, time_s=[0, 2, 4], gradient_steps=[0, 40, 70], consensus_distance=[0, 0.7, 0.8]),
    )
    table = disturbance_table(run)
    columns = ["steps_per_s_before", "steps_per_s_during", "consensus_distance_at_start", "consensus_distance_at_end"]
    expected = [[30, 20, 0.1, 0.5], [22, 12, 0.3, NAN], [20, 15, 0.7, NAN], [15, NAN, NAN, NAN]]
    assert table[columns].to_numpy() == near(np.array(expected))
    assert median_effects(table[table["kind"] == "slowdown"], columns).iloc[0].tolist() == near([25, 17.5, 0.4, NAN])


def test_a_log_is_the_mean_of_each_nodes_latest_value():
    logs = {"time_s": [1, 2, 3, 3], "worker": [0, 1, 0, 2], "name": "gap", "value": [8, 2, 1, 9]}
    run = written_run(TRAINING, task(time_s=[0, 5], tables={"logs": logs}))
    assert last_logged(run)["logged_gap_last"].tolist() == [4]
    assert logged_curves(run, "gap")[["time_s", "value"]].to_numpy().tolist() == [[1, 8], [2, 5], [3, 4], [5, 4]]


def test_own_scores_are_medians_in_which_a_lost_seed_is_worst():
    scenario = scenario_with(TRAINING)
    tasks = [{"seed": seed, "consensus_distance": 0 if seed == 1 else 1, "test_loss": 0.7} for seed in range(3)]
    entries = [{"seed": 0, "final_own_models": {"test_loss": 0.9, "test_accuracy": 0.6}}, {"seed": 1}, {"seed": 2}]
    tasks = [each | {"arm": "ant"} for each in tasks]
    assert own_scores(scenario, tasks, entries) == {"test_loss": 0.9, "test_accuracy": -math.inf}

    with_server = scenario_with(TRAINING | {"arms": {"ant": {"algorithm": "downpour"}}})
    assert own_scores(with_server, tasks, entries)["test_loss"] == math.inf


def test_workers_that_are_down_at_the_end_are_not_active():
    run = written_run(DISTURBED, task(train_loss=1, workers={"distance": [[1, 1, 1], [NAN, 1, 0]]}))
    assert active_workers(run, measure_run(run).tasks) == {"ant": 2}


def test_an_interrupted_run_is_compared_in_the_seeds_of_all_arms():
    tasks = [trained(seed, [2, 1], arm=arm) for arm, seed in [("ant", 0), ("ant", 1), ("ant", 2), ("bee", 1)]]
    common = measure_run(in_common_seeds(written_run(TRAINING, *tasks)))
    assert common.tasks[["arm", "seed"]].to_numpy().tolist() == [["ant", 1], ["bee", 1]]


def test_the_error_of_a_simulation_is_relative_to_the_real_mean():
    def run(*losses):
        waits = {"busy_s": [[0], [3]], "waiting_s": [[0], [losses[0]]]}
        return written_run(TRAINING, *(trained(seed, [2, loss], workers=waits) for seed, loss in enumerate(losses)))

    errors, simulated_idle, real_idle, seeds = deviations(run(1, 3), run(2, 3, 50))["ant"]
    assert errors == near({"time_s": 0, "gradient_steps": 0, "train_loss": 0.25})
    assert (simulated_idle, real_idle, seeds) == near((0.4, 0.25, 2))


def test_the_scores_of_a_trivial_predictor():
    x = np.zeros((4, 1))
    labels = Dataset(x, np.array([0, 0, 0, 1]), x, np.array([0, 1, 1, 1]))
    loss = -(math.log(3.05 / 4.1) + 3 * math.log(1.05 / 4.1)) / 4
    assert trivial_scores(labels, x, labels.test_y)[1] == near(
        {"loss": loss, "perplexity": math.exp(loss), "accuracy": 0.25}
    )

    numbers = Dataset(x, np.array([[1.0], [2], [3], [10]]), x, np.array([[4.0], [4], [4], [10]]))
    assert trivial_scores(numbers, x, numbers.test_y)[1] == near({"loss": 9, "rmse": 3})


def test_durations_are_equal_within_a_tenth():
    assert not durations.are_unequal([10, 11, math.inf, 0])
    assert durations.are_unequal([10.5, 11.1, 10])


@pytest.mark.parametrize(("time_s", "losses"), [(3.2, [0.2, 0.3, 0.1]), (2, [0.5, 0.3, 0.6]), (3.1, None)])
def test_the_probes_at_an_earlier_time_are_the_first_from_then_on(time_s, losses):
    run = written_run(
        TRAINING | {"until": {"steps": 50}},
        trained(0, [2, 0.5, 0.2, 0.1], time_s=[0, 2, 4, 6]),
        trained(1, [2, 0.3], time_s=[0, 2]),
        trained(2, [2, 0.6, 0.1], time_s=[0, 2, 4]),
    )
    probes = durations.probes_from(run, "ant", per_seed(run).set_index("seed"), "test_loss", time_s)
    assert (probes if probes is None else probes["test_loss"].tolist()) == losses
