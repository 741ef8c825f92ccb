"""The cores and memory that gossim finds, and how many jobs it starts by default."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import Mock

import psutil
import pytest

import gossim
from gossim.runner.plan import RunOptions, plan_run
from gossim.runner.progress import NoProgress
from gossim.scenario.estimates import machine as counting
from gossim.scenario.estimates.limits import default_jobs, likely_device
from gossim.scenario.estimates.machine import cores, machine_bytes, visible_gpus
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
    for gpus, expected in ((0, 1), (1, 1), (3, 3), (16, 10)):
        monkeypatch.setattr("gossim.scenario.estimates.device_choice.visible_gpus", Mock(return_value=gpus))
        assert default_jobs(long_run, True, "cuda") == expected
    assert default_jobs(long_run, False, "cuda") == 4  # a timing-only simulation uses no GPU
    monkeypatch.setenv("LOCAL_RANK", "0")
    assert default_jobs(long_run, True, "cpu") == 1


@pytest.fixture
def driver(tmp_path, monkeypatch):
    """Mock the NVIDIA driver, with two GPUs, and a CUDA build of torch that has not been imported."""

    def count(pointer):
        pointer.contents.value = 2
        return 0

    library = Mock(return_value=SimpleNamespace(cuInit=lambda flags: 0, cuDeviceGetCount=count))
    (tmp_path / "version.py").write_text("cuda: Optional[str] = '12.8'\nhip: Optional[str] = None\n")
    monkeypatch.setattr(counting, "sys", SimpleNamespace(modules={}, platform="linux"))
    monkeypatch.setattr(counting, "find_spec", lambda _: SimpleNamespace(origin=str(tmp_path / "__init__.py")))
    monkeypatch.setattr(counting.ctypes, "CDLL", library)
    return library


@pytest.mark.parametrize(("platform", "library"), [("linux", "libcuda.so.1"), ("win32", "nvcuda.dll")])
def test_the_driver_counts_the_gpus_before_torch_is_imported(platform, library, driver, monkeypatch):
    counting.sys.platform = platform
    monkeypatch.setattr("gossim.scenario.estimates.device_choice.sys", counting.sys)
    assert visible_gpus() == 2
    driver.assert_called_once_with(library)
    assert [likely_device(scenario(device=name)) for name in ("auto", "cuda", "cpu")] == ["cpu", "cuda", "cpu"]
    assert likely_device(gossim.load("straggler")) == "cuda"
    driver.return_value.cuInit = lambda flags: 100  # no device, as with an empty CUDA_VISIBLE_DEVICES
    assert visible_gpus() == 0
    driver.side_effect = OSError  # no driver
    assert visible_gpus() == 0
    assert likely_device(gossim.load("straggler")) == "cpu"


def test_the_driver_is_not_loaded_if_no_gpu_can_be_used(driver, tmp_path):
    assert likely_device(scenario(device="cpu")) == likely_device(scenario(device="auto"), gradients=False) == "cpu"
    (tmp_path / "version.py").write_text("cuda: Optional[str] = None\ngit_version = 'abc'\n")
    assert visible_gpus() == 0
    driver.assert_not_called()


@pytest.mark.parametrize(("available", "expected"), [(True, 5), (False, 0)])
def test_an_imported_torch_counts_the_gpus(available, expected, driver):
    cuda = SimpleNamespace(is_available=lambda: available, device_count=lambda: 5)
    counting.sys.modules["torch"] = SimpleNamespace(cuda=cuda)
    assert visible_gpus() == expected
    driver.assert_not_called()


@pytest.mark.parametrize(("task_s", "dim", "jobs"), [(0.01, 100, 1), (60, 100, 4), (60, 10**9, 1)])
def test_the_jobs_of_a_custom_model_follow_its_timing_and_its_size(task_s, dim, jobs, tmp_path, monkeypatch, pretend):
    pretend.cores(4, tmp_path)
    pretend.memory(1e10)
    monkeypatch.setattr("gossim.runner.workload.task_s", lambda *_: task_s)
    monkeypatch.setattr("gossim.runner.workload._dim", lambda _: dim)
    problem = {"model": "support.networks:small_cnn", "data": "digits", "batch_size": 4}
    plan = plan_run(scenario(problem=problem, repeats=4), None, RunOptions(jobs=None))
    assert plan.prepare(NoProgress())[1] == jobs
