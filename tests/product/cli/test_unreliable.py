"""One edit makes the cluster of `straggler` unreliable. It then runs, at the latest after one line is pasted."""

import json
import shlex

import pytest

import gossim
from support.commands import gossim_command

pytestmark = pytest.mark.system

SHORT = ["--set=repeats=1", "--set=until.time_s=10", "--jobs=1", "--out=out"]
CRASH = "faults=[{name: crash, workers: [3], at_s: 1}]"
EDITS = {
    "loss": "network.loss=0.05",
    "partition": "network.partitions=[{from_s: 1, until_s: 4, groups: [[0, 1, 2, 3], [4, 5, 6, 7]]}]",
    "crash": CRASH,
    "crash of the only worker": "faults=[{name: crash, workers: [0], at_s: 1}]",
    "recovery": "faults=[{name: crash, workers: [3], at_s: 1, back_after_s: 2}]",
    "churn": "faults=[{name: churn, mean_up_s: 10, mean_down_s: 1}]",
}


def with_pasted_line(folder, *arguments):
    rejected = gossim_command(*arguments, *SHORT, cwd=folder)
    assert rejected.returncode == 2
    done = gossim_command(*arguments, *SHORT, *shlex.split(rejected.stderr.splitlines()[-1]), cwd=folder)
    assert done.returncode == 0, rejected.stderr + done.stderr


def assert_trains_to_the_end(run, arms=4):
    steps = gossim.Results.open(run).probes.pivot(index="time_s", columns="arm", values="gradient_steps")
    assert (steps.loc[10] > steps.loc[4]).sum() == arms


@pytest.mark.parametrize("edit", EDITS)
def test_every_arm_runs_with_the_pasted_line(edit, folder):
    with_pasted_line(folder, "run", "straggler", "--set", EDITS[edit])
    assert_trains_to_the_end(folder / "out")


def test_jitter_needs_no_further_edit_and_names_a_better_collective(folder):
    jitter = "--set=network.jitter_s={distribution: expon, scale: 0.01}"
    done = gossim_command("run", "straggler", jitter, *SHORT, cwd=folder)
    assert "`collective: tree`" in done.stderr
    assert_trains_to_the_end(folder / "out")


def test_the_line_suits_an_edited_file_and_varied_arms(folder):
    data = gossim.load("straggler").written() | {"faults": [{"name": "crash", "workers": [3], "at_s": 1}]}
    (folder / "mine.yaml").write_text(json.dumps(data))
    with_pasted_line(folder, "run", "mine.yaml", "--vary=problem.batch_size=2,4")
    assert_trains_to_the_end(folder / "out", arms=8)


@pytest.mark.parametrize(
    ("name", "values"), [("run", "--vary=network.loss=0,0.05"), ("sweep", "--set=sweep={network.loss: [0, 0.05]}")]
)
def test_the_line_suits_a_varied_loss(name, values, folder):
    with_pasted_line(folder, name, "straggler", values)


def test_a_varied_detector_needs_no_line(folder):
    gossim_command("run", "straggler", "--set", CRASH, "--vary", "heartbeat_timeout_s=1,2", *SHORT, cwd=folder)
    assert_trains_to_the_end(folder / "out", arms=8)


@pytest.mark.parametrize("latency_s", [0.001, 0.4])
def test_the_line_changes_nothing_before_the_first_failure(latency_s, folder):
    data = {"name": "digits", "partition": {"name": "dirichlet", "alpha": 0.3}}
    algorithms = {
        "fedavg": {"name": "local_sgd", "period": "2 epochs", "clients_per_round": 3},
        "adpsgd": {"name": "adpsgd"},
        "pull": {"name": "gosgd_pull", "pull_probability": 0.5},
    }
    healthy = {
        "workers": 6,
        "until": {"time_s": 60},
        "problem": {"model": "logistic", "data": data, "batch_size": 16},
        "optimizer": {"learning_rate": 0.1},
        "compute": {"time_s": 0.1},
        "network": {"latency_s": latency_s, "bandwidth_bytes_per_s": 1e4, "sharing": "fair"},
        "arms": {name: {"algorithm": algorithm} for name, algorithm in algorithms.items()},
    }
    crash = {"faults": [{"name": "crash", "workers": [2], "at_s": 59.9}]}
    (folder / "mine.yaml").write_text(json.dumps(healthy | crash))
    line = gossim_command("run", "mine.yaml", cwd=folder).stderr.splitlines()[-1]
    changes = dict(word.split("=") for word in shlex.split(line)[1::2])
    pasted = gossim.load(healthy).override(crash | {key: float(value) for key, value in changes.items()})

    expected, found = (gossim.run(each, gradients=False, quiet=True).summary() for each in (healthy, pasted))
    assert list(found["gradient_steps"]) == pytest.approx(list(expected["gradient_steps"]), rel=0.02)


def test_no_line_is_offered_that_would_not_be_enough(folder):
    done = gossim_command("run", "straggler", "--set", CRASH, "--set=optimizer.learning_rate=-1", cwd=folder)
    assert done.returncode == 2
    assert "To run every arm" not in done.stderr
