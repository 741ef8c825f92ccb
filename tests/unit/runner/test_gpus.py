"""Jobs are spread over the visible GPUs. CUDA is mocked, so these tests need no GPU."""

from __future__ import annotations

import multiprocessing
import os
import sys
from unittest.mock import Mock

import pytest
import torch

import gossim
from gossim.runner.backends import processes
from support.processes import ran
from support.scenarios import scenario


class Opened(Exception):
    """Stops a run when it opens its backend. Its arguments are the number of jobs and whether they use GPUs."""


def open_backend(cluster, jobs, on_gpu):
    raise Opened(jobs, on_gpu)


@pytest.fixture
def three_gpus(monkeypatch, pretend, tmp_path):
    pretend.cores(8, tmp_path)
    pretend.memory(1e12)
    monkeypatch.setattr("gossim.scenario.estimates.device_choice.visible_gpus", lambda: 3)
    monkeypatch.setattr("gossim.scenario.estimates.device_choice.FEW_NUMBERS", 0)
    monkeypatch.setattr("gossim.problems.device.device_named", lambda name: torch.device("cuda"))
    monkeypatch.setattr("gossim.runner.plan.check_arms", lambda *_: ("cuda", "mock"))
    for module in ("plan", "sweep"):
        monkeypatch.setattr(f"gossim.runner.{module}.open_backend", open_backend)
        monkeypatch.setattr(f"gossim.runner.{module}.preload_packages", Mock())


CALLS = {
    "run": lambda described, jobs: gossim.run(described, jobs=jobs),
    "sweep": lambda described, jobs: gossim.sweep(described, {"workers": [2, 3]}, jobs=jobs),
    "tune": lambda described, jobs: gossim.tune(described, {"optimizer.learning_rate": [0.1, 0.2]}, jobs=jobs),
}


@pytest.mark.usefixtures("three_gpus")
@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize(("time_s", "jobs", "expected"), [(1e5, None, 3), (1.0, None, 1), (1e5, 5, 5)])
def test_the_default_is_one_job_per_gpu_and_one_for_a_short_run(call, time_s, jobs, expected):
    with pytest.raises(Opened) as opened:
        CALLS[call](scenario(device="auto", repeats=6, until={"time_s": time_s}), jobs)
    assert opened.value.args == (expected, True)


@pytest.mark.usefixtures("three_gpus")
def test_the_default_is_one_job_per_core_if_torch_cannot_use_the_gpus(monkeypatch):
    monkeypatch.setattr("gossim.runner.plan.check_arms", lambda *_: ("cpu", "mock"))
    with pytest.raises(Opened) as opened:
        gossim.run(scenario(device="auto", repeats=9, until={"time_s": 1e5}), jobs=None)
    assert opened.value.args == (8, False)


@pytest.mark.system
@pytest.mark.parametrize(("device", "expected"), [("cuda", [0, 0, 1]), ("cpu", [])])
def test_pool_processes_select_gpus_round_robin_before_building_anything(
    device, expected, monkeypatch, pretend, tmp_path
):
    pretend.processes_are_forked()
    all_started, same_task_here = multiprocessing.get_context("fork").Barrier(3), processes.same_task_here

    def build(order):
        assert (tmp_path / str(os.getpid())).exists() == (device == "cuda")
        all_started.wait(60)  # so that each of the three processes takes one task
        return same_task_here(order)

    monkeypatch.setattr("gossim.runner.plan.check_arms", lambda *_: (device, "mock"))
    monkeypatch.setattr("gossim.runner.plan.preload_packages", Mock())
    monkeypatch.setattr(processes, "visible_gpus", lambda: 2)
    monkeypatch.setattr(processes, "same_task_here", build)
    monkeypatch.setattr(torch.cuda, "set_device", lambda index: (tmp_path / str(os.getpid())).write_text(str(index)))
    gossim.run(scenario(repeats=3), jobs=3, limits=False)
    assert sorted(int(path.read_text()) for path in tmp_path.iterdir()) == expected


def test_the_main_process_keeps_its_current_gpu(monkeypatch):
    monkeypatch.setattr(processes, "visible_gpus", lambda: 2)
    monkeypatch.setattr(torch.cuda, "set_device", set_device := Mock())
    processes.select_gpu()
    set_device.assert_not_called()


@pytest.mark.system
def test_the_fork_server_does_not_touch_cuda(tmp_path):
    code = (
        "import torch\n"
        "torch.cuda.is_available = torch.cuda.device_count = torch.cuda._lazy_init = lambda: exit('CUDA was used')\n"
        "import gossim.runner.backends.preload"
    )
    done = ran([sys.executable, "-c", code], tmp_path)
    assert done.returncode == 0, done.stderr
