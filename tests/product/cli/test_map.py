"""`gossim map` finds the soonest family in each cell, and rejects bad input before it runs anything."""

from __future__ import annotations

import json
import math

import pandas as pd
import pytest
import yaml

import gossim
from gossim.analysis import per_seed
from support.commands import gossim_command
from support.rankings import keep_entrants
from support.scenarios import BASE

TASK = BASE | {
    "until": {"time_s": 4},
    "target": {"train_loss": 0.01},
    "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 0}},
    "compute": {"time_s": 0.1},
    "probe": {"every_s": 0.05},
    "network": {"latency_s": 0.05, "bandwidth_bytes_per_s": None},
}


@pytest.mark.slow
@pytest.mark.draws
def test_a_task_without_noise_gains_nothing_from_communication(tmp_path):
    (tmp_path / "task.yaml").write_text(yaml.safe_dump(TASK))
    done = gossim_command(
        "map", "task.yaml", "--factors=1", "--bandwidths=1kB/s", "--seeds=5", "--jobs=1", cwd=tmp_path
    )
    assert done.returncode == 0, done.stderr
    out = tmp_path / "runs" / "task,map"
    persistent, random = pd.read_csv(out / "map.csv").drop(columns="stragglers").to_dict("records")
    assert str(persistent) == str(random)  # without stragglers, both are one cell
    times = {name: persistent[f"{name.lower().replace(' ', '_')}_s"] for name in ("gossip", "local SGD", "synchronous")}
    assert times[persistent["soonest"]] == min(times.values()) >= persistent["one_worker_s"]
    assert not persistent["beats_controls"]
    assert (out / "figures" / "map.png").is_file()


NOISY = TASK | {
    "until": {"time_s": 12},
    "target": {"train_loss": 0.05, "hold_probes": 2},
    "problem": {"model": {"name": "quadratic", "dim": 4, "gradient_noise": 0.5}},
    "compute": BASE["compute"],
    "probe": {"every_s": 0.1},
}


@pytest.fixture
def few_entrants(monkeypatch, short_samples):
    keep_entrants(monkeypatch, "gosgd_push", "sync_best", "sync_backup", "one_worker")


def mapped(folder, *options):
    (folder / "task.yaml").write_text(yaml.safe_dump(NOISY))
    done = gossim_command("map", "task.yaml", "--out=map", *options, cwd=folder)
    assert done.returncode == 0, done.stderr
    return pd.read_csv(folder / "map" / "map.csv"), done.stderr


@pytest.mark.slow
def test_the_times_of_a_cell_are_those_of_full_runs(tmp_path):
    """The map stops at the target, and adds seeds in steps. `gossim run` does neither."""
    table, _ = mapped(tmp_path, "--vary=network.latency_s=50ms", "--vary=slowdown=4", "--jobs=1")
    (row,) = table.to_dict("records")
    assert (row["network.latency_s"], row["slowdown"]) == (0.05, 4)
    (cell,) = (tmp_path / "map" / "cells").iterdir()
    runs = per_seed(gossim.run(cell / "scenario.yaml", figures=False, quiet=True)).reset_index()
    for name, finalist in json.loads((cell / "cell.json").read_text())["finalists"].items():
        times = runs[runs["arm"] == name]["time_to_model_s"].fillna(math.inf).iloc[: len(finalist["times_s"])]
        assert finalist["times_s"] == pytest.approx(times.tolist())
    soonest = runs[runs["arm"] == row["soonest"]]["time_to_model_s"].fillna(math.inf).iloc[: row["seeds"]]
    assert row[f"{row['soonest'].lower().replace(' ', '_')}_s"] == pytest.approx(soonest.median())


@pytest.mark.slow
@pytest.mark.usefixtures("few_entrants")
def test_a_map_is_extended_and_does_not_depend_on_the_processes(tmp_path):
    for name in ("stepwise", "whole"):
        (tmp_path / name).mkdir()
    mapped(tmp_path / "stepwise", "--vary=workers=2", "--seeds=4", "--jobs=1")
    stepwise, _ = mapped(tmp_path / "stepwise", "--vary=workers=2,3", "--seeds=5", "--jobs=1")
    whole, _ = mapped(tmp_path / "whole", "--vary=workers=2,3", "--seeds=5", "--jobs=2")
    pd.testing.assert_frame_equal(stepwise, whole)
    _, progress = mapped(tmp_path / "whole", "--vary=workers=3", "--seeds=5", "--jobs=1")
    assert "cell 1 of" not in progress
    changed = ("map", "task.yaml", "--out=map", "--vary=workers=3", "--set=until.time_s=13")
    refused = gossim_command(*changed, cwd=tmp_path / "whole")
    assert refused.returncode == 2
    assert "until.time_s was 12" in " ".join(refused.stderr.split())


@pytest.mark.slow
@pytest.mark.usefixtures("few_entrants")
def test_a_cell_of_the_default_grid_is_a_run_and_follows_more_seeds(tmp_path):
    options = ("--factors=1", "--bandwidths=1kB/s", "--jobs=1")
    for seeds in (2, 3):
        table, _ = mapped(tmp_path, *options, f"--seeds={seeds}")
        runs = per_seed(gossim.Results.open(tmp_path / "map" / "cells" / "equal,bandwidth=1000")).reset_index()
        times = runs[runs["arm"] == "synchronous"]["time_to_model_s"].fillna(math.inf)
        assert len(times) == seeds
        assert times.median() == pytest.approx(table["synchronous_s"][0])
    _, progress = mapped(tmp_path, *options, "--seeds=3")
    assert "cell 1 of" not in progress


@pytest.mark.slow
@pytest.mark.usefixtures("few_entrants")
def test_a_target_that_needs_no_training_has_a_warning(tmp_path):
    _, warnings = mapped(tmp_path, "--vary=target.train_loss=100", "--seeds=2", "--jobs=1")
    assert "the target is met before any training" in " ".join(warnings.split())


@pytest.mark.parametrize(
    ("option", "error"),
    [
        ("--factors=0.5", "must be finite numbers >= 1"),
        ("--factors=1,x", "must be numbers separated by commas"),
        ("--bandwidths=0", "must be finite numbers > 0"),
        ("--bandwidths=5ms", "--bandwidths 5ms"),
        ("--set=target=null", "target: is required"),
        ("--vary=network.latency=1ms,5ms", "unknown key; 'latency_s'"),
        ("--vary=network.latency_s=1ms,5kB", "is not a unit of"),
        ("--vary=network.latency_s=1ms,0.001", "is given twice"),
        ("--vary=slowdwn=2", "did you mean 'slowdown'"),
        ("--vary=slowdown=0.5", "must be a finite number >= 1"),
        ("--vary=stragglers=random", "needs the key slowdown"),
        ("--vary=slowdown=2 --vary=compute.stragglers=[]", "which replaces the stragglers"),
        ("--vary=workers=4,1", "at least 2 workers"),
        ("--vary=topology=ring,{'name':'ring'}", "have the same scenario"),
        ("--vary=seed=1,2", "every cell has the same seeds"),
        ("--vary=optimizer.learning_rate=1,2", "it is tuned in every cell"),
        ("--vary=workers=2,4 --factors=2", "write --vary slowdown=2"),
        ("--vary=workers=2,4 --set=workers=3", "is also set to a single value"),
        ("--out=.", "holds other files and no map"),
    ],
)
def test_bad_input_writes_nothing(option, error, tmp_path):
    (tmp_path / "task.yaml").write_text(yaml.safe_dump(TASK))
    done = gossim_command("map", "task.yaml", *option.split(), cwd=tmp_path)
    assert done.returncode == 2
    assert error in " ".join(done.stderr.split())
    assert [path.name for path in tmp_path.iterdir()] == ["task.yaml"]
