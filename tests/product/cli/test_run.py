"""The command line, used as a user does."""

from __future__ import annotations

import json
import re
import shlex
import signal
import time
from pathlib import Path

import pytest
import yaml

import gossim
from support.commands import GOSSIM, UNDRAWN, gossim_command
from support.drawing import only
from support.files import sha256
from support.processes import started
from support.scenarios import BASE
from support.speed import LONGEST_S
from support.stored import kept_in_earlier

pytestmark = pytest.mark.system


@pytest.fixture
def small(tmp_path: Path) -> Path:
    path = tmp_path / "small.yaml"
    path.write_text(yaml.safe_dump({**BASE, "until": {"time_s": 2.0}}))
    return path


def test_run_writes_where_it_says_and_compares_the_arms(small: Path) -> None:
    done = gossim_command("run", small.name, cwd=small.parent)
    assert done.returncode == 0, done.stderr
    out = small.parent / "runs" / "small"
    assert json.loads((out / "manifest.json").read_text())["status"] == "complete"
    assert "distance" in done.stdout
    assert "Traceback" not in done.stderr
    assert done.stderr == "1 of 1 task finished\n"
    assert max(map(len, done.stdout.splitlines())) <= 80
    written = {path.name: path.stat().st_mtime_ns for path in out.iterdir()}
    again = gossim_command("run", small.name, cwd=small.parent)
    assert again.returncode == 0
    assert "already holds this run; --force runs it again" in again.stderr
    assert again.stdout.splitlines()[:-1] == done.stdout.splitlines()[:-1]
    assert {path.name: path.stat().st_mtime_ns for path in out.iterdir()} == written
    changed = ["run", small.name, "--set", "seed=3", "--out", out]
    with kept_in_earlier(out, "seed was 0 and is 3") as output, only("loss"):
        edited = gossim_command(*changed, cwd=small.parent)
        output.append(edited.stdout)
    assert edited.returncode == 0
    with only("loss"):
        forced = gossim_command(*changed, "--force", "--quiet", cwd=small.parent)
    assert (forced.returncode, forced.stdout, forced.stderr) == (0, "", "")
    assert gossim.Results.open(out).scenario.seed == 3
    with only("alpha"):
        drawn = gossim_command("plot", out)
    assert drawn.returncode == 0
    assert all(Path(line).stat().st_size > 1000 for line in drawn.stdout.split())


def test_a_users_model_in_the_working_directory_is_found(small: Path) -> None:
    (small.parent / "mine.py").write_text(
        "from torch import nn\ndef tiny():\n    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))\n"
    )
    problem = "problem={model: {name: 'mine:tiny'}, data: {name: digits}, batch_size: 4}"
    done = gossim_command("run", small, "--set", problem, "--out", "mine", cwd=small.parent)
    assert done.returncode == 0, done.stderr
    assert gossim.Results.open(small.parent / "mine").probes["test_loss"].iloc[0] == pytest.approx(2.3, abs=0.3)


def test_overrides_appear_in_the_name_of_the_run_directory(small: Path) -> None:
    done = gossim_command("run", small, "--set", "seed=3", "--set", "until={time_s: 0.5}", "--quiet", cwd=small.parent)
    assert done.returncode == 0, done.stderr
    (out,) = (small.parent / "runs").iterdir()
    assert out.name == f"small,seed=3,until=-time_s-0.5--{sha256('seed=3,until={time_s: 0.5}')[:8]}"
    assert gossim.Results.open(out).scenario.seed == 3


BAD = [
    ("run absent.yaml", "absent.yaml: 1 problem\n  cannot be read: No such file or directory"),
    ("run small.yaml --set workers=0", "workers = 0: must be an integer >= 1"),
    ("run small.yaml --set wrokers=3", "wrokers = 3: unknown key; did you mean 'workers'?"),
    ("run small.yaml --set workers", "--set workers: must be KEY=VALUE"),
    ("run small.yaml --set 'workers=[1'", "the value is not valid YAML"),
    ("run small.yaml --device gpu", "device = gpu: unknown device"),
    ("run small.yaml --set compute.time_s.distribution=norm", "norm has no parameter 's'"),
    ("run small.yaml --set 'compute.time_s={distribution: norm}'", "write `{distribution: truncnorm"),
    ("run small.yaml --set 'problem.model={name: no.such:thing}'", "cannot be imported"),
    ("run small.yaml --set workers=100000000", "error: small.yaml: arm 'arm': would take about"),
    ("run small.yaml --set compute.time_s=measured", "error: small.yaml: arm 'arm': compute.time_s = measured"),
    ("run small.yaml --log nothing", "nothing"),
    ("run small.yaml --real --jobs 2", "error: --real: starts one process per worker"),
    ("run small.yaml --real --cluster auto", "neither --jobs nor --cluster"),
    ("run small.yaml --real --split", "does not accept --split"),
    ("run small.yaml --out small.yaml", "small.yaml: is not a directory"),
    ("run small.yaml --out .", "is not empty and is not a run directory"),
    ("run broken.yaml", "broken.yaml: 1 problem\n  line 1, column 9: not valid YAML"),
    ("validate broken.yaml", "broken.yaml: 1 problem"),
    ("plot .", ".: is not a run directory"),
    ("list algorithm", "algorithm"),
    ("rnu small.yaml", "rnu"),
]


@pytest.mark.parametrize(("command", "message"), BAD, ids=[command for command, _ in BAD])
def test_bad_input_is_one_block_and_status_2(command: str, message: str, small: Path) -> None:
    folder = small.parent
    (folder / "broken.yaml").write_text("a: [1, 2")
    before = sorted(path.name for path in folder.iterdir())
    arguments = shlex.split(command)
    if "no.such" in command:
        arguments += ["--set", "problem.data={name: digits}", "--set", "problem.batch_size=2"]
    done = gossim_command(*arguments, cwd=folder)
    assert done.returncode == 2, done.stdout + done.stderr
    assert message in done.stderr
    assert "Traceback" not in done.stderr
    assert sorted(path.name for path in folder.iterdir()) == before


def test_divergence_ends_with_status_1_and_keeps_the_rest(small: Path) -> None:
    done = gossim_command("run", small, "--set", "optimizer.learning_rate=1e300", "--out", "out", cwd=small.parent)
    assert done.returncode == 1
    assert re.search(
        r"arm 'arm', seed 0: diverged: no longer finite at [0-9.]+ s, after \d+ gradient steps", done.stderr
    )
    assert "Traceback" not in done.stderr
    results = gossim.Results.open(small.parent / "out")
    assert results.manifest["status"] == "failed"
    assert len(results.probes) >= 1


@pytest.mark.slow
def test_ctrl_c_leaves_a_readable_run(small: Path) -> None:
    out = small.parent / "out"
    command = [*GOSSIM, "run", str(small), "--set", "until={time_s: 1000000.0}", "--out", str(out)]
    with started([*command, "--checkpoint-every", "0.5"]) as process:
        deadline = time.monotonic() + LONGEST_S
        while not [*out.glob("unfinished/*-under-way*")] and time.monotonic() < deadline and process.poll() is None:
            time.sleep(0.1)
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=LONGEST_S)
    assert process.returncode == 130, errors
    assert "Traceback" not in errors
    results = gossim.Results.open(out)
    assert results.manifest["status"] == "interrupted"
    assert 1 < results.probes["time_s"].max() < 1_000_000
    assert (out / "figures" / "consensus_distance.png").exists()


def test_a_closed_output_pipe_interrupts_a_run(small):
    out = small.parent / "out"
    with started([*UNDRAWN, "run", small, "--set=until.time_s=100000", "--no-gradients", "--out", out]) as process:
        assert any("0 of 1 task" in line for line in process.stderr)
        process.stderr.close()
        assert process.wait(LONGEST_S) != 0
    manifest = gossim.Results.open(out).manifest
    assert (manifest["status"], manifest["error"]) == ("interrupted", None)


def test_help_and_list_show_what_gossim_has() -> None:
    assert "Simulate distributed SGD" in gossim_command("--help").stdout
    listed = gossim_command("list").stdout
    for name in ("gosgd_push", "straggler", "gosgd_cnn", "cifar10", "ring", "complete"):
        assert name in listed
    assert listed.partition("\nalgorithms ")[2].count("\n") < 50  # the scenarios come first, each with its title
    assert "lognorm" in gossim_command("list", "distributions").stdout


def test_validate_reports_the_arms_of_a_valid_scenario(small: Path) -> None:
    done = gossim_command("validate", small)
    assert done.returncode == 0
    assert "valid; arms arm; 1 seed(s) from 0" in done.stdout
