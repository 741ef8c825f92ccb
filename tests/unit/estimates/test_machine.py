"""The cores and memory that gossim finds, and how many jobs it starts by default."""

from __future__ import annotations

import psutil
import pytest

from gossim.estimates import machine as counting
from gossim.estimates.limits import default_jobs
from gossim.estimates.machine import cores, machine_bytes
from support.scenarios import scenario

ARMS = {name: {"algorithm": {"name": name}} for name in ("allreduce", "dpsgd")}


def test_cores_follow_affinity_and_quota(tmp_path, pretend):
    pretend.cores(16, tmp_path)
    assert cores() == 16
    (tmp_path / "cpu.max").write_text("max 100000\n")
    assert cores() == 16
    (tmp_path / "a" / "b").mkdir(parents=True)
    (tmp_path / "own").write_text("0::/a/b\n")
    (tmp_path / "a" / "cpu.max").write_text("350000 100000\n")
    assert cores() == 3
    (tmp_path / "a" / "b" / "cpu.max").write_text("50000 100000\n")
    assert cores() == 1
    (tmp_path / "own").write_text("4:cpu:/x\n")  # the first version of control groups
    (tmp_path / "cpu").mkdir()
    for name, value in (("quota", -1), ("period", 100000)):
        (tmp_path / "cpu" / f"cpu.cfs_{name}_us").write_text(f"{value}\n")
    assert cores() == 16
    (tmp_path / "cpu" / "cpu.cfs_quota_us").write_text("200000\n")
    assert cores() == 2
    (tmp_path / "own").write_text("4:cpu,cpuacct:/job/step\n")
    (tmp_path / "cpu" / "job").mkdir()
    for name in ("quota", "period"):
        (tmp_path / "cpu" / "job" / f"cpu.cfs_{name}_us").write_text("100000\n")
    assert cores() == 1


@pytest.mark.parametrize(
    ("membership", "root", "file", "unlimited"),
    [
        ("0::/slurm/job/step", "", "memory.max", "max"),
        ("5:cpu,cpuacct:/other\n4:memory:/slurm/job/step\n0::/", "memory", "memory.limit_in_bytes", 2**63 - 4096),
    ],
    ids=["v2", "v1"],
)
def test_memory_is_the_lowest_limit_of_a_cgroup_and_its_ancestors(membership, root, file, unlimited, tmp_path, pretend):
    def limit(group, value):
        (tmp_path / root / group).mkdir(parents=True, exist_ok=True)
        (tmp_path / root / group / file).write_text(f"{value}\n")
        return machine_bytes()

    pretend.cores(1, tmp_path)
    physical = psutil.virtual_memory().total
    assert machine_bytes() == physical
    (tmp_path / "own").write_text(membership + "\n")
    assert limit("slurm/job/step", unlimited) == physical
    assert limit("other", 1) == physical
    assert limit("slurm/job", 3000) == 3000
    assert limit("slurm/job/step", 4000) == 3000
    assert limit("slurm/job/step", 2000) == 2000
    assert limit("", 1000) == 1000


def test_short_runs_and_launched_ones_have_one_job_by_default(tmp_path, monkeypatch, pretend):
    pretend.cores(4, tmp_path)
    for name in counting.LAUNCHED:
        monkeypatch.delenv(name, raising=False)
    long_run = scenario(arms=ARMS, repeats=5, until={"time_s": 1e5})
    assert default_jobs(long_run, True, "cpu") == 4
    assert default_jobs(scenario(arms=ARMS, until={"time_s": 1e5}), True, "cpu") == 2
    assert default_jobs(scenario(arms=ARMS, repeats=5), True, "cpu") == 1  # soon done
    assert default_jobs(long_run, True, "cuda") == 1
    monkeypatch.setenv("LOCAL_RANK", "0")
    assert default_jobs(long_run, True, "cpu") == 1
