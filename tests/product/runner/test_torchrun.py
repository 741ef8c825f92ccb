"""A command in several processes of torchrun gives the same bytes, and all processes end together."""

from __future__ import annotations

import os
import signal
import sys
import time
from pathlib import Path

import pytest
import yaml

import gossim
from support.commands import gossim_command
from support.interrupted import table_bytes
from support.processes import ran, started
from support.scenarios import BASE
from support.speed import LONGEST_S
from support.sweeps import SWEPT

ARMS = {name: {"algorithm": {"name": name}} for name in ("allreduce", "dpsgd")}
RUNNING = {**BASE, "arms": ARMS, "repeats": 2}
TORCHRUN = [sys.executable, "-m", "torch.distributed.run", "--nproc-per-node", "2", "-m", "gossim"]
UNDER = {"TORCHELASTIC_RUN_ID": "none", "WORLD_SIZE": "2", "RANK": "0", "LOCAL_RANK": "0", "LOCAL_WORLD_SIZE": "2"}


def under(monkeypatch: pytest.MonkeyPatch, **more: str) -> None:
    for name, value in {**UNDER, **more}.items():
        monkeypatch.setenv(name, value)


def test_other_commands_and_options_are_rejected(tmp_path, monkeypatch, pretend):
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(RUNNING))
    under(monkeypatch)
    done = gossim_command("validate", "s.yaml", cwd=tmp_path)
    assert (done.returncode, done.stderr) == (2, "error: gossim validate uses one process; call it without torchrun\n")
    pretend.torchrun_has_started(2)
    done = gossim_command("run", "s.yaml", "--jobs", "2", cwd=tmp_path)
    assert (done.returncode, "jobs = 2: cannot be combined with torchrun" in done.stderr) == (2, True), done.stderr
    pretend.memory(2e6)
    done = gossim_command("run", "s.yaml", cwd=tmp_path)
    assert (done.returncode, "torchrun --nproc-per-node 2: there is memory for only 1" in done.stderr) == (2, True)
    under(monkeypatch, RANK="1")
    done = gossim_command("validate", "s.yaml", cwd=tmp_path)
    assert (done.returncode, done.stdout, done.stderr) == (2, "", "")  # once is enough
    assert [path.name for path in tmp_path.iterdir()] == ["s.yaml"]


def test_a_single_torchrun_process_behaves_like_a_plain_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(RUNNING))
    under(monkeypatch, WORLD_SIZE="1", LOCAL_WORLD_SIZE="1")
    assert "valid" in gossim_command("validate", "s.yaml", cwd=tmp_path).stdout


@pytest.mark.system
def test_two_processes_write_the_same_bytes_as_one(tmp_path: Path) -> None:
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(RUNNING))
    assert gossim_command("run", "s.yaml", "--out", "one", "--quiet", "--jobs", "1", cwd=tmp_path).returncode == 0
    done = ran([*TORCHRUN, "run", "s.yaml", "--out", "two"], tmp_path)
    assert done.returncode == 0, done.stderr
    assert done.stdout.count("Figure: two/figures/overview.png") == 1  # rank 0 alone speaks
    assert table_bytes(tmp_path / "one") == table_bytes(tmp_path / "two")


@pytest.mark.slow
def test_two_processes_find_a_stored_run_and_share_a_sweep(tmp_path):
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(RUNNING))
    (tmp_path / "sweep.yaml").write_text(yaml.safe_dump(SWEPT))
    gossim.run(tmp_path / "s.yaml", tmp_path / "two")
    again = ran([*TORCHRUN, "run", "s.yaml", "--out", "two"], tmp_path)
    assert (again.returncode, "already holds this run" in again.stderr) == (0, True), again.stderr
    gossim.sweep(tmp_path / "sweep.yaml", out=tmp_path / "swept", jobs=1)
    done = ran([*TORCHRUN, "sweep", "sweep.yaml", "--out", "together", "--quiet"], tmp_path)
    assert done.returncode == 0, done.stderr
    for file in (tmp_path / "swept").rglob("*.parquet"):
        assert file.read_bytes() == (tmp_path / "together" / file.relative_to(tmp_path / "swept")).read_bytes(), file


OWN = """
import os, time
from contextlib import suppress
from pathlib import Path
from torch import nn

def net():
    while os.environ.get("RANK") == "0" and Path("two/unfinished").exists() and Path("wait").exists():
        time.sleep(0.01)  # or this process would do everything before the other has begun
    with suppress(FileNotFoundError):  # one process alone gets it, and not while all is checked at first
        if os.environ.get("RANK") == "1":
            Path("wait").rename("waiting")
            Path("draft").write_text(str(os.getpid()))
            Path("draft").rename("process")
            time.sleep(300)
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
"""


@pytest.mark.slow
@pytest.mark.parametrize("whom", ["rank", "torchrun"])
def test_finished_runs_are_kept_if_a_process_is_lost(whom: str, tmp_path: Path, monkeypatch) -> None:
    """A rank that dies, and Ctrl-C at torchrun. The run goes on without torchrun."""
    monkeypatch.setenv("GOSSIM_IGNORE_VALUES", "environ.RANK")  # the model reads it, and the second command has none
    (tmp_path / "own.py").write_text(OWN)
    problem = {"model": {"name": "own:net"}, "data": {"name": "digits"}, "batch_size": 8}
    data = {**RUNNING, "problem": problem, "workers": 2, "until": {"gradient_steps": 20}}
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(data))
    command = ["run", "s.yaml", "--out", "two"]
    (tmp_path / "wait").touch()
    with started([*TORCHRUN, *command], tmp_path) as process:
        kept, deadline = tmp_path / "two" / "unfinished", time.monotonic() + LONGEST_S
        number = tmp_path / "process"  # of the rank that waits: it may be the last to begin
        while not (len(list(kept.glob("[0-9]*.part"))) >= 3 and number.exists()) and time.monotonic() < deadline:
            assert process.poll() is None, process.communicate()[1]
            time.sleep(0.1)
        lost = int(number.read_text())
        if whom == "rank":
            os.kill(lost, signal.SIGKILL)
        else:
            os.killpg(process.pid, signal.SIGINT)
        _, errors = process.communicate(timeout=LONGEST_S)
        assert process.returncode != 0
        assert "interrupted; partial results are in two, and the same command continues from there" in " ".join(
            errors.split()
        )
        with pytest.raises(ProcessLookupError):
            while time.monotonic() < deadline:
                os.kill(lost, 0)
                time.sleep(0.1)
    done = gossim_command(*command, "--jobs", "1", cwd=tmp_path)
    assert (done.returncode, ", 3 of them done before" in done.stderr) == (0, True), done.stderr
    assert gossim_command(*command[:3], "one", "--jobs", "1", "--quiet", cwd=tmp_path).returncode == 0
    assert table_bytes(tmp_path / "one") == table_bytes(tmp_path / "two")


SLOW = """
import os, time
from pathlib import Path
from torch import nn

class Net(nn.Sequential):
    def forward(self, x):
        if Path("slowly").exists():
            time.sleep(0.02)
        return super().forward(x)

def net():
    Path(f"rank{os.environ.get('RANK')}").write_text(str(os.getpid()))
    return Net(nn.Flatten(), nn.Linear(64, 10))
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("whom", "goes_on"), [("rank0", 1), ("rank1", 1), ("rank1, reported late", 1), ("torchrun", 3)]
)
def test_a_split_simulation_resumes_with_any_number_of_processes(whom: str, goes_on: int, tmp_path: Path) -> None:
    """From the last checkpoint, when a process was lost, or after Ctrl-C; to the bytes of one process."""
    (tmp_path / "own.py").write_text(SLOW)
    problem = {"model": {"name": "own:net"}, "data": {"name": "digits"}, "batch_size": 8}
    data = {**BASE, "problem": problem, "until": {"gradient_steps": 3000}, "optimizer": {"learning_rate": 0.1}}
    (tmp_path / "s.yaml").write_text(yaml.safe_dump({**data, "probe": {"every_s": 5.0}}))
    (tmp_path / "slowly").touch()
    command = ["run", "s.yaml", "--out", "two", "--checkpoint-every", "0"]
    with started([*TORCHRUN, *command], tmp_path) as process:
        checkpoint, deadline = tmp_path / "two" / "unfinished" / "0-0-under-way.part", time.monotonic() + LONGEST_S
        while not checkpoint.exists() and time.monotonic() < deadline:
            assert process.poll() is None, process.communicate()[1]
            time.sleep(0.1)
        if whom == "rank1, reported late":  # torchrun's SIGTERM arrives while rank 0 handles the lost connection
            process.send_signal(signal.SIGSTOP)
            os.kill(int((tmp_path / "rank1").read_text()), signal.SIGKILL)
            while '"failed"' not in (tmp_path / "two" / "manifest.json").read_text():
                assert time.monotonic() < deadline
                time.sleep(0.1)
            time.sleep(0.2)
            process.send_signal(signal.SIGCONT)
        elif whom != "torchrun":
            os.kill(int((tmp_path / whom).read_text()), signal.SIGKILL)
        else:
            os.killpg(process.pid, signal.SIGINT)
        _, errors = process.communicate(timeout=LONGEST_S)
        assert process.returncode != 0
        assert "the same command continues from there" in " ".join(errors.split())
    assert checkpoint.exists()
    (tmp_path / "slowly").unlink()
    more = [*TORCHRUN[:4], str(goes_on), *TORCHRUN[5:]]
    done = ran([*more, *command], tmp_path)
    assert done.returncode == 0, done.stderr
    assert gossim_command(*command[:3], "one", "--jobs", "1", "--quiet", cwd=tmp_path).returncode == 0
    assert table_bytes(tmp_path / "one") == table_bytes(tmp_path / "two")
