"""What a figure or a grid takes from its runs: the metric, the arms, the final average, and results at their floor."""

import pandas as pd
import pytest

from gossim import InputError
from gossim.analysis.comparisons.sweeps import judged_table, table_by_metric, tasks_by_point
from gossim.analysis.measures.cells import Cell, View, check_view
from gossim.analysis.measures.final_average import UnknownCharge, stored_charge
from gossim.analysis.measures.logged import logged_name, logged_names
from gossim.analysis.measures.metric import require_recorded
from gossim.analysis.measures.records import Floor
from gossim.analysis.measures.saved_models import SavedModel
from gossim.analysis.measures.side_by_side import SideBySide, distinct_names
from gossim.analysis.measures.summary import per_seed
from gossim.analysis.measures.target import final_average_entry
from gossim.plots.comparison import draw_comparison
from gossim.scenario.arm_choice import chosen_arms
from support.synthetic import LATENCY, TIME, compared_sweep
from support.written import AVERAGING, NAN, TRAINING, near, scenario_with, task, written_run

LOSS = "test_loss"
WITH_TARGET = TRAINING | {"target": {LOSS: 0.5}}


def test_a_view_shows_the_target_then_the_loss_then_the_error():
    by_accuracy = scenario_with(TRAINING | {"target": {"test_accuracy": 0.9}})
    scenarios = [by_accuracy, scenario_with(TRAINING), scenario_with(AVERAGING)]
    assert [View().metric(scenario) for scenario in scenarios] == ["test_accuracy", LOSS, "mean_error"]
    assert View().showing("train_loss", by_accuracy).y == "train_loss"
    assert View(LOSS).showing("train_loss", by_accuracy).y == LOSS
    assert Cell({"network.latency_s": 2, "workers": 4}, None, {}).label == "latency_s=2, workers=4"


@pytest.mark.parametrize(
    ("view", "sections", "rule"),
    [
        (View(x="rounds"), [TRAINING], "must be one of time, steps, samples, epochs, bytes"),
        (View(columns=3), [TRAINING], "must be 1 or 2"),
        (View("test_los"), [TRAINING], "did you mean 'test_loss'"),
        (View("idle_share"), [TRAINING], "cannot be drawn as a curve"),
        (View(x="samples"), [AVERAGING], "arm 'ant' has no data"),
        (View(), [TRAINING, WITH_TARGET], "different kinds of targets"),
    ],
)
def test_a_view_must_suit_every_point(view, sections, rule):
    check_view(View("consensus_distance", "samples", 1), [scenario_with(TRAINING), scenario_with(WITH_TARGET)])
    with pytest.raises(InputError, match=rule):
        check_view(view, [scenario_with(each) for each in sections])


def test_a_metric_must_have_a_value_in_some_task():
    run = written_run(TRAINING, task(test_loss=[2, 1], consensus_distance=[0, 1]))

    def require(metric, optional=()):
        require_recorded(metric, [run.scenario], per_seed(run), optional)

    require(LOSS)
    require("alpha_sum", ["alpha_sum"])
    for metric, rule in [("test_los", "Did you mean test_loss"), ("alpha_sum", "has mixing weights")]:
        with pytest.raises(InputError, match=rule):
            require(metric)


def test_the_longest_name_of_an_arm_is_matched_first():
    assert chosen_arms(["a,b,c", "b"], ["a", "b", "c", "a,b"]) == ["a,b", "c", "b"]


def test_two_runs_side_by_side_keep_the_numbers_of_their_own_arms(tmp_path):
    first = written_run(WITH_TARGET, task("ant", test_loss=[2, 0.4], consensus_max=0), task("bee", test_loss=[2, 0.7]))
    second = written_run(TRAINING, task("cat", test_loss=[2, 0.9]), task("ant", test_loss=[2, 0.6]))
    both = SideBySide.of(first, second, ("old", "new"))

    losses = {"ant (old)": 0.4, "ant (new)": 0.6, "bee (old)": 0.7, "cat (new)": 0.9}
    assert list(both.summary()[LOSS].items()) == list(losses.items())
    assert both.probes.groupby("arm")[LOSS].last().to_dict() == losses
    assert [entry["arm"] for entry in both.manifest["runs"]] == ["ant (old)", "bee (old)", "cat (new)", "ant (new)"]
    assert not {"reached", TIME, f"{TIME}_se"} & set(both.summary())
    assert SideBySide.of(first, first, ("one", "two")).summary()["reached"].tolist() == [1, 1, 0, 0]

    paths = [tmp_path / "a" / "run", tmp_path / "b" / "run"]
    for path in paths:
        path.mkdir(parents=True)
    assert distinct_names(*paths) == ("a/run", "b/run")


def test_the_final_average_is_among_the_workers_that_are_up_and_is_recorded():
    crash = {"name": "crash", "workers": [2], "at_s": 0.5}
    probes = {"test_loss": [2, 0.4], "consensus_max": [0, 1], "workers": {"distance": [[0, 0, 0], [1, 1, NAN]]}}
    run = written_run(WITH_TARGET | {"faults": [crash]}, task(entry={"observed": {}}, **probes))
    (entry,) = run.manifest["runs"]

    def pieces(table):
        return run.pieces_of_run(table, "ant", 0)

    recorded = final_average_entry(run.scenario, entry, pieces)["final_average"]
    two_vectors = 2 * 650 * 4
    assert (recorded["start_s"], recorded["time_s"], recorded["bytes_sent"]) == near((1, 0.02, two_vectors))

    def charge_s(**changes):
        stored = entry | {"final_average": recorded | changes}
        return stored_charge(run.scenario, {}, stored, run.probes.iloc[1], pieces, LOSS).time_s

    assert (charge_s(time_s=7), charge_s(time_s=7, start_s=0.5)) == near((7, 0.02))
    with pytest.raises(UnknownCharge, match="damaged"):
        charge_s(time_s=None)


def test_a_figure_of_a_sweep_counts_a_result_at_its_floor_as_zero():
    floors = {"ant": {"floors": {LOSS: Floor(1e-6, True, True)}}}
    sweep = compared_sweep({1: {"ant": [1e-7, 1e-6, 3e-6], "sync": [1e-7, 2, 5]}}, LOSS, diagnostics=floors).grid
    assert judged_table(sweep, LOSS)[LOSS].tolist() == [0, 0, 3e-6, 1e-7, 2, 5]


def test_a_figure_of_times_marks_an_untrained_arm_and_an_unresolved_time():
    points = {1: {"ant": [2], "bee": [50], "sync": [60]}}
    columns = {"ant": {"steps_per_s": 40}}
    sweep = compared_sweep(
        points, TIME, columns, diagnostics={"bee": {"disqualified": True}}, probe={"every_s": 2}
    ).grid
    table = judged_table(sweep, TIME)
    assert table["is_bound"].tolist() == [True, False, False]
    assert table["status"].tolist() == ["complete", "learned nothing or collapsed", "complete"]


def test_a_sweep_has_the_column_of_an_optional_measure_only_if_it_is_the_metric():
    optional = {"ant": {"optional": {"alpha_sum": {0: 0.9, 1: 0.4}}}}
    sweep = compared_sweep({1: {"ant": [2, 3], "sync": [4, 5]}}, diagnostics=optional).grid
    assert table_by_metric(sweep, "alpha_sum")["alpha_sum"].tolist() == near([0.9, 0.4, NAN, NAN])
    assert "alpha_sum" not in table_by_metric(sweep, LOSS)


def test_a_log_has_a_column_and_a_figure_if_it_has_a_finite_value():
    logs = pd.DataFrame({"time_s": 1, "worker": 0, "name": ["gap", "drift", "void"], "value": [3, 5, NAN]})
    run = written_run(TRAINING, task(time_s=[0, 1], tables={"logs": logs}))
    assert logged_names(run) == ["drift", "gap"]
    logged = {logged_name(column): value for column, value in per_seed(run).iloc[0].items() if logged_name(column)}
    assert logged == near({"drift": 5, "gap": 3, "void": NAN})


def test_a_task_of_a_sweep_that_has_failed_keeps_only_its_labels():
    sweep = compared_sweep({1: {"ant": [2, 3]}}, columns={"ant": {"status": ["complete", "failed"]}}).grid
    ((point, _),) = tasks_by_point(sweep)
    assert point.rows.iloc[1].dropna().to_dict() == {"arm": "ant", "seed": 1, "status": "failed", LATENCY: 1}


@pytest.mark.parametrize(
    ("seed", "worker", "rule"),
    [
        (1, None, "seed 1: diverged, so it has no model"),
        (2, None, "seed 2: has not finished"),
        (3, None, "the run has the seeds 0 to 2"),
        (0, 3, "has the workers 0 to 2"),
        (0, 1, "did not take part in the last probe"),
    ],
)
def test_only_a_completed_task_has_the_models_of_its_active_workers(seed, worker, rule):
    workers = {"distance": [[0, 0, 0], [1, NAN, 2]]}
    others = [task(seed=1, entry={"status": "diverged"}), task(seed=2, entry={"status": "interrupted"})]
    run = written_run(TRAINING | {"save_models": "all"}, task(workers=workers), *others)
    assert SavedModel.of(run, "ant", None, 2).seed == 0
    with pytest.raises(InputError, match=rule):
        SavedModel.of(run, "ant", seed, worker)


def test_the_figure_of_a_paper_ends_soon_after_the_floor():
    errors = [4, 1e-2, 1e-6, *[1e-15] * 17]
    run = written_run(AVERAGING, task(mean_error=errors, consensus_variance=errors, consensus_max=1))
    axes = draw_comparison([Cell({}, run, {})], View("mean_error")).axes[0]
    assert axes.get_xlim() == (0, 4)
    assert [text.get_text().split()[-2:] for text in axes.texts] == [["19", "s"]]
