"""The answer of a run comes first, fits the terminal, and keeps whatever undermines it."""

import html
import re
import shlex
from functools import cache

import pytest
import torch
import yaml
from torch import nn
from torch.utils.data import TensorDataset

import gossim
from support.commands import gossim_command

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("short_samples")]

PULL = {"algorithm": {"name": "gosgd_pull", "pull_probability": 0.5}}
SCENARIO = {
    "workers": 4,
    "repeats": 3,
    "until": {"time_s": 5},
    "target": {"test_loss": 1.7},
    "problem": {"model": "logistic", "data": "digits", "batch_size": 32},
    "optimizer": {"learning_rate": 0.5},
    "compute": {"time_s": 0.1, "stragglers": [{"workers": [-1], "factor": 5}]},
    "network": {"latency_s": 0.001, "bandwidth_bytes_per_s": None},
    "probe": {"every_s": 0.25},
    "arms": {"pull": PULL, "allreduce": {"algorithm": "allreduce"}},
}


def run(controls=False, **changes):
    return gossim.run(SCENARIO | changes, controls=controls, jobs=1) if controls or changes else unchanged_run()


@cache
def unchanged_run():
    return gossim.run(SCENARIO)


def lead(results):
    return " ".join(str(results).split("\n\n")[0].split())


@pytest.mark.usefixtures("short_searches")
def test_controls_keep_the_verdict_between_the_arms():
    assert run(controls=True).standings().loc["allreduce", "outcome"] == "worse"


def test_a_winner_that_never_communicates_is_exposed():
    problem = SCENARIO["problem"] | {"data": {"name": "digits", "partition": {"name": "shards", "per_worker": 1}}}
    arms = {
        "silent": {"algorithm": "sgd"},
        "allreduce": {"algorithm": "allreduce", "optimizer": {"learning_rate": 0.2}},
    }
    results = run(problem=problem, arms=arms, target={"test_loss": 2.0})
    assert '"missed 2/3" means that 2 of 3 seeds did not reach the target.' in " ".join(str(results).split())
    text = lead(results)
    assert "This compares mean models" in text
    assert "never communicate" in text


def test_a_local_model_has_the_batch_statistics_of_its_share():
    torch.manual_seed(0)
    x = torch.randn(2, 50, 3) + torch.tensor([-2.0, 2.0]).view(2, 1, 1)
    y = torch.randint(2, (2, 50))
    shares = list(map(TensorDataset, x, y))
    problem = {"model": nn.Sequential(nn.BatchNorm1d(3), nn.Linear(3, 2)), "data": (shares, shares), "batch_size": 10}
    results = run(workers=2, repeats=1, problem=problem, arms=["sgd"], save_models="all")
    for worker in range(2):
        torch.testing.assert_close(results.model("sgd", worker=worker)[0].running_mean, x[worker].mean(dim=0))


class MergesNewest(gossim.Algorithm):
    weighted = True

    def worker(self, w):
        while True:
            for message in list(w.receive())[-1:]:
                w.merge(message)
            yield from w.local_steps(1)
            w.alpha /= 2
            w.send(w.random_peer(), w.x, alpha=w.alpha)


def test_weight_that_stays_in_flight_is_diagnosed():
    results = run(arms={"drained": {"algorithm": MergesNewest}, "pull": PULL}, repeats=1)
    assert set(results.diagnosis()["arm"]) == {"drained"}
    assert "no worker has merged" in lead(results)
    assert "Σα stayed 1" not in str(results)


@pytest.mark.parametrize("dtype", ["float32", "float64"])
def test_results_at_the_rounding_error_are_marked(dtype):
    data = {"name": "diabetes", "standardize": True, "partition": "disjoint"}
    problem = {"model": "linear", "data": data, "l2": 2, "batch_size": "all"}
    scenario = {"workers": 4, "topology": "ring", "until": {"steps": 400}, "problem": problem, "dtype": dtype}
    scenario |= {"optimizer": {"learning_rate": 0.013}, "probe": {"suboptimality": True}}
    results = gossim.run(scenario | {"arms": ["gradient_tracking", "extra"]})
    assert ("dtype: float64" in lead(results)) == (dtype == "float32")


@pytest.mark.parametrize(
    "options",
    [
        ["--set", "title=my run"],
        ["--set", "arms.allreduce.optimizer.learning_rate=1e38"],
        pytest.param(["--vary", "optimizer.learning_rate=0.5,1e38"], marks=pytest.mark.slow),
    ],
)
def test_the_screen_fits_and_its_command_works_when_pasted(options, tmp_path, monkeypatch):
    monkeypatch.setattr("gossim.runner.tuning.stages.RATE_SEEDS", 1)
    (tmp_path / "my file.yaml").write_text(yaml.safe_dump(SCENARIO | {"repeats": 1}, sort_keys=False))
    printed = gossim_command("run", "my file.yaml", *options, cwd=tmp_path).stdout
    (command,) = re.findall(r"gossim ((?:run|tune) .*)", printed.replace("\\\n", ""))
    assert max(len(line) for line in printed.splitlines() if "gossim " not in line and "runs" not in line) <= 80
    pasted = gossim_command(*shlex.split(command), cwd=tmp_path)
    assert pasted.returncode == 0, pasted.stderr


def test_tune_needs_no_grid_and_set_supplies_a_required_key(tmp_path):
    incomplete = {key: value for key, value in SCENARIO.items() if key != "workers"}
    (tmp_path / "file.yaml").write_text(yaml.safe_dump(incomplete | {"arms": {"pull": PULL}}))
    done = gossim_command("tune", "file.yaml", "--set", "workers=2", "--out", "out", cwd=tmp_path)
    assert done.stdout.startswith('The arm "pull" reaches'), done.stderr
    assert gossim.Results.open(tmp_path / "out").scenario.arms["pull"].optimizer.learning_rate > 0.5


def test_a_varied_learning_rate_never_passes_over_the_best_baseline():
    fast = {"algorithm": "allreduce", "optimizer": {"learning_rate": 1.5}}
    results = run(arms={"pull (lr=0.5)": PULL, "sync (lr=0.5)": "allreduce", "sync (lr=1.5)": fast}, repeats=1)
    verdict, _, worst = lead(results).partition("For comparison")
    assert "sync (lr=1.5)" in verdict
    assert "sync (lr=0.5)" not in verdict
    assert "sync (lr=0.5)" in worst


def test_the_table_of_a_sweep_has_no_score_for_a_failed_arm(tmp_path):
    crash = {"faults": [{"name": "crash", "workers": [1], "at_s": 1}], "sweep": {"workers": [4]}}
    scenario = SCENARIO | crash | {"arms": ["sgd", "allreduce"], "target": None, "repeats": 1}
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(scenario))
    assert re.search(r"allreduce +failed", gossim_command("sweep", "s.yaml", "--jobs=1", cwd=tmp_path).stdout)


def test_a_narrowly_missed_target_does_not_look_reached():
    bowl = {"model": {"name": "quadratic", "dim": 1, "condition_number": 1, "start": 2.0004, "optimum": 0}}
    scenario = {"workers": 1, "until": {"steps": 1}, "problem": bowl, "optimizer": {"learning_rate": 0.5}}
    assert "loss 0.5002" in lead(gossim.run(scenario | {"arms": ["sgd"], "target": {"train_loss": 0.5}}))


def test_a_missed_target_on_the_own_models_compares_the_own_models():
    results = run(target={"own_test_loss": 0.001}, probe={"every_s": 5, "own_models": True})
    assert '"pull" ends at own test loss' in lead(results)


def test_an_arm_does_not_lose_by_a_measure_that_it_lacks():
    bowl = PULL | {"problem": {"model": {"name": "quadratic", "dim": 2, "condition_number": 1}, "data": None}}
    results = run(arms={"pull": PULL, "bowl": bowl}, target=None)
    assert "not comparable" in str(results)


def row(results, arm):
    return re.search(rf"(?m)^{re.escape(arm)}  .*", str(results))[0]


def test_the_best_arm_meets_the_baseline_in_any_order_and_a_cell_describes_its_row():
    arms = {"local": {"name": "local_sgd", "period": 4}, **SCENARIO["arms"]}
    forward, backward = (str(run(arms=dict(order(arms.items())), repeats=5)) for order in (list, reversed))
    assert lead(forward) == lead(backward)
    assert re.match(r'The arm "pull" reaches .* faster than allreduce', lead(forward))
    assert all(row(forward, arm) == row(backward, arm) for arm in arms)
    assert "× faster" in row(forward, "pull")
    assert "baseline" in row(forward, "allreduce")


def test_after_a_crash_the_report_has_the_same_answer_and_no_error_is_repeated_per_seed(tmp_path):
    faults = [{"name": "crash", "workers": [1], "at_s": 1}]
    arms = {"push": {"name": "gosgd_push", "push_probability": 0.5}, "allreduce": "allreduce"}
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(SCENARIO | {"faults": faults, "arms": arms}))
    done = gossim_command("run", "s.yaml", "--report", "--jobs", "1", cwd=tmp_path)
    assert done.stderr.count("heartbeat_timeout_s") == 1
    assert "likewise in 2 more seeds" in done.stderr
    page = (tmp_path / "runs/s/report.html").read_text(encoding="utf-8")
    assert "allreduce failed in 3 of 3 seeds" in done.stdout.splitlines()[0]
    assert done.stdout.splitlines()[0] in html.unescape(page)
    assert "faster than allreduce" not in page


def test_arms_that_miss_the_target_are_compared_by_its_measure():
    problem = SCENARIO["problem"] | {"data": {"name": "digits", "partition": {"name": "shards", "per_worker": 1}}}
    slow = {"algorithm": "allreduce", "optimizer": {"learning_rate": 0.02}}
    arms = {"rounds": "dpsgd", "silent": "sgd", "slow": slow}
    probe = {"every_s": 5, "own_models": True}
    results = run(problem=problem, arms=arms, probe=probe, target={"own_test_loss": 2.0}, repeats=5)
    losses = results.summary()["test_loss"]
    assert losses["silent"] < losses["slow"]
    assert "worse at the end" in row(results, "silent")


def test_a_first_arm_with_another_loss_does_not_prevent_the_comparison():
    problem = {"model": {"name": "quadratic", "optimum": {"distribution": "norm", "loc": 2}}}
    arms = {"single": {"algorithm": "sgd", "workers": 1}, **SCENARIO["arms"]}
    results = run(problem=problem, arms=arms, target=None, optimizer={"learning_rate": 0.1}, repeats=1)
    assert all(arm in lead(results).split(". ")[0] for arm in SCENARIO["arms"])


def test_the_best_arm_is_named_although_one_of_its_seeds_collapsed():
    results = run(target=None)
    probes = results.probes
    probes.loc[probes.eval("arm == 'pull' and seed == 0 and time_s > 3"), ["train_loss", "test_accuracy"]] = 2.3, 0.1
    expected = (
        r'The arm allreduce ends at test loss \S+ Another arm has the best median: "pull" .* collapsed in 1 of 3 seeds'
    )
    assert re.match(expected, lead(results))


CRASH = {"name": "crash", "workers": [1], "at_s": 1, "back_after_s": 1, "parameters": "kept"}


@pytest.mark.parametrize(
    ("first", "second", "key", "values"),
    [
        ({}, {"faults": [CRASH]}, "faults", ("none", "crash")),
        ({"faults": [CRASH]}, {"faults": [CRASH | {"at_s": 2}]}, "faults.0.at_s", ("1", "2")),
        ({}, {"problem": {"batch_size": [32, 32, 32, 8]}}, "batch_size", ("32", "[32, 32, 32, 8]")),
    ],
)
def test_a_list_in_which_two_arms_differ_is_shown_with_its_values(first, second, key, values):
    push = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
    text = lead(run(arms={"a": push | first, "b": {"algorithm": "sgd"} | second}, repeats=1))
    shown = re.search(rf'"(.)" and "(.)" differ in the setting {key} \((.*?) vs (.*?)\)\.', text)
    value_of = {shown[1]: shown[3], shown[2]: shown[4]}
    assert (value_of["a"], value_of["b"]) == values


def test_a_list_is_not_shown_cut_to_the_smaller_cluster():
    text = lead(run(arms={"a": PULL | {"workers": 8}, "b": PULL | {"compute": {"stragglers": []}}}, repeats=1))
    assert '"compute.stragglers"' in text


@pytest.mark.parametrize("arms", [SCENARIO["arms"], ["allreduce"]])
def test_an_arm_that_ends_at_the_target_has_not_missed_it(arms):
    final = run().probes.query("arm == 'allreduce' and seed == 0")["test_loss"].iloc[-1]
    results = run(target={"test_loss": final + 1e-4, "hold_probes": 4}, arms=arms, repeats=1)
    assert "allreduce (1 seed) end at the target, but are too short" in lead(results)
    assert "miss" not in str(results)


def printed_sweep(folder, grid, **changes):
    scenario = SCENARIO | {"repeats": 1, "sweep": grid} | changes
    (folder / "s.yaml").write_text(yaml.safe_dump(scenario, sort_keys=False))
    return " ".join(gossim_command("sweep", "s.yaml", "--jobs=1", cwd=folder).stdout.split())


def test_a_sweep_names_misses_divergences_and_arms_with_their_own_value(tmp_path):
    arms = {"own": PULL | {"optimizer": {"learning_rate": 0.5}}, "allreduce": "allreduce"}
    grid = {"optimizer.learning_rate": [0.5, 0.01, 1e300], "target.test_loss": [1.7, 1.8]}
    text = printed_sweep(tmp_path, grid, arms=arms)
    assert re.findall(r"allreduce (\S+) (missed|diverged) ", text) == 2 * [("0.01", "missed"), ("1e+300", "diverged")]
    assert len(re.findall(r"\bown 0\.5 \S+ s ", text)) == 2  # one row in each block, with its own rate
    text = printed_sweep(
        tmp_path,
        {"network.latency_s": [0, 0.1]},
        arms={"own": PULL | {"network": {"latency_s": 0.01}}, "allreduce": "allreduce"},
    )
    assert re.findall(r"(\S+) do not apply to (.*?):", text) == [("network.latency_s", "own")]


def test_a_sweep_shows_the_durations_beside_final_losses_if_they_differ(tmp_path):
    grid = {"compute.stragglers.0.factor": [2, 50]}
    text = printed_sweep(tmp_path, grid, target=None, until={"steps": 4}, arms=["allreduce"])
    assert float(re.search(r"after \S+ s and (\S+) s", text)[1]) == 4 * 50 * 0.1
    assert "after" not in printed_sweep(tmp_path, grid, target=None)


def test_a_stored_run_knows_that_its_model_only_predicts_the_mean(tmp_path):
    table = tmp_path / "table.csv"
    table.write_text("x,y\n" + "0,9.5\n0,10.5\n" * 100)
    problem = {"model": "linear", "data": {"name": "csv", "file": str(table), "target": "y"}, "batch_size": 32}
    changes = {"problem": problem, "target": None, "arms": {"pull": PULL}, "repeats": 1, "until": {"time_s": 20}}
    gossim.run(SCENARIO | changes | {"optimizer": {"learning_rate": 0.1}}, tmp_path / "run", figures=False)
    table.unlink()
    assert "did not beat a constant prediction" in lead(gossim.Results.open(tmp_path / "run"))


def test_a_silent_loser_and_a_slow_ring_are_named():
    arms = {"allreduce": "allreduce", "sgd": {"algorithm": "sgd", "optimizer": {"learning_rate": 0.02}}}
    network = SCENARIO["network"] | {"latency_s": 0.05}
    text = " ".join(str(run(arms=arms, network=network, repeats=1, target=None)).split())
    assert "The workers of sgd never communicate" in text
    assert "The ring all-reduce of allreduce does not overlap" in text
    assert " ring" not in str(run())


def test_the_arm_that_idles_most_is_explained_although_it_is_a_third_and_ends_early():
    arms = SCENARIO["arms"] | {"backup": {"algorithm": {"name": "allreduce", "backup": 1}}}
    results = run(arms=arms, target=None, until={"steps": 10}, repeats=1)
    idle = results.summary().loc["allreduce", "idle_share"]
    assert float(re.search(r"allreduce spends (\d+)% of the time waiting", lead(results))[1]) == pytest.approx(
        100 * idle, abs=2
    )


def test_with_equal_work_a_third_arm_that_ends_first_is_named():
    arms = {"allreduce": "allreduce", "local": {"name": "local_sgd", "period": 2}, "pull": PULL}
    results = run(arms=arms, target=None, until={"steps": 10}, repeats=1)
    assert f'"pull" ends first, after {results.summary().loc["pull", "time_s"]:.3g} s' in lead(results)


@pytest.mark.parametrize(
    ("other", "has_note"),
    [
        ({"algorithm": {"name": "gosgd_pull", "pull_probability": 0.1}}, True),
        (PULL | {"workers": 2}, True),
        (PULL | {"optimizer": {"momentum": 0.5}}, True),
        (PULL | {"problem": {"batch_size": 8}}, True),
        (PULL | {"network": {"latency_s": 0.1}}, False),
    ],
)
def test_a_shared_rate_is_noted_if_the_arms_differ_in_what_moves_the_best_rate(other, has_note):
    results = run(arms={"pull": PULL, "other": other}, repeats=1, until={"time_s": 1})
    assert ("may favor" in " ".join(str(results).split())) == has_note


@pytest.mark.parametrize(("at_s", "has_note"), [(1, True), (100, False)])
def test_the_failure_detector_is_noted_if_it_has_kept_an_arm_going(at_s, has_note):
    faults = [{"name": "crash", "workers": [1], "at_s": at_s}]
    results = run(arms=["allreduce", "sgd"], faults=faults, heartbeat_timeout_s=0.5, repeats=1)
    assert ("(heartbeat_timeout_s) lets allreduce continue" in " ".join(str(results).split())) == has_note


@pytest.mark.parametrize(("names", "is_said"), [(("B1", "B10"), False), (("B1", "B100"), True), (("a", "b"), True)])
def test_a_difference_that_the_names_show_is_not_repeated(names, is_said):
    arms = {
        names[0]: {"algorithm": "allreduce", "problem": {"batch_size": 1}},
        names[1]: {"algorithm": "adpsgd", "problem": {"batch_size": 10}},
    }
    assert ("differ in the setting batch_size" in lead(run(arms=arms, repeats=1, until={"time_s": 1}))) == is_said


def test_scoring_the_own_models_changes_no_probe():
    assert run().probes.equals(run(probe={"every_s": 0.25, "final_own_models": False}).probes)
