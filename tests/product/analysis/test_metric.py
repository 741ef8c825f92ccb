"""Answers by any measure, arms along a varied key, and the remarks on what decides a result."""

import re
import shutil

import numpy as np
import pytest
import yaml
from matplotlib.text import Text
from scipy import stats

import gossim
from gossim.analysis import per_seed
from support.commands import gossim_command
from support.recomputed import assert_shows
from support.stored import modification_times, unpacked

pytestmark = pytest.mark.system

DISTANCE = "mean_consensus_distance"
PROBABILITY = "arms.push.algorithm.push_probability"
FACTOR = "compute.stragglers.0.factor"
PUSH = {"push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}}
NETWORK = {"latency_s": 0, "bandwidth_bytes_per_s": None, "message_bytes": 8}
SCENARIO = {
    "workers": 4,
    "problem": {"model": {"name": "quadratic", "dim": 8, "condition_number": 2, "gradient_noise": 1}},
    "optimizer": {"learning_rate": 0.05},
    "compute": {"time_s": 1, "stragglers": [{"workers": [0], "factor": 5}]},
    "network": NETWORK,
    "until": {"time_s": 60},
    "probe": {"every_s": 3.5},
    "arms": PUSH | {"allreduce": "allreduce"},
}


def run(vary=None, **changes):
    return gossim.run(SCENARIO | changes, vary=vary, quiet=True, jobs=1)


def found(pattern, screen):
    """Return the part of a screen that matches a pattern, whatever its line breaks."""
    match = re.search(pattern, " ".join(str(screen).split()))
    assert match, str(screen)
    return match[0]


@pytest.mark.parametrize("command", ["run", f"run --vary {FACTOR}=1,5", "sweep"])
def test_a_metric_is_checked_first_and_changes_no_table(command, tmp_path):
    swept = {"sweep": {FACTOR: [1, 5]}} if command == "sweep" else {}
    (tmp_path / "my.yaml").write_text(yaml.safe_dump(SCENARIO | swept))
    arguments = [*command.split(), "my.yaml", "--out", "out", "--jobs", 1]
    found("Did you mean largest_alpha", gossim_command(*arguments, "--metric", "largest_alfa", cwd=tmp_path).stderr)
    assert [path.name for path in tmp_path.iterdir()] == ["my.yaml"]

    race = gossim_command(*arguments, cwd=tmp_path)
    race.check_returncode()
    assert ("--controls" in race.stdout) == (command == "run")
    tables = {path: path.read_bytes() for path in tmp_path.rglob("*.parquet")}
    simulated = tmp_path / ("out/points" if swept else "out")
    times = modification_times(simulated)
    by_weight = gossim_command(*arguments, "--metric", "largest_alpha", cwd=tmp_path).stdout
    found('"push" gives its heaviest worker a mean weight', by_weight)
    assert "--controls" not in by_weight
    first = "overview" if command == "run" else "trends"
    found(f"Figure: out/figures/{first}_largest_alpha.png", by_weight)
    assert modification_times(simulated) == times
    assert all(path.read_bytes() == content for path, content in tables.items())


def test_commands_keep_a_metric_or_say_why_they_cannot(tmp_path):
    (tmp_path / "my.yaml").write_text(yaml.safe_dump(SCENARIO | {"target": {"test_loss": 1}}))
    race = gossim_command("run", "my.yaml", "--metric", "bytes_to_target", "--no-figures", cwd=tmp_path)
    found("gossim run my.yaml .*--metric bytes_to_target .*--controls", race.stdout)

    tuning = gossim_command("tune", "my.yaml", "--metric", "alpha_sum", cwd=tmp_path)
    found("tuning cannot optimize this measure", tuning.stderr)


def test_an_earlier_release_takes_a_metric_but_has_no_mean_weights(tmp_path):
    results = gossim.Results.open(shutil.copytree(unpacked("0.15") / "varied", tmp_path / "varied"))
    assert set(results.with_metric("bytes_sent").standings()["measure"]) == {"bytes_sent"}
    with pytest.raises(gossim.InputError, match="earlier version"):
        results.with_metric("largest_alpha")


@pytest.mark.parametrize("name", ["spread", "largest_alpha"])
def test_a_custom_measure_keeps_its_values_and_its_name(name):
    results = run(repeats=4, probe={"every_s": 20, "measures": {name: "support.measures:spread"}}).with_metric(name)
    finals = results.probes.groupby(["arm", "seed"])[name].last()
    assert list(results.standings("allreduce").loc["push", ["median", "outcome"]]) == [finals.push.median(), "higher"]
    assert "heaviest" not in str(results)


@pytest.mark.parametrize("is_sweep", [False, True])
def test_each_value_is_compared_with_the_previous_one(is_sweep):
    values = [0.02, 1, 0.05]
    over = {PROBABILITY: values}
    results = gossim.sweep(SCENARIO | {"repeats": 5}, over, jobs=1) if is_sweep else run(over, repeats=5)
    tasks = (results.table if is_sweep else per_seed(results)).query("arm != 'allreduce'")
    seeds = tasks.pivot(index="seed", columns=PROBABILITY, values=DISTANCE)[values]
    medians = seeds.median()
    screen = str(results.with_metric(DISTANCE))
    assert_shows(screen.split("\n\n")[0], [*values, '"push"', *medians])

    for value, higher, direction in [(1, 0.02, "lower"), (0.05, 0.05, "higher")]:
        logs, ratio = np.log(seeds[higher] / seeds[1]), medians[higher] / medians[1]
        margin = stats.t.ppf(1 - 0.04 / 2 / 2, 4) * logs.sem()  # two comparisons share 4%
        interval = np.exp(np.sort([logs.mean(), np.log(ratio)]) + np.array([-margin, margin]))
        row = found(rf" {value} \S+ \S+ \S+ \S+× .*?\)", screen).split()
        del row[2:4]  # the distances of the straggler and of the others
        assert_shows(" ".join(row), [value, medians[value], ratio, direction, *interval])

    shares = 100 * tasks.groupby(PROBABILITY)["mean_alpha_in_flight"].median()
    assert_shows(found(r"in flight held .*?\)", screen), [shares[1], 1])


@pytest.mark.parametrize("vary", [{"topology": ["ring", "complete"]}, {"network.loss": [0.1, 0.15]}])
def test_the_order_of_one_arm_comes_with_its_doubt(vary):
    found("seeds do not support the order", run(vary, repeats=3, arms=PUSH))


def test_trends_has_the_metric_first_and_the_slope_of_a_power_law():
    results = run({FACTOR: [1, 2, 4, 8]}, until={"time_s": 64.5})
    panels = results.plot("trends").axes
    tasks = per_seed(results).dropna(subset="largest_alpha")
    for axes, column in zip(panels, ["test_loss", DISTANCE, "largest_alpha"], strict=True):
        assert pytest.approx(list(tasks[column])) in [list(line.get_ydata()) for line in axes.lines]

    axes = results.with_metric("steps_per_s").plot("trends").axes[0]  # 4/factor for all-reduce, 3 + 1/factor for push
    assert [axes.get_xscale(), axes.get_yscale(), *map(Text.get_text, axes.texts)] == ["log", "log", "slope −1"]


def test_all_values_share_a_baseline_although_the_winner_changes():
    arms = PUSH | {"dpsgd": "dpsgd"}
    results = run({FACTOR: [1, 10]}, arms=arms, until={"time_s": 15})
    push, dpsgd = per_seed(results).sort_values("arm", ascending=False)["test_loss"].to_numpy().reshape(2, 2)
    assert sum(push < dpsgd) == 1
    assert re.findall(r"(push|dpsgd) .* baseline", str(results)) in (["push"] * 2, ["dpsgd"] * 2)


def test_an_arm_that_keeps_its_rate_and_one_that_is_silent_are_named():
    fixed = {"algorithm": "allreduce", "optimizer": {"learning_rate": 0.07}}
    screen = str(run({"optimizer.learning_rate": [0.02, 0.05]}, arms=PUSH | {"allreduce": fixed, "sgd": "sgd"}))
    found("sgd.* never communicate.* allreduce 0.07 .* do not apply to allreduce", screen)
    assert "best setting" not in screen


def test_unequal_steps_are_compared_by_their_work():
    results = run({"optimizer.accumulate": [1, 4]}, problem="none", arms=["allreduce"], until={"steps": 5})
    assert_shows(found(r"\S+ minibatches per second", results), [4 / 5])

    problem = {"model": "logistic", "data": "digits", "batch_size": [64, 4, 4, 4]}
    results = run({FACTOR: [5, 9]}, problem=problem, until={"steps": 4})  # in push, the workers take 1, 5, 5 and 5
    assert_shows(found(r"allreduce trains on \S+(?= and \S+ as many samples)", results), [4 * 76 / (64 + 15 * 4)])


def test_the_remarks_on_weights_have_the_medians():
    results = run(repeats=3, network=NETWORK | {"loss": 0.3})
    left = results.probes.query("arm == 'push'").groupby("seed")["alpha_sum"].last()
    assert left[0] != left.median()
    assert_shows(found(r"fell from 1 to \S+\d", results), [1, left.median()])
    shares = 100 * per_seed(results)[["largest_alpha", "mean_alpha_in_flight"]].median()
    assert_shows(found(r"On average, worker 0 held .* in flight held \S+", results), [0, *shares])


def test_the_causes_of_waiting_have_only_measured_numbers():
    found("Worker 0 takes 5× as long", run(until={"time_s": 33}))
    sampled = {"algorithm": {"name": "local_sgd", "period": 2, "clients_per_round": 2}}
    found("only some of its 4 workers training", run(arms=PUSH | {"sampled": sampled}))


def test_curves_are_labelled_as_means_and_include_a_diverged_arm():
    wild = {"algorithm": "allreduce", "optimizer": {"learning_rate": 500}}
    with pytest.raises(gossim.RunError) as error:
        run(arms=PUSH | {"wild": wild}, repeats=2)
    figure = error.value.results.plot("overview")
    found("mean.{0,30} seeds", " ".join(map(Text.get_text, figure.findobj(Text))))
    axes = next(axes for axes in figure.axes if "loss" in axes.get_ylabel())
    assert len({line.get_color() for line in axes.lines if len(line.get_xdata()) > 2}) == 2


def test_a_failed_point_is_not_at_the_good_end():
    graph = {"name": "erdos_renyi", "edge_probability": 1}
    with pytest.raises(gossim.RunError) as error:
        run({"topology.edge_probability": [0.01, 1]}, topology=graph, arms=["dpsgd"])
    axes = error.value.results.plot("trends").axes[0]
    (mark,) = [each for each in axes.collections if each.get_offsets()[:, 0].tolist() == [0.01]]
    assert (mark.get_offset_transform() - axes.transAxes).transform(mark.get_offsets())[0, 1] > 0.7


def test_a_target_that_holds_at_the_start_spoils_only_its_own_comparison():
    scenario = SCENARIO | {"arms": PUSH, "target": {"test_loss": 1}}
    screen = gossim.sweep(scenario, {"target.test_loss": [50, 3, 0.5]}, jobs=1, quiet=True)
    found("For 50 and 3, the target is met before the first step.* 0.5 .*× slower", screen)


def test_scores_that_overshoot_a_target_have_no_best_value():
    results = run(
        {"optimizer.learning_rate": [0.05, 0.2]}, target={"test_loss": 1}, until={"time_s": 60, "target": True}
    )
    screen = str(results.with_metric("test_loss"))
    assert screen.startswith("The runs stopped at the target")
    assert "best" not in screen


def test_a_divergence_gives_all_reduce_no_weights():
    with pytest.raises(gossim.RunError) as error:
        run({"optimizer.learning_rate": [0.02, 0.05, 1e6]})
    assert "allreduce" not in str(error.value.results.with_metric("largest_alpha")).split("\n\n")[0]


def test_a_difference_among_ratios_is_labelled():
    screen = run({"workers": [1, 2, 4]}, arms=PUSH, repeats=5).with_metric(DISTANCE)
    found(r" 2 \S+ \S+ \S+ higher \(diff\. ", screen)


def results_of(command, grid, **changes):
    """Return the same question as a varied run or as a sweep."""
    if command == "sweep":
        return gossim.sweep(SCENARIO | changes, grid, jobs=1, quiet=True)
    return run(grid, **changes)


@pytest.mark.parametrize("command", ["varied", "sweep"])
def test_distances_after_unequal_steps_are_compared_at_equal_work(command):
    changes = {"arms": ["dpsgd"], "topology": "ring", "probe": {"every_s": 4}}
    results = results_of(command, {FACTOR: [1, 1.1, 4]}, **changes).with_metric(DISTANCE)
    found(r"straggler factor 4 takes fewer steps per worker than dpsgd with straggler factor 1.1 .*steps per", results)

    steps, *distances = map(float, re.findall(r"\d+(?:\.\d+)?", found(r"In their first .*?\d\. ", results)))
    changes["until"] = {"gradient_steps": round(4 * steps)}
    short = results_of("varied", {FACTOR: [4, 1.1]}, **changes).summary()[DISTANCE]
    assert distances == pytest.approx(list(short), rel=0.1)


def test_tuned_arms_and_controls_give_their_learning_rates():
    local = {"algorithm": {"name": "local_sgd", "period": 4}}
    grid = {"arms.push.optimizer.learning_rate": [0.03, 1e-4], "arms.local.optimizer.learning_rate": [0.2, 1e-4]}
    tuned = gossim.tune(SCENARIO | {"arms": PUSH | {"local": local}}, grid, seeds=1, jobs=1, quiet=True).results
    found('learning rates differ.*: 0.03 in "push"; 0.2 in "local"', tuned.with_metric(DISTANCE))
    assert "rates differ" not in str(run({"optimizer.learning_rate": [0.02, 0.1]}).with_metric(DISTANCE))


@pytest.mark.parametrize("command", ["varied", "sweep"])
def test_a_column_replaces_the_sentence_on_a_far_straggler(command):
    results = results_of(command, {FACTOR: [1, 20]}, workers=6, arms=["gosgd_pull"], repeats=3)
    screen = results.with_metric(DISTANCE)
    _, mean, slow, others = map(float, found(r" 20 \S+ \S+ \S+", screen).split())
    assert slow > 2 * others
    assert mean == pytest.approx((slow + 5 * others) / 6, rel=0.02)
    assert "as far" not in str(screen) + str(results.with_metric("test_loss"))


@pytest.mark.parametrize("command", ["varied", "sweep"])
def test_an_optional_measure_has_a_column_only_as_the_metric(command):
    def table(results):
        return results.table if command == "sweep" else results.summary().reset_index()

    arms = PUSH | {"allreduce": "allreduce", "downpour": "downpour"}
    results = results_of(command, {FACTOR: [1, 5]}, arms=arms, until={"time_s": 20})
    columns = list(table(results))
    with_values = {"alpha_sum": {"push"}, "gradient_staleness": {"downpour"}, "staleness_steps": {"push", "downpour"}}
    for name, arms in with_values.items():
        results = results.with_metric(name)
        assert [column.removesuffix("_se") for column in table(results) if column not in columns][-1:] == [name]
        assert len(table(results).columns) - len(columns) == (1 if command == "sweep" else 2)
        assert {arm.split()[0] for arm in table(results).dropna(subset=name)["arm"]} == arms
    assert list(table(results.with_metric("test_loss"))) == columns


def test_a_stored_run_answers_by_the_measures_that_it_recorded():
    results = gossim.Results.open(unpacked("0.16") / "crash")
    left = results.probes.query("arm == 'push'")["alpha_sum"].iloc[-1]
    assert_shows(found(r"total weight Σα \S+\d", results.with_metric("alpha_sum")), [left])
    (staleness,) = (entry["gradient_staleness"] for entry in results.manifest["runs"] if entry["arm"] == "downpour")
    assert_shows(found(r"gradient staleness \S+\d", results.with_metric("gradient_staleness")), [staleness])
    with pytest.raises(gossim.InputError, match="needs an arm that has a server"):
        gossim.Results.open(unpacked("0.16") / "varied").with_metric("gradient_staleness")


def test_workers_that_start_equal_have_an_averaging_time_if_another_joins():
    late = {"name": "crash", "workers": [3], "at_s": 0, "back_after_s": 5, "parameters": "kept"}
    changes = {"faults": [late], "heartbeat_timeout_s": 0.5, "arms": ["gosgd_pull"], "optimizer": None}
    results = run(problem={"model": {"name": "average", "values": [0, 0, 0, 100]}}, **changes)
    assert "no averaging time" not in str(results)
    found("start at the true mean", run(problem={"model": {"name": "average", "values": [0.1] * 4}}, **changes))
