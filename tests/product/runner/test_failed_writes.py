"""Whichever write of a command fails, the command says so, and repeating it gives the bytes of an undisturbed one."""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from pathlib import Path

import pytest
import yaml

import gossim
from gossim import Results, RunError
from support.commands import gossim_command
from support.failing_disk import Command, before_changes, contents, differences, read_only, shrink_commands
from support.files import write_manifest
from support.scenarios import BASE

pytestmark = [
    pytest.mark.system,
    pytest.mark.draws,
    pytest.mark.skipif(os.name != "posix", reason="needs POSIX limits and permissions"),
]

ARMS = {name: {"algorithm": {"name": name}} for name in ("allreduce", "dpsgd")}
TASK = BASE | {
    "workers": 2,
    "until": {"time_s": 0.6},
    "problem": {"model": {"name": "quadratic", "dim": 2, "gradient_noise": 0}},
    "compute": {"time_s": 0.1},
    "probe": {"every_s": 0.2},
    "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None},
    "arms": ARMS,
}
SAVED = TASK | {"save_models": "all"}
ONE_ARM = {"arms": {"dpsgd": ARMS["dpsgd"]}, "save_models": "mean"}
FILES = {
    "run.yaml": SAVED,
    "diverging.yaml": SAVED | {"arms": {"wild": ARMS["dpsgd"] | {"optimizer": {"learning_rate": 1e300}}} | ARMS},
    "sweep.yaml": TASK | ONE_ARM | {"sweep": {"workers": [2, 3]}},
    "target.yaml": TASK | ONE_ARM | {"target": {"train_loss": 0.5}},
    "cluster.yaml": {key: TASK[key] for key in ("workers", "problem", "compute", "optimizer")},
}

RATES = ("--over", "optimizer.learning_rate=0.1,0.3", "--seeds", 1)
LINKS = ("--latency", 0, "--bandwidth", "1MB/s", "--seeds", 3)
COMMANDS = {
    "run": ("run", "run.yaml", "--checkpoint-every", 0, "--report", "--log", "csv"),
    "diverging run": ("run", "diverging.yaml"),
    "sweep": ("sweep", "sweep.yaml"),
    "tune": ("tune", "target.yaml", *RATES),
    "pruned tune": ("tune", "target.yaml", *RATES, "--prune"),
    "tuned sweep": ("tune", "sweep.yaml", *RATES, "--set", "target.train_loss=0.5", "--prune"),
    "map": ("map", "target.yaml", "--factors", 1, "--bandwidths", "1kB/s", "--seeds", 2),
    "rank": ("rank", "dpsgd", "--small"),
    "advise": ("advise", "steps.csv", *LINKS, "--model-size", "2MB"),
    "advise with training": ("advise", "cluster.yaml", *LINKS),
}


@pytest.fixture(autouse=True)
def cheap(monkeypatch, pretend):
    shrink_commands(monkeypatch, {key: TASK[key] for key in ("workers", "problem", "compute")})
    pretend.checkpoints_after(8)


@pytest.fixture
def home():
    """Return a folder with the input files. Unlike `tmp_path`, it can be reached by a user other than root."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name).resolve()
        for file, data in FILES.items():
            (folder / file).write_text(yaml.safe_dump(data, sort_keys=False))
        (folder / "steps.csv").write_text("rank,seconds\n0,1\n1,2\n")
        yield folder


def undisturbed(home, name, *options):
    command = Command(home, *COMMANDS[name], *options)
    assert command.status == (name == "diverging run"), command.errors
    return command


HOWS = ("once", "full", "killed")


def turns_of(how, numbers):
    """Return the changes that fail in this way if the ways take turns."""
    return numbers[HOWS.index(how) :: len(HOWS)]


@pytest.mark.slow
@pytest.mark.parametrize("name", COMMANDS)
@pytest.mark.parametrize("how", HOWS)
def test_a_failure_at_each_write(home, name, how):
    """A plain run fails at each write in each way. The other commands repeat its writes, so the ways take turns."""
    command = undisturbed(home, name)
    assert command.files_not_renamed() == []
    for number in command.writes() if name == "run" else turns_of(how, command.distinct_writes()):
        command.fail_at(number, how)


@pytest.mark.parametrize("is_stored", [False, True])
@pytest.mark.sample("False")
def test_a_failed_write_leaves_no_gap_in_the_table_of_a_tuned_sweep(home, is_stored):
    command = undisturbed(home, "tuned sweep")
    if is_stored:
        (command.out / "sweep.parquet").unlink()  # as after an interruption
        command = undisturbed(home, "tuned sweep")
    command.fail_at(min(n for n, (_, path) in enumerate(command.changes) if path.match("run/.lock")), "once")


@pytest.mark.sample("worker_1.safetensors-once")
@pytest.mark.parametrize(("file", "how"), [("worker_1.safetensors", "once"), ("1-0-under-way.part", "killed")])
def test_a_failure_at_the_last_write_of_a_file(home, file, how):
    command = undisturbed(home, "run")
    command.fail_at(max(n for n, (_, path) in enumerate(command.changes) if path.name == file), how)


def test_a_kill_while_a_search_is_recorded_leaves_no_temporary_file(home):
    command = undisturbed(home, "tune")
    command.fail_at(max(n for n, (_, path) in enumerate(command.changes) if path.name == "search.json"), "killed")


@pytest.mark.slow
@pytest.mark.parametrize("name", COMMANDS)
def test_files_that_are_cut_off(home, name):
    command = undisturbed(home, name)
    sizes = {len(content) for content in command.expected.values() if content}
    for size in {size.bit_length(): size for size in sorted(sizes)}.values():
        command.fail_above(size - 1)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["run", "sweep", "rank"])
def test_a_failure_at_each_deletion_of_force(home, name):
    first = undisturbed(home, name, "--force")
    command = undisturbed(home, name, "--force")
    assert differences(first.expected, command.expected) == []
    deletions = [number for number, (change, _) in enumerate(command.changes) if change in ("unlink", "rmdir")]
    for turn, number in enumerate(deletions):
        command.fail_at(number, ("once", "killed")[turn % 2])


@pytest.mark.slow
def test_advice_is_not_given_from_a_pilot_run_that_could_not_be_written(home):
    """The first arm of the pilot has finished its last seed, which is enough if the others have only diverged."""
    failed = []

    def fail_once(change, path):
        if change == "replace" and path.name == "0-4.part" and not failed:
            failed.append(path)
            raise OSError(28, "No space left")

    with before_changes(home / "out", fail_once):
        done = gossim_command(*COMMANDS["advise with training"], "--out=out", "--jobs=1", cwd=home)
    assert done.returncode == 1
    assert "pilot: cannot be written: No space left" in done.stderr
    assert (home / "out/advice.txt").read_text() == ""


def test_a_script_gets_a_run_error_that_is_also_an_os_error(tmp_path):
    def fail(change, path):
        if path.name == "sweep.parquet":
            raise OSError(28, "No space left")

    with before_changes(tmp_path, fail), pytest.raises(RunError, match="parquet: cannot be written: No space") as error:
        gossim.sweep(FILES["sweep.yaml"], out=tmp_path, jobs=1)
    assert error.value.errno == 28


# Lost models.


@pytest.mark.sample("worker")
@pytest.mark.parametrize(
    ("name", "lost"),
    [
        pytest.param("run", "models/1_dpsgd/seed_0/worker_1.safetensors", id="worker"),
        ("run", "models/0_allreduce/seed_0/mean.safetensors"),
        ("diverging run", "models/2_dpsgd/seed_0/mean.safetensors"),
        ("sweep", "points/*/models/0_dpsgd/seed_0/mean.safetensors"),
        ("tune", "models/0_dpsgd/seed_0/mean.safetensors"),
    ],
)
def test_a_lost_model_is_computed_again(home, name, lost, caplog):
    """This is how gossim 0.3.0 left a run after it had failed to write the model of its last task."""
    command = undisturbed(home, name)
    model = next(command.out.glob(lost))
    model.unlink()
    manifest = Results.open(model.parents[3]).manifest
    write_manifest(model.parents[3], manifest | {"status": "failed", "error": "out: cannot be written: Disk full"})
    kept = {path: path.stat().st_ino for path in command.out.rglob("*.safetensors") if path.parent != model.parent}
    command.check_repetition()
    assert {path: path.stat().st_ino for path in kept} == kept
    assert caplog.text.count("is computed again") == 1


@pytest.mark.slow
@pytest.mark.parametrize("how", HOWS)
def test_a_failure_at_each_write_that_restores_a_deleted_model(home, how):
    first = undisturbed(home, "run")
    shutil.rmtree(first.out / "models/1_dpsgd")
    command = undisturbed(home, "run")
    assert differences(first.expected, command.expected) == []
    for number in turns_of(how, command.writes()):
        command.fail_at(number, how)


@pytest.mark.slow
def test_edited_tables_are_not_taken_over_when_a_model_is_restored(home):
    command = undisturbed(home, "run")
    shutil.rmtree(command.out / "models/1_dpsgd")
    Results.open(command.out).probes.assign(train_loss=7.0).to_parquet(command.out / "probes.parquet")
    command.check_repetition()


@pytest.mark.parametrize(
    "sections",
    [
        {"faults": [{"name": "crash", "workers": [2], "at_s": 0.25}]},
        {"byzantine": [{"name": "sign_flipped", "workers": [2]}]},
    ],
)
def test_a_model_that_a_run_does_not_save_is_not_missed(tmp_path, sections):
    push = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
    data = SAVED | {"workers": 3, "arms": {"push": push}} | sections
    gossim.run(data, tmp_path, figures=False)
    assert not (tmp_path / "models/0_push/seed_0/worker_2.safetensors").exists()
    assert "resumed" not in gossim.run(data, tmp_path, figures=False).manifest


# --force.


@pytest.mark.sample("run-models")
@pytest.mark.parametrize(
    ("name", "folder"),
    [
        ("run", "models"),
        ("run", "models/1_dpsgd/seed_0"),
        ("run", "logs/csv"),
        ("run", "figures"),
        ("sweep", "points/*/models"),
        ("sweep", "points"),
        ("tune", "models"),
        ("tuned sweep", "points/*/run"),
        ("map", "cells/*"),
        ("map", "figures"),
        ("rank", "even"),
        ("advise", "16_bit"),
        ("advise with training", "run/trials"),
    ],
)
def test_force_deletes_nothing_if_a_folder_is_read_only(home, name, folder):
    command = undisturbed(home, name)
    before = {path: path.stat().st_mtime_ns for path in command.out.rglob("manifest.json")}
    protected = sorted(command.out.glob(folder))[-1]
    with read_only(protected, home):
        done = gossim_command(*command.arguments, "--force", cwd=home)
    assert done.returncode == 2
    assert f"{protected.relative_to(home)}: is not writable, so nothing was deleted" in done.stderr
    assert differences(contents(command.out), command.expected) == []
    assert {path: path.stat().st_mtime_ns for path in before} == before


# The packages and the device of a ranking.


def test_a_ranking_does_not_mix_packages(home, pretend):
    command = undisturbed(home, "rank")
    pretend.versions(numpy="1.0")
    done = gossim_command("rank", "adpsgd", *command.arguments[2:], "--force", cwd=home)
    assert done.returncode == 2
    assert "version of numpy was" in done.stderr
    assert differences(contents(command.out), command.expected) == []
    entrants = done.stderr.partition("these algorithms: ")[2].split()
    assert {*entrants} == {path.stem for path in command.out.glob("even/*")}
    assert gossim_command("rank", *entrants, *command.arguments[2:], "--force", cwd=home).returncode == 0
    assert command.run().returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "status", "words"),
    [
        (lambda stored: stored["environment"].update(device="cuda"), 2, "device was cuda and is cpu"),
        (lambda stored: stored["environment"]["versions"].update(gossim="0.0"), 0, "held the work of gossim 0.0"),
        (lambda stored: stored.pop("environment"), 2, "its `environment` is invalid"),
    ],
)
def test_a_ranking_from_elsewhere_is_shown_and_perhaps_extended(home, change, status, words, caplog):
    command = undisturbed(home, "rank")
    stored = json.loads((command.out / "even/dpsgd.json").read_text())
    change(stored)
    (command.out / "even/dpsgd.json").write_text(json.dumps(stored))
    assert command.run().returncode == 2 * ("invalid" in words)
    done = gossim_command("rank", "adpsgd", *command.arguments[2:], cwd=home)
    assert done.returncode == status
    assert words in done.stderr + caplog.text
