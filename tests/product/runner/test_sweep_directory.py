"""How a sweep resumes: which points run again, who may write, and what remains after a kill."""

from __future__ import annotations

import os
import signal
import sys
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pandas as pd
import pytest
import yaml

import gossim
from gossim import InputError
from support.algorithms import OWN_PUSH
from support.commands import ENVIRONMENT, GOSSIM, gossim_command
from support.files import written
from support.processes import ran, started
from support.scenarios import BASE, scenario
from support.speed import LONGEST_S
from support.stored import modification_times
from support.sweeps import Watched, sweep_of

pytestmark = pytest.mark.system

RATE = "optimizer.learning_rate"
QUICK: dict[str, Any] = {**BASE, "until": {"time_s": 0.2}}


def run_again(over: dict[str, Any], sections: dict[str, Any] | None = None, **options: Any) -> tuple[int, pd.DataFrame]:
    """How many points of the sweep in `out` were run, and the table."""
    watched = Watched()
    described = scenario(**{**QUICK, **(sections or {})})
    table = gossim.sweep(described, over, out="out", jobs=1, progress=watched, **options).table
    return len(watched.points), table


def test_a_file_that_has_changed_is_run_again(folder: Path) -> None:
    sections = {"workers": 2, "network": {"latency_s": {"matrix": "latency.csv"}, "bandwidth_bytes_per_s": None}}
    sections["arms"] = {"arm": {"algorithm": {"name": "allreduce"}}}
    over = {RATE: [0.1, 0.2]}
    written(folder, {"latency.csv": "0,0.001\n0.001,0\n"})
    count, before = run_again(over, sections)
    assert count == 2
    assert run_again(over, sections)[0] == 0
    written(folder, {"latency.csv": "0,0.05\n0.05,0\n"})
    count, after = run_again(over, sections)
    assert count == 2
    assert (after["gradient_steps"] < before["gradient_steps"]).all()


def test_a_changed_module_or_version_runs_the_points_again(folder, pretend):
    source = OWN_PUSH
    written(folder, {"mine_again.py": source})
    sections = {"arms": {"arm": {"algorithm": {"name": "mine_again:Mine", "push_probability": 0.5}}}}
    over = {RATE: [0.1]}
    assert [run_again(over, sections)[0] for _ in range(2)] == [1, 0]
    written(folder, {"mine_again.py": source + "# another\n"})
    assert [run_again(over, sections)[0] for _ in range(2)] == [1, 0]
    pretend.versions(torch="0.1")
    assert run_again(over, sections)[0] == 1


def test_force_runs_everything_again(folder: Path) -> None:
    over = {RATE: [0.1, 0.2]}
    counts = [run_again(over, force=force)[0] for force in (False, False, True)]
    assert counts == [2, 0, 2]


def test_results_of_an_earlier_run_are_not_used_for_a_failed_point(folder: Path) -> None:
    """A point that ran well, and cannot begin now: its old numbers must not stand in the table."""
    source = "from torch import nn\ndef net():\n    return nn.Sequential(nn.Flatten(), nn.Linear(64, 10))\n"
    written(folder, {"net_again.py": source})
    problem = {"model": {"name": "net_again:net"}, "data": {"name": "digits"}, "batch_size": 4}
    key = "problem.model.name"
    assert list(run_again({key: ["net_again:net"]}, {"problem": problem})[1]["status"]) == ["complete"]
    del sys.modules["net_again"]
    written(folder, {"net_again.py": "def other(): pass\n"})
    before = modification_times("out")
    with pytest.raises(InputError, match="has no attribute 'net'"):  # no point can start
        run_again({key: ["net_again:net"]}, {"problem": problem})
    assert modification_times("out") == before
    table = run_again({key: ["net_again:net", "logistic"]}, {"problem": problem})[1]
    assert list(table["status"]) == ["failed", "complete"]
    assert list(table["test_loss"].isna()) == [True, False]
    assert list(Path("out/earlier/1/points").glob("*/probes.parquet"))


def test_one_sweep_in_a_directory_at_a_time(tmp_path: Path) -> None:
    described = sweep_of({**QUICK, "sweep": {RATE: [0.1]}})
    refusals = []

    def another(*_):
        with pytest.raises(
            InputError, match="a sweep is running here; wait until it finishes or choose another"
        ) as refused:
            gossim.sweep(described, out=tmp_path, jobs=1)
        refusals.append(refused)

    gossim.sweep(described, out=tmp_path, jobs=1, progress=SimpleNamespace(begin=lambda *_: None, point=another))
    assert len(refusals) == len(gossim.sweep(described, out=tmp_path, jobs=1).table) == 1


def alive(group: int) -> bool:
    """Whether any process of the group is left that is not dead."""
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            _, _, rest = path.read_text().rpartition(")")
        except OSError:
            continue
        state, _, its_group = rest.split()[:3]
        if int(its_group) == group and state != "Z":
            return True
    return False


@pytest.mark.slow
@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="asks /proc which processes are left")
@pytest.mark.parametrize(("number", "status"), [(signal.SIGKILL, -9), (signal.SIGTERM, 130)])
def test_no_process_survives_a_killed_sweep(number: int, status: int, tmp_path: Path) -> None:
    """The signal reaches the one process alone, as from `kill`."""
    path = tmp_path / "long.yaml"
    path.write_text(yaml.safe_dump({**BASE, "sweep": {"until": [{"time_s": 1e6}, {"time_s": 2e6}]}}))
    deadline = time.monotonic() + LONGEST_S
    with started([*GOSSIM, "sweep", path, "--out", "out", "--jobs", "2"], cwd=tmp_path) as process:
        while len(list(tmp_path.glob("out/points/*/manifest.json"))) < 2 and time.monotonic() < deadline:
            time.sleep(0.1)
        assert process.poll() is None
        os.kill(process.pid, number)
        _, errors = process.communicate(timeout=LONGEST_S)
        while alive(process.pid) and time.monotonic() < deadline:
            time.sleep(0.05)
        assert not alive(process.pid)
    assert process.returncode == status, errors
    assert "Traceback" not in errors
    if number == signal.SIGTERM:
        assert "interrupted; the same command continues" in errors


@pytest.mark.slow
def test_the_same_numbers_in_one_process_as_in_many(tmp_path: Path) -> None:
    """With as many threads as the machine has; a convolution's sums are shared out among them."""
    (tmp_path / "wide.py").write_text(
        "from torch import nn\ndef conv():\n    return nn.Sequential(nn.Conv2d(1, 8, 3, padding=1), nn.ReLU(),"
        " nn.Conv2d(8, 16, 3), nn.ReLU(), nn.Flatten(), nn.Linear(16 * 36, 10))\n"
    )
    problem = {"model": {"name": "wide:conv"}, "data": {"name": "digits"}, "batch_size": 64}
    data = {
        **BASE, "workers": 3, "problem": problem, "dtype": "float32", "until": {"gradient_steps": 12},
        "probe": {"every_s": 10}, "sweep": {RATE: [0.1, 0.2]},
    }  # fmt: skip
    path = tmp_path / "s.yaml"
    path.write_text(yaml.safe_dump(data))
    environment = {key: value for key, value in ENVIRONMENT.items() if not key.endswith("_NUM_THREADS")}
    for jobs in ("1", "2"):
        command = [*GOSSIM, "sweep", path, "--out", jobs, "--jobs", jobs, "--quiet"]
        done = ran(command, tmp_path, {**environment, "OMP_NUM_THREADS": "2"})
        assert done.returncode == 0, done.stderr
    one, many = (pd.read_parquet(tmp_path / jobs / "sweep.parquet") for jobs in ("1", "2"))
    pd.testing.assert_frame_equal(one, many, check_exact=True)


@pytest.mark.draws
def test_a_changed_sweep_removes_its_old_figures(folder: Path) -> None:
    run_again({RATE: [0.1, 0.2]})
    before = Path("out", "figures", "sweep.png").read_bytes()
    Path("out", "figures", "speedup.png").write_bytes(before)  # as if the earlier sweep had had a target
    data = {**QUICK, "sweep": {"topology": ["ring", "complete"]}}
    gossim.sweep(sweep_of(data), out="out", jobs=1)
    assert {path.stem for path in Path("out", "figures").glob("[!.]*")} == {"trends", "sweep"}
    assert Path("out", "figures", "sweep.png").read_bytes() != before
    (folder / "s.yaml").write_text(yaml.safe_dump(data))
    done = gossim_command("sweep", "s.yaml", "--out", "out", "--jobs", "1", "--force", cwd=folder)
    assert done.returncode == 0, done.stderr
    assert done.stdout.endswith("computed on the CPU; 2 rows in out/sweep.parquet, figures in out/figures\n")
    assert "were done before" not in done.stderr
    assert "2 of 2: topology = complete" in done.stderr
