"""Arms and seeds in several processes give the same bytes, and all processes end with the command."""

from __future__ import annotations

import importlib
import os
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

import pytest
import yaml

import gossim
from gossim import InputError, Results
from support.commands import ENVIRONMENT, UNDRAWN
from support.files import written
from support.interrupted import NEVER, Stopped, table_bytes
from support.processes import ran, started
from support.registry import TABLES
from support.scenarios import BASE, scenario
from support.speed import LONGEST_S

ARMS = {name: {"algorithm": {"name": name}} for name in ("allreduce", "dpsgd")}
WIDE = (
    "from torch import nn\ndef conv():\n    return nn.Sequential(nn.Conv2d(1, 8, 3, padding=1), nn.ReLU(),"
    " nn.Conv2d(8, 16, 3), nn.ReLU(), nn.Flatten(), nn.Linear(16 * 36, 10))\n"
)

OWN_WIDTH = (
    "from torch import nn\nWIDTH = 2\ndef net():\n"
    "    return nn.Sequential(nn.Flatten(), nn.Linear(64, WIDTH), nn.Linear(WIDTH, 10))\n"
)


def long(folder: Path, **sections: Any) -> Path:
    """A scenario whose first arms are soon done, and whose last one never is."""
    path = folder / "long.yaml"
    endless = {"algorithm": {"name": "dpsgd"}, "until": {"time_s": 1e6}, "probe": {"every_s": 100.0}}
    arms = {**ARMS, "endless": endless}
    path.write_text(yaml.safe_dump({**BASE, "arms": arms, "until": {"time_s": 1.0}, **sections}))
    return path


@pytest.mark.slow
def test_the_same_bytes_with_any_number_of_jobs_and_threads(tmp_path: Path) -> None:
    """A convolution's sums are shared out among threads; those of a worker that is alone must not be."""
    (tmp_path / "wide.py").write_text(WIDE)
    problem = {"model": {"name": "wide:conv"}, "data": {"name": "digits"}, "batch_size": 64}
    arms = {"several": {"algorithm": {"name": "dpsgd"}}, "alone": {"algorithm": {"name": "sgd"}, "workers": 1}}
    data = {**BASE, "workers": 3, "problem": problem, "dtype": "float32", "until": {"gradient_steps": 12},
            "repeats": 2, "arms": arms, "probe": {"every_s": 0.2}}  # fmt: skip
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(data))
    environment = {key: value for key, value in ENVIRONMENT.items() if not key.endswith("_NUM_THREADS")}
    for jobs, threads in (("1", "2"), ("1", "1"), ("3", "2")):
        command = [*UNDRAWN, "run", "s.yaml", "--out", jobs + threads, "--jobs", jobs, "--quiet"]
        done = ran(command, tmp_path, {**environment, "OMP_NUM_THREADS": threads})
        assert done.returncode == 0, done.stderr
    assert table_bytes(tmp_path / "12") == table_bytes(tmp_path / "11") == table_bytes(tmp_path / "32")


@pytest.mark.system
def test_jobs_in_python_give_the_same_tables_with_and_without_a_directory(tmp_path: Path) -> None:
    described = scenario(arms=ARMS, repeats=2)
    one = gossim.run(described, out=tmp_path / "one")
    watched = Stopped(NEVER)
    two = gossim.run(described, jobs=2, progress=watched)
    assert watched.ended == 4
    for name in TABLES:
        assert getattr(one, name).equals(getattr(two, name))
    with pytest.raises(KeyboardInterrupt):
        gossim.run(described, out=tmp_path / "two", progress=Stopped(1))
    gossim.run(described, out=tmp_path / "two", jobs=2)
    assert table_bytes(tmp_path / "one") == table_bytes(tmp_path / "two")


@pytest.mark.system
def test_a_process_that_builds_a_different_model_is_rejected(folder, pretend):
    """As when a script sets `mine.WIDTH`, which a process that imports the file does not see."""
    written(folder, {"mine.py": OWN_WIDTH})
    mine = importlib.import_module("mine")
    problem = {"model": {"name": "mine:net"}, "data": {"name": "digits"}, "batch_size": 2}
    described = scenario(problem=problem, until={"gradient_steps": 1})

    mine.WIDTH = 3
    pretend.processes_are_forked(then=lambda: importlib.reload(mine))
    with pytest.raises(InputError, match=r"what mine:net\(\) returns has changed.* or use jobs=1"):
        gossim.run(described.override({"repeats": 2}), jobs=2)
    with pytest.raises(InputError, match=r"what mine:net\(\) returns has changed.* or use jobs=1"):
        gossim.sweep(described, {"workers": [1, 2]}, jobs=2)


def test_an_invalid_number_of_jobs_is_rejected() -> None:
    for wrong in (0, 1.5, True):
        with pytest.raises(InputError, match=f"jobs = {wrong}: must be an integer >= 1"):
            gossim.run(scenario(), jobs=wrong)


def begun(process: subprocess.Popen[str], out: Path, parts: int) -> None:
    """Wait until that many arms have ended."""
    deadline = time.monotonic() + LONGEST_S
    while len(list(out.glob("unfinished/[0-9]*.part"))) < parts and time.monotonic() < deadline:
        assert process.poll() is None, process.communicate()[1]
        time.sleep(0.1)


def children(process: subprocess.Popen[str]) -> list[int]:
    """The processes of its group that run arms: those forked from the one that loads packages."""
    found = []
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            pid, parent, group = (int(path.read_text().rpartition(")")[2].split()[at]) for at in (1, 1, 2))
            pid = int(path.parent.name)
            command = (path.parent / "cmdline").read_bytes()
        except OSError:
            continue
        if group == process.pid and parent != process.pid and b"forkserver" in command:
            found.append(pid)
    return found


@pytest.mark.sample("all-2-130")
@pytest.mark.system
@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="asks /proc which processes there are")
@pytest.mark.parametrize(("whom", "number", "status"), [
    ("all", signal.SIGINT, 130), ("first", signal.SIGTERM, 130), ("child", signal.SIGKILL, 1),
    ("first", signal.SIGKILL, -9),
])  # fmt: skip
def test_finished_runs_are_kept_whatever_signal_ends_the_command(
    whom: str, number: int, status: int, tmp_path: Path
) -> None:
    out = tmp_path / "out"
    command = [*UNDRAWN, "run", str(long(tmp_path)), "--out", str(out), "--jobs", "2"]
    with started(command, cwd=tmp_path) as process:
        begun(process, out, 2)
        if whom == "all":
            os.killpg(process.pid, number)
        else:
            os.kill(process.pid if whom == "first" else children(process)[0], number)
        _, errors = process.communicate(timeout=LONGEST_S)
        deadline = time.monotonic() + LONGEST_S
        while children(process) and time.monotonic() < deadline:
            time.sleep(0.05)
        assert not children(process)
    assert process.returncode == status, errors
    assert "Traceback" not in errors
    found = Results.open(out)
    expected = {130: "interrupted", 1: "failed", -9: "running"}[status]
    assert found.manifest["status"] == expected
    assert {entry["arm"] for entry in found.manifest["runs"] if entry["status"] == "complete"} <= set(ARMS)
    if whom == "child":
        assert "a process died" in errors
    again = Stopped(0)
    with pytest.raises(KeyboardInterrupt):
        gossim.run(str(long(tmp_path)), out=out, progress=again)
    assert sorted(again.before) == [("allreduce", 0), ("dpsgd", 0)]
    assert again.began == [("endless", 0)]
