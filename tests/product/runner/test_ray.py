"""Sweeps and runs on a Ray cluster give the same bytes, also if tasks or nodes are lost."""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

import gossim
from gossim import InputError, RunError
from support.commands import ENVIRONMENT, GOSSIM, ROOT, UNDRAWN, gossim_command
from support.interrupted import Stopped, table_bytes
from support.processes import ran, started
from support.runs import Here
from support.scenarios import BASE, scenario
from support.speed import LONGEST_S
from support.sweeps import SWEPT, Watched, sweep_of

pytestmark = pytest.mark.system

ARMS = {name: {"algorithm": {"name": name}} for name in ("allreduce", "dpsgd")}
LOOPBACK_ONLY = {**ENVIRONMENT, "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER": "0"}


@pytest.fixture
def own_place(monkeypatch: pytest.MonkeyPatch) -> None:
    """What a process elsewhere takes over is put back."""
    monkeypatch.chdir(os.getcwd())
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(sys, "argv", list(sys.argv))


@pytest.mark.usefixtures("own_place")
def test_results_from_other_machines_are_written_unchanged(tmp_path: Path) -> None:
    described = scenario(arms=ARMS)
    one, two = tmp_path / "one", tmp_path / "two"
    alone = gossim.run(described, one)
    with pytest.raises(RunError, match="lost"):
        gossim.run(described, two, cluster=Here(lost=True))
    watched = Stopped(10)
    gossim.run(described, two, progress=watched, cluster=Here())
    assert (watched.before, watched.ended) == ([("allreduce", 0)], 1)
    assert table_bytes(one) == table_bytes(two)
    assert not (two / "unfinished").exists()
    assert gossim.run(described, cluster=Here()).probes.equals(alone.probes)


@pytest.mark.usefixtures("own_place")
def test_points_come_back_with_all_their_files(tmp_path: Path) -> None:
    two = {**BASE, "sweep": {"workers": [2, 4]}}
    gossim.sweep(sweep_of(two), out=tmp_path / "one", jobs=1, part=(1, 1))
    with pytest.raises(RunError, match="lost"):
        gossim.sweep(sweep_of(two), out=tmp_path / "two", cluster=Here(lost=True), part=(1, 1))
    watched = Watched()
    gossim.sweep(sweep_of(two), out=tmp_path / "two", cluster=Here(), progress=watched, part=(1, 1))
    assert (watched.begun, len(watched.points)) == ((2, 1), 1)
    for file in (tmp_path / "one").rglob("*"):
        other = tmp_path / "two" / file.relative_to(tmp_path / "one")
        if file.suffix in (".parquet", ".yaml"):
            assert file.read_bytes() == other.read_bytes(), file
        assert other.exists() or file.name == "figures"


@pytest.mark.usefixtures("own_place")
def test_a_machine_with_another_version_or_device_is_rejected(tmp_path, pretend):
    described = scenario()

    pretend.the_cluster_was_called_from("cuda", numpy="0.1")
    wrong = (
        r"differs from the machine of the command: version of numpy was '0\.1' and is .*; device was cuda and is cpu"
    )
    with pytest.raises(InputError, match=rf"arm 'arm', seed 0: .* {wrong}"):
        gossim.run(described, cluster=Here())
    two = sweep_of({**SWEPT, "sweep": {"workers": [2]}})
    results = gossim.sweep(two, out=tmp_path, cluster=Here(), part=(1, 1))
    (error,) = results.errors.values()
    assert re.search(wrong, error)
    assert set(results.table["status"]) == {"failed"}
    pretend.undo()
    assert not gossim.sweep(two, out=tmp_path, jobs=1, part=(1, 1)).errors  # what was refused is run again


@pytest.mark.parametrize(("options", "expected"), [
    (["--cluster", "auto"], "cluster = auto: needs the package 'ray'; install it with `pip install ray`"),
    (["--cluster", "nearby"], "cluster = nearby: must be auto, or HOST:PORT of a Ray cluster"),
    (["--cluster", "auto", "--jobs", "2"], "jobs = 2: cannot be combined with a cluster"),
])  # fmt: skip
@pytest.mark.parametrize("command", ["run", "sweep", "tune"])
def test_unusable_cluster_options_are_rejected_before_anything_runs(command, options, expected, tmp_path, pretend):
    pretend.no_extras_are_installed()
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(SWEPT if command == "sweep" else BASE))
    more = ["--over", "optimizer.learning_rate=0.1"] if command == "tune" else []
    done = gossim_command(command, "s.yaml", *options, *more, cwd=tmp_path)
    assert (done.returncode, done.stdout) == (2, "")
    assert expected in done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["s.yaml"]


OWN = """
import os, signal, time
from contextlib import suppress
from pathlib import Path
from torch import nn

def net():
    with suppress(FileNotFoundError):  # one process alone gets it
        if "DRIVER" not in os.environ:
            what = Path("what").rename(f"taken-{os.getpid()}").read_text()
            if what == "die":
                os.kill(os.getpid(), signal.SIGKILL)
            import ray
            Path("node").write_text(ray.get_runtime_context().get_node_id())
            Path("process").write_text(str(os.getpid()))
            time.sleep(300)
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
"""


class Nodes:
    """A cluster of two nodes of one core."""

    def __init__(self, process: subprocess.Popen[str]):
        assert process.stdin is not None
        assert process.stdout is not None
        self.process, self.stdin, self.stdout = process, process.stdin, process.stdout
        self.address = self.stdout.readline().strip()
        assert self.address, process.communicate()[1]

    def lose(self, node: str) -> None:
        self.stdin.write(f"{node}\n")
        self.stdin.flush()
        assert self.stdout.readline() == "lost\n"


@contextmanager
def cluster(**variables):
    pytest.importorskip("ray")
    script = ROOT / "tests" / "support" / "ray_nodes.py"
    with started([sys.executable, script], env=LOOPBACK_ONLY | variables, stdin=subprocess.PIPE) as process:
        try:
            yield Nodes(process)
        finally:
            process.communicate(timeout=LONGEST_S)  # ends its input, and so the cluster


@pytest.fixture(scope="module")
def nodes() -> Iterator[Nodes]:
    with cluster() as found:
        yield found


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A scenario with a network of the user's own, and what one process of one machine makes of it."""
    (tmp_path / "own.py").write_text(OWN)
    problem = {"model": {"name": "own:net"}, "data": {"name": "digits"}, "batch_size": 8}
    data = {**BASE, "problem": problem, "workers": 2, "until": {"gradient_steps": 20}, "arms": ARMS, "repeats": 2}
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(data))
    one = gossim_command("run", "s.yaml", "--out", "one", "--jobs", "1", "--quiet", cwd=tmp_path)
    assert one.returncode == 0, one.stderr
    return tmp_path


DRIVER = {**LOOPBACK_ONLY, "DRIVER": "1"}


def appeared(path: Path, process: subprocess.Popen[str]) -> str:
    deadline = time.monotonic() + LONGEST_S
    while not (path.exists() and path.read_text()) and time.monotonic() < deadline:
        assert process.poll() is None, process.communicate()[1]
        time.sleep(0.1)
    return path.read_text()


def test_a_killed_task_is_run_again_and_the_bytes_are_the_same(nodes: Nodes, folder: Path) -> None:
    (folder / "what").write_text("die")
    done = ran([*UNDRAWN, "run", "s.yaml", "--out", "two", "--cluster", nodes.address], folder, DRIVER)
    assert done.returncode == 0, done.stderr
    assert not (folder / "what").exists()  # somebody has died of it
    assert table_bytes(folder / "one") == table_bytes(folder / "two")


@pytest.mark.slow
def test_a_sweep_on_a_cluster_equals_a_local_sweep(nodes: Nodes, tmp_path: Path) -> None:
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(SWEPT))
    gossim.sweep(tmp_path / "s.yaml", out=tmp_path / "one", jobs=1)
    command = [*GOSSIM, "sweep", "s.yaml", "--out", "two", "--cluster", nodes.address, "--quiet"]
    done = ran(command, tmp_path, DRIVER)
    assert done.returncode == 0, done.stderr
    files = [file.relative_to(tmp_path / "one") for file in (tmp_path / "one").rglob("*.parquet")]
    assert len(files) > 20
    for file in files:
        assert (tmp_path / "one" / file).read_bytes() == (tmp_path / "two" / file).read_bytes(), file
    refused = ran([*GOSSIM, "sweep", "s.yaml", "--set", "device=cuda", "--force", *command[5:]], tmp_path, DRIVER)
    assert refused.returncode == 2
    assert "device = cuda: the cluster has no GPU" in refused.stderr


@pytest.mark.slow
def test_the_task_of_a_lost_node_runs_on_another(nodes: Nodes, folder: Path) -> None:
    (folder / "what").write_text("wait")
    with started([*GOSSIM, "run", "s.yaml", "--out", "two", "--cluster", nodes.address], folder, DRIVER) as process:
        nodes.lose(appeared(folder / "node", process))
        _, errors = process.communicate(timeout=LONGEST_S)
    assert process.returncode == 0, errors
    assert table_bytes(folder / "one") == table_bytes(folder / "two")


@pytest.mark.slow
def test_ctrl_c_stops_the_tasks_and_the_run_resumes_without_a_cluster(nodes: Nodes, folder: Path) -> None:
    (folder / "what").write_text("wait")
    command = [*GOSSIM, "run", "s.yaml", "--out", "two"]
    with started([*command, "--cluster", nodes.address], folder, DRIVER) as process:
        task = int(appeared(folder / "process", process))
        os.killpg(process.pid, signal.SIGINT)
        _, errors = process.communicate(timeout=LONGEST_S)
    assert process.returncode == 130, errors
    assert "the same command continues from there" in " ".join(errors.split())
    assert "Traceback" not in errors
    deadline = time.monotonic() + LONGEST_S
    with pytest.raises(ProcessLookupError):
        while time.monotonic() < deadline:
            os.kill(task, 0)
            time.sleep(0.1)
    done = gossim_command(*command[len(GOSSIM) :], "--jobs", "1", "--quiet", cwd=folder)
    assert done.returncode == 0, done.stderr
    assert table_bytes(folder / "one") == table_bytes(folder / "two")


@pytest.mark.slow
def test_an_address_where_nothing_answers_is_rejected(tmp_path: Path) -> None:
    pytest.importorskip("ray")
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(BASE))
    done = gossim_command("run", "s.yaml", "--cluster", "127.0.0.1:1", cwd=tmp_path)
    assert (done.returncode, "cluster = 127.0.0.1:1: cannot be joined: Conn" in done.stderr) == (2, True), done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["s.yaml"]


@pytest.mark.slow
def test_a_task_that_is_always_killed_for_its_memory_ends_the_command(tmp_path):
    (tmp_path / "s.yaml").write_text(yaml.safe_dump(BASE))
    with cluster(RAY_memory_usage_threshold="0.001") as short:
        done = ran([*GOSSIM, "run", "s.yaml", "--cluster", short.address], tmp_path, DRIVER)
    assert done.returncode == 1
    assert re.search("lost a task 4 times.*OutOfMemoryError", done.stderr), done.stderr


ISOLATED = ["unshare", "-rnpf", "--mount-proc", "sh", "-c", 'ip link set lo up && "$@"', "sh"]
"""Runs a command where only the loopback interface exists, and no other processes are visible."""


@pytest.mark.slow
def test_a_cluster_that_gossim_starts_uses_loopback_only(folder):
    pytest.importorskip("ray")
    if not all(map(shutil.which, ("unshare", "ip", "strace"))) or ran([*ISOLATED, "true"]).returncode:
        pytest.skip("needs strace, iproute2 and permission to create a network namespace")
    (folder / "own.py").write_text(f"{OWN}\nassert Path.home() == Path({str(folder)!r})\n")
    trace = ["strace", "-f", "--seccomp-bpf", "-yy", "-o", "calls", "-e", "trace=listen,connect"]
    command = [*ISOLATED, *trace, *GOSSIM, "run", "s.yaml", "--out", "two", "--cluster", "auto"]
    done = ran(command, folder, ENVIRONMENT | {"HOME": str(folder), "RAY_ADDRESS": "127.0.0.1:1"})
    assert done.returncode == 0, done.stderr
    assert "ignores RAY_ADDRESS" in done.stderr
    assert table_bytes(folder / "one") == table_bytes(folder / "two")
    calls = (folder / "calls").read_text()
    for pattern in (r"listen\(\d+<TCP.*", r"sa_family=AF_INET.*"):
        assert (found := re.findall(pattern, calls))
        assert [call for call in found if not re.search(r'127\.0\.0\.1\b|["\[]::1["\]]', call)] == []
