"""Running again after an edit computes only what the edit affects, loses nothing, and gives fresh tables."""

from __future__ import annotations

import itertools
import shutil
from pathlib import Path

import pytest
import yaml
from pandas.testing import assert_frame_equal

import gossim
from gossim.tables.columns import TABLES
from support.commands import gossim_command
from support.scenarios import BASE
from support.stored import delete_final_run

pytestmark = pytest.mark.system

ARMS = {"shared": "dpsgd", "own": {"algorithm": "allreduce", "optimizer": {"learning_rate": 0.2}}}
FIRST = BASE | {"arms": ARMS, "repeats": 2, "save_models": "mean", "until": {"steps": 10}}
THIRD = {"algorithm": "sgd", "probe": {"running_average": True}}


def assert_fresh(path, data):
    stored = gossim.Results.open(path)
    fresh = gossim.run(data, quiet=True)
    for name in TABLES:
        assert_frame_equal(getattr(stored, name), getattr(fresh, name), check_exact=True)
    assert_frame_equal(stored.summary(), fresh.summary())


def command(data, *words):
    Path("s.yaml").write_text(yaml.safe_dump(data, sort_keys=False), encoding="utf-8")
    done = gossim_command(words[0], "s.yaml", "--jobs", "1", *words[1:], cwd=Path.cwd())
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("out", [[], ["--out", "out"]])
def test_edits_in_a_row(out, computed):
    edits = [
        ({}, "s", 4),
        ({"title": "mine"}, "s", 0),
        ({"repeats": 3}, "s", 2),
        ({"arms": {"third": THIRD} | ARMS}, "s", 3),
        ({"arms": ARMS | {"third": THIRD}}, "s", 0),
        ({"optimizer": {"learning_rate": 0.1}}, "s-2", 6),
        ({"optimizer": BASE["optimizer"]}, "s", 0),
        ({"target": {"train_loss": 1.0}}, "s-3", 0),
        ({"target": {"train_loss": 1e-9}}, "s-4", 0),
        ({"arms": {"renamed": ARMS["own"]}}, "s-5", 0),
        ({"workers": 5}, "s-6", 3),
        ({"seed": 1}, "s-7", 3),
    ]
    data = FIRST | {"until": {"steps": 4}}
    kept = set()
    for edit, name, count in edits:
        data = data | edit
        computed.clear()
        command(data, "run", "--quiet", *out)
        assert len(computed) == count, edit
        assert_fresh("out" if out else Path("runs", name), data)
        stored = {path.read_bytes() for path in Path("out" if out else "runs").rglob("probes.parquet")}
        assert kept <= stored
        kept = stored


def test_nothing_from_before_a_forced_run_is_reused(computed):
    command(FIRST | {"repeats": 3}, "run")
    command(FIRST, "run")
    command(FIRST, "run", "--force")
    assert len(computed) == 6 + 4
    command(FIRST | {"repeats": 3, "target": {"train_loss": 1.0}}, "run")
    assert len(computed) == 6 + 4 + 2


def test_nothing_from_another_version_is_reused(computed):
    gossim.run(FIRST, "run", figures=False)
    manifest = Path("run/manifest.json")
    manifest.write_text(manifest.read_text("utf-8").replace(gossim.__version__, "0.5.0"), "utf-8")
    gossim.run(FIRST | {"repeats": 3}, "run", figures=False)
    assert len(computed) == 4 + 6


def test_a_diverged_run_is_kept(computed):
    with pytest.raises(gossim.RunError):
        gossim.run(BASE | {"optimizer": {"learning_rate": 1e90}}, "runs/s", figures=False)
    command(BASE, "run")
    assert gossim.Results.open("runs/s").manifest["runs"][0]["status"] == "diverged"
    assert_fresh("runs/s-2", BASE)


def test_a_run_whose_model_a_new_arm_starts_from_stays_in_place(computed):
    data = FIRST | {"problem": {"model": "logistic", "data": "digits", "batch_size": 4}}
    model = gossim.run(data, "runs/s", figures=False).model_path("own")
    command(data | {"arms": ARMS | {"warm": {"algorithm": "sgd", "problem": {"start_from": str(model)}}}}, "run")
    assert len(computed) == 4 + 2
    assert "warm" in gossim.Results.open("runs/s-2").scenario.arms


def test_a_rejected_edit_leaves_the_run_in_place(computed):
    gossim.run(FIRST, "run", figures=False)
    with pytest.raises(gossim.InputError, match="holds a complete run"):  # another kind of work
        gossim.tune(FIRST, {"optimizer.learning_rate": [0.1, 0.2]}, "run")
    with pytest.raises(gossim.InputError, match="jobs"):
        gossim.run(FIRST | {"repeats": 3}, "run", jobs=-1)
    assert_fresh("run", FIRST)


@pytest.mark.sample("0", "5")
@pytest.mark.parametrize("moved", [0, 1, 5, 11])
def test_an_interrupted_extension_continues(moved, computed, monkeypatch):
    gossim.run(FIRST, "run", figures=False)
    Path("run/notes.txt").touch()
    calls = itertools.count()

    def rename(path, target):
        if next(calls) == moved:
            raise KeyboardInterrupt
        path.rename(target)

    monkeypatch.setattr("gossim.tables.earlier_runs.rename", rename)
    with pytest.raises(KeyboardInterrupt):
        gossim.run(FIRST | {"repeats": 3}, "run", figures=False)
    gossim.run(FIRST | {"repeats": 3}, "run", figures=False)
    assert len(computed) == 6
    assert Path("run/notes.txt").exists()
    assert_fresh("run", FIRST | {"repeats": 3})
    assert_fresh("run/earlier/1", FIRST)


def test_a_search_is_extended_by_an_arm_and_repeated_with_another_grid(computed):
    data = BASE | {"arms": ["dpsgd"]}
    command(data, "tune", "--seeds", "1", "--over", "optimizer.learning_rate=0.1,0.2")
    data["arms"] = ["dpsgd", "allreduce"]
    command(data, "tune", "--seeds", "1", "--over", "optimizer.learning_rate=0.1,0.2")
    assert len(computed) == 3 + 3
    command(data, "tune", "--seeds", "1", "--over", "optimizer.learning_rate=0.001,0.1,0.2")
    assert len(computed) == 3 + 3 + 2
    fresh = gossim.tune(data, {"optimizer.learning_rate": [0.001, 0.1, 0.2]}, seeds=1, quiet=True)
    assert_frame_equal(gossim.Results.open("runs/s,tuned-2").probes, fresh.results.probes)


def test_a_run_names_its_successor(computed, caplog):
    for workers, older, latest in ((4, None, "s"), (5, "s", "s-2"), (4, "s-2", "s")):
        command(FIRST | {"workers": workers}, "run")
        caplog.clear()
        gossim.Results.open(f"runs/{latest}")
        assert not caplog.messages
        if older:
            gossim.Results.open(f"runs/{older}")
            assert caplog.messages[0].endswith(str(Path("runs", latest)))


def test_models_are_stored_once(computed):
    for repeats in (1, 2, 3):
        gossim.run(FIRST | {"repeats": repeats}, "run")
    assert len({path.stat().st_ino for path in Path("run").rglob("*.safetensors")}) == 2 * 3


def test_a_sweep_takes_tasks_from_its_earlier_forms(computed):
    for repeats in (2, 3):
        grown = gossim.sweep(FIRST | {"repeats": repeats}, {"workers": [2, 3]}, "sweep", jobs=1)
    assert len(computed) == 2 * 2 * 3
    assert_frame_equal(grown.table, gossim.sweep(FIRST | {"repeats": 3}, {"workers": [2, 3]}, jobs=1).table)


def test_an_unfinished_search_accepts_an_edit_and_still_supplies_trials(computed):
    gossim.tune(BASE, {"optimizer.learning_rate": [0.1, 0.2]}, "run", seeds=1)
    delete_final_run("run")
    shutil.rmtree("run/figures")
    gossim.tune(BASE, {"optimizer.learning_rate": [0.1, 0.2, 0.3]}, "run", seeds=1)
    assert len(computed) == 3 + 2


def test_the_grid_of_an_arm_without_the_slow_worker_is_widened():
    compute = {"time_s": 0.1, "stragglers": [{"workers": [3], "factor": 4}]}
    data = BASE | {"compute": compute, "arms": {"all": "dpsgd", "few": {"algorithm": "dpsgd", "workers": 2}}}
    key = "optimizer.learning_rate"
    assert gossim.tune(data, {key: [0.001, 0.004]}, seeds=1, widen=True, quiet=True).chosen["few"][key] > 0.004
