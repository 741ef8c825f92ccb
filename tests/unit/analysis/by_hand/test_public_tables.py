"""Paired means, the cells of a grid, the medians of a sweep, the final average, and what figures read."""

import math

import numpy as np
import pandas as pd
import pytest

from gossim import InputError, Results
from gossim.analysis.comparisons.cells import compare_cell, includes_final_average
from gossim.analysis.comparisons.paired_means import compare_means, interval
from gossim.analysis.comparisons.sweeps import medians_by_value
from gossim.analysis.measures.cells import View, chosen_values
from gossim.analysis.measures.durations import long_final_average_s, work_done
from gossim.analysis.measures.final_average import is_held
from gossim.analysis.measures.metric import metrics_of, require_measured
from gossim.analysis.measures.run import measure_run
from gossim.analysis.measures.summary import per_seed, spent_to_target
from gossim.analysis.measures.typical_arms import typical_arms
from gossim.analysis.measures.worker_values import first_coordinates, worker_values
from gossim.scenario.vary import vary_arms
from gossim.tables.columns import TABLES
from gossim.timing.core.summary import Observed
from support.synthetic import TIME, compared_run
from support.written import AVERAGING, NAN, TRAINING, near, scenario_with, task, written_run

WITH_TARGET = TRAINING | {"target": {"test_loss": 0.5}}
T_975_OF_2 = 4.302652729749464


def reaching(arm, seed, time_s, loss, end_s=50, **entry):
    """Return a task that is at the target from `time_s` on, if its final `loss` is."""
    return task(arm, seed, time_s=[0, time_s, end_s], test_loss=[2, loss, loss], consensus_max=0, entry=entry)


def test_an_interval_is_students_t_of_the_differences():
    error = T_975_OF_2 * math.sqrt(7 / 3)
    assert interval([1, 2, 6]) == near((3, 3 - error, 3 + error))
    assert interval([2, 2]) == interval([2]) == near((2, NAN, NAN))


def test_paired_means_have_differences_and_a_geometric_mean_of_times():
    ant = [reaching("ant", 0, 4, 0.1), reaching("ant", 1, 8, 0.2), reaching("ant", 2, 5, 0.3)]
    bee = [reaching("bee", 0, 4, 0.4), reaching("bee", 1, 16, 0.3), reaching("bee", 2, 20, 0.5)]
    cat = [reaching("cat", 0, 9, 0.7), reaching("cat", 1, 9, 0.8, end_s=24), reaching("cat", 2, 9, 0.9)]
    run = measure_run(written_run(WITH_TARGET, *ant, *bee, *cat))

    table = compare_means(run).set_index(["first", "second", "kind"])
    assert table.loc[("ant", "bee", "difference"), ["estimate", "pairs", "seeds"]].tolist() == near([-0.2, 3, 3])
    ratio = table.loc["ant", "bee", "ratio"]
    assert ratio["low"] < ratio["estimate"] == near(2)
    assert table.loc[("ant", "cat", "ratio"), ["at_least", "first_reached", "second_reached"]].tolist() == [3, 3, 0]
    assert compare_means(run, ["cat", "bee"]).iloc[-1][["estimate", "at_most"]].tolist() == near([NAN, 16 / 24])


def test_only_completed_tasks_have_spent_something_until_the_target():
    tasks = [reaching("ant", 0, 4, 0.1), reaching("ant", 1, 8, 0.6), reaching("ant", 2, 5, 0.3, status="diverged")]
    assert spent_to_target(written_run(WITH_TARGET, *tasks), "time_s") == {"ant": near([4, NAN, NAN])}


def test_a_cell_marks_the_best_arm_and_those_that_are_not_shown_to_be_worse():
    times_s = {"ant": [10, 11, 12, 13, 14], "bee": [9, 14, 13, 11, 16], "sync": [30, 34, 35, 40, 41]}
    tasks = compared_run(times_s).all_arms.tasks
    cells = compare_cell(tasks, View(), {})
    assert {arm: cell.is_best for arm, cell in cells.items()} == {"ant": True, "bee": True, "sync": False}
    assert (cells["bee"].values.tolist(), cells["bee"].unfinished, cells["bee"].duration_s) == (times_s["bee"], 0, 1000)

    few = compared_run({arm: each[:2] for arm, each in times_s.items()}).all_arms.tasks
    assert not any(cell.is_best for cell in compare_cell(few, View(), {}).values())


def test_a_budget_says_whether_it_includes_a_final_average():
    def includes(arrival_s, **view):
        tasks = compared_run({"ant": [10]}, columns={"ant": {"time_to_target_s": arrival_s}}).all_arms.tasks
        return includes_final_average(tasks, View(**view))

    assert [includes(9), includes(10), includes(9, x="steps"), includes(9, y="test_loss")] == [True, None, False, False]


@pytest.mark.parametrize(
    ("times_s", "statuses", "row"),
    [
        ([1, 9, 2], "complete", [2, 1, 9]),
        ([1, NAN, 4], "complete", [4, 1, 50]),
        ([1, NAN, 4], ["complete", "diverged", "complete"], [4, 1, 4]),
        ([1, NAN, 4], ["complete", "failed", "complete"], None),
        ([1, NAN, NAN], "complete", None),
    ],
)
def test_the_range_of_a_median_reaches_to_the_end_of_a_miss(times_s, statuses, row):
    rows = pd.DataFrame({"workers": 4, "arm": "ant", TIME: times_s, "time_s": 50, "status": statuses})
    medians = medians_by_value(rows, TIME, "workers", 1)
    assert medians[["arm", "median", "lowest", "highest"]].to_numpy().tolist() == ([["ant", *row]] if row else [])


@pytest.mark.parametrize(
    ("measure", "observed", "distances", "held"),
    [
        ("test_loss", {}, [0, 1], False),
        ("test_loss", {}, [1, 0], True),
        ("averaged_test_loss", {}, [1, 0], False),
        ("averaged_test_loss", {}, [0, 0], True),
        ("own_test_loss", {}, [1, 1], True),
        ("worst_test_loss", {}, [1, 1], True),
        ("consensus_distance", {}, [1, 1], True),
        ("test_loss", {"output_changes_s": [2]}, [1, 1], True),
        ("test_loss", {"output_changes_s": [2, 3]}, [1, 1], False),
        ("test_loss", {"stepped_with_mean": True, "own_update_s": 6}, [1, 1], True),
        ("test_loss", {"stepped_with_mean": True, "own_update_s": 4}, [1, 1], False),
    ],
)
def test_a_final_average_is_charged_unless_a_node_holds_the_scored_model(measure, observed, distances, held):
    assert is_held(scenario_with(TRAINING).arms["ant"], measure, Observed(**observed), 5, distances) == held


@pytest.mark.parametrize(("end_s", "average_s"), [(0.15, 0.02), (0.25, None)])
def test_the_final_average_of_two_workers_takes_two_latencies(end_s, average_s):
    sections = TRAINING | {"workers": 2, "target": {"test_loss": 0.5}}
    run = written_run(
        sections, task(time_s=[0, end_s], test_loss=[2, 0.4], consensus_max=[0, 1], entry={"observed": {}})
    )
    assert per_seed(run)[TIME].item() == near(end_s + 0.02)
    assert long_final_average_s(run, "ant", "test_loss") == (average_s and near(average_s))


def test_the_work_is_known_only_if_one_limit_has_ended_all_runs():
    def done(last_end_s, **until):
        return work_done(scenario_with(TRAINING | {"until": until}).arms["ant"], last_end_s)

    assert done(9, steps=5, time_s=10) == ("steps", 5)
    assert done(10, steps=5, time_s=10) is done(9, steps=5, epochs=2) is done(9, time_s=10) is None


def test_the_timeline_shows_the_varied_value_with_the_median_idle_share():
    scenario = vary_arms(scenario_with(TRAINING), {"network.latency_s": [1, 2, 3]})
    spent = [(1, 9, 0, 0), (90, 5, 5, 0), (2, 0, 1, 1)]
    columns = ["computing_s", "waiting_s", "sending_s", "down_s"]
    tasks = [
        task(arm, tables={"activities": {name: [s] for name, s in zip(columns, seconds, strict=True)}})
        for arm, seconds in zip("abc", spent, strict=True)
    ]
    plain = written_run(TRAINING, *tasks)
    assert typical_arms(plain) == ["a", "b", "c"]

    names = dict(zip("abc", scenario.arms, strict=True))
    tables = {name: getattr(plain, name).replace({"arm": names}) for name in TABLES}
    assert typical_arms(Results(scenario, {"runs": []}, **tables)) == [names["c"]]


def test_the_values_of_a_figure_omit_a_worker_while_it_is_down():
    values = np.array([[1, 2, 6], [1.5, 3, 4.5], [2, 3, 4]], "float32")
    stored = {"time_s": np.repeat([0, 1, 2], 3), "worker": [0, 1, 2] * 3, "x": [x.tobytes() for x in values.flat]}
    distances = [[1, 1, 1], [1, NAN, 1], [1, 1, 1]]
    run = written_run(AVERAGING, task(workers={"distance": distances}, tables={"parameters": stored}))
    assert (worker_values(run, None, None)[:, :, 0] == values).all()

    shown = first_coordinates(run, "ant", end_s=0.5)
    assert shown.times_s.tolist() == [0, 1]
    assert shown.values == near(np.array([[1, 2, 6], [1.5, NAN, 4.5]]))


def test_the_chosen_values_are_those_of_each_arms_own_keys():
    trials = pd.DataFrame(
        {
            "arm": ["ant", "ant", "bee"],
            "optimizer.learning_rate": [0.1, 0.2, 0.4],
            "arms.bee.topology": [None, None, '{"name": "ring"}'],
            "seed": 0,
            "chosen": [False, True, True],
        }
    )
    assert chosen_values(trials) == {
        "ant": {"optimizer.learning_rate": 0.2},
        "bee": {"optimizer.learning_rate": 0.4, "topology": {"name": "ring"}},
    }


def test_a_metric_must_be_measured_by_some_arm():
    training, averaging = (set(metrics_of(scenario_with(each))) for each in (WITH_TARGET, AVERAGING))
    assert averaging - training == {"averaging_time_s", "bias", "consensus_variance", "mean_error"}
    assert {"mean_consensus_distance", "bytes_to_target", "test_accuracy"} <= training - averaging
    assert {"alpha_sum", "largest_alpha", "staleness_steps", "idle_share"} <= training & averaging
    with pytest.raises(InputError, match="needs an arm that has a server"):
        require_measured("gradient_staleness", [scenario_with(TRAINING)])
