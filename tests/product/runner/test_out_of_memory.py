"""A run that runs out of memory stops with advice, and the same call resumes it from its last checkpoint."""

from __future__ import annotations

import gc
import itertools
import weakref
from pkgutil import resolve_name

import pytest
import torch

import gossim
from gossim import InputError, RunError
from support.commands import gossim_command
from support.interrupted import NEVER, Stopped, table_bytes
from support.scenarios import scenario

pytestmark = pytest.mark.system

ADVICE = r"arm 'arm', seed \d: out of memory \(.*lower --jobs, then repeat the command"
FAILURES = {
    "gpu": lambda: torch.OutOfMemoryError("Tried to allocate 2.00 GiB"),
    "python": MemoryError,
    "cuda runtime": lambda: RuntimeError("CUDA error: out of memory"),
    "cuda driver": lambda: RuntimeError("CUDA driver error: out of memory"),
    "cublas": lambda: RuntimeError("CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate(handle)`"),
    "cudnn 8": lambda: RuntimeError("cuDNN error: CUDNN_STATUS_ALLOC_FAILED"),
    "cudnn 9": lambda: RuntimeError("cuDNN error: CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED"),
}
RATES = {"optimizer.learning_rate": [0.05, 0.1]}


@pytest.fixture(autouse=True)
def frequent_checkpoints_and_no_groups(pretend):
    pretend.limits(steps_to_share=NEVER)
    pretend.checkpoints_after(gradients=20)


def described(**sections):
    return scenario(until={"gradient_steps": 100}, probe={"every_s": 0.1}, **sections)


def exhaust_memory(patch, after, failure=FAILURES["gpu"], times=NEVER):
    """Make `times` gradient computations fail once `after` gradients have been computed in a process."""
    problem, failures = resolve_name("gossim.problems.closed_form.QuadraticProblem"), itertools.count()
    gradients, computed = problem.gradients, 0

    def failing(self, x, workers, steps):
        nonlocal computed
        computed += len(x)
        if computed > after and next(failures) < times:
            raise failure()
        return gradients(self, x, workers, steps)

    patch.setattr(problem, "gradients", failing)


@pytest.mark.parametrize("failure", FAILURES)
def test_a_run_resumes_from_its_checkpoint_with_the_same_tables(failure, tmp_path, monkeypatch):
    gossim.run(described(repeats=2), tmp_path / "whole")
    with monkeypatch.context() as patch, pytest.raises(RunError, match=ADVICE) as raised:
        exhaust_memory(patch, 170, FAILURES[failure])
        gossim.run(described(repeats=2), tmp_path / "cut", checkpoint_every_s=0.0)
    assert raised.value.results.manifest["status"] == "failed"
    progress = Stopped(NEVER)
    results = gossim.run(described(repeats=2), tmp_path / "cut", progress=progress)
    assert progress.before == [("arm", 0)]
    assert [steps >= 40 for _, steps, _ in progress.resumed_after] == [True]
    assert (results.manifest["status"], results.manifest["error"]) == ("complete", None)
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "whole")


def test_the_command_prints_advice_without_a_traceback_and_then_resumes(tmp_path, monkeypatch):
    (tmp_path / "s.yaml").write_text(described().to_yaml())
    command = ["run", "s.yaml", "--checkpoint-every", "0"]
    with monkeypatch.context() as patch:
        exhaust_memory(patch, 70)
        failed = gossim_command(*command, cwd=tmp_path)
    assert failed.returncode == 1
    assert "out of memory (OutOfMemoryError: Tried to allocate 2.00 GiB)" in failed.stderr
    assert "Traceback" not in failed.stderr
    assert gossim_command(*command, cwd=tmp_path).returncode == 0


@pytest.mark.sample("grouped-1", "alone-2")
@pytest.mark.parametrize("jobs", [1, 2])
@pytest.mark.parametrize("grouped", [False, True], ids=["alone", "grouped"])
def test_groups_and_pool_processes_resume(jobs, grouped, tmp_path, monkeypatch, pretend):
    gossim.run(described(repeats=4), tmp_path / "whole")
    pretend.processes_are_forked()
    if grouped:
        pretend.short_runs_share_banks()
    with monkeypatch.context() as patch, pytest.raises(RunError, match=ADVICE):
        exhaust_memory(patch, 170)
        gossim.run(described(repeats=4), tmp_path / "cut", checkpoint_every_s=0.0, jobs=jobs)
    progress = Stopped(NEVER)
    gossim.run(described(repeats=4), tmp_path / "cut", progress=progress)
    assert progress.resumed_after
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "whole")


def test_a_group_that_does_not_fit_is_freed_and_its_tasks_run_alone(tmp_path, monkeypatch, pretend):
    gossim.run(described(repeats=4), tmp_path / "whole")
    pretend.short_runs_share_banks()
    shared, buffers, alive = resolve_name("gossim.numeric.shared_buffer.SharedBuffer"), weakref.WeakSet(), []
    create, simulate = shared.__init__, resolve_name("gossim.runner.simulate.simulate")
    monkeypatch.setattr(shared, "__init__", lambda self, *args: (buffers.add(self), create(self, *args))[1])
    monkeypatch.setattr("gossim.runner.group.simulate", lambda *job: (alive.append(len(buffers)), simulate(*job))[1])
    monkeypatch.setattr("logging.Logger.debug", lambda *_, **__: None)  # pytest would keep the logged traceback
    gc.collect()
    exhaust_memory(monkeypatch, 170, times=1)
    gossim.run(described(repeats=4), tmp_path / "cut", checkpoint_every_s=0.0)
    assert alive == [0] * 4
    assert table_bytes(tmp_path / "cut") == table_bytes(tmp_path / "whole")


@pytest.mark.slow
def test_a_screening_reports_it_and_does_not_count_it_against_a_learning_rate(tmp_path, monkeypatch, pretend):
    pretend.short_runs_share_banks()
    searched = described(target={"train_loss": 0.1})
    with monkeypatch.context() as patch, pytest.raises(RunError, match="out of memory"):
        exhaust_memory(patch, 20)
        gossim.tune(searched, RATES, tmp_path, prune=True, quiet=True)
    resumed = gossim.tune(searched, RATES, tmp_path, prune=True, quiet=True)
    assert resumed.trials.equals(gossim.tune(searched, RATES, prune=True, quiet=True).trials)


def test_a_sweep_keeps_its_checkpoints_even_if_memory_is_still_short_at_the_next_start(tmp_path, monkeypatch):
    whole = gossim.sweep(described(), RATES, tmp_path / "whole", jobs=1)
    monkeypatch.setattr("gossim.runner.checkpoint.Checkpoints.is_due", lambda _: True)
    with monkeypatch.context() as patch:
        exhaust_memory(patch, 170)
        (error,) = gossim.sweep(described(), RATES, tmp_path / "cut", jobs=1).errors.values()
        assert "out of memory" in error
        (checkpoint,) = (tmp_path / "cut").glob("points/*/unfinished/*-under-way.part")
        patch.setattr("gossim.numeric.planes.TrainingFactory.check", lambda *_: torch.empty(2**60, dtype=torch.uint8))
        (error,) = gossim.sweep(described(), RATES, tmp_path / "cut", jobs=1).errors.values()
        assert "cannot be set up: out of memory" in error
        assert checkpoint.exists()
    resumed = gossim.sweep(described(), RATES, tmp_path / "cut", jobs=1)
    assert not resumed.errors
    assert resumed.table.equals(whole.table)


def test_tuning_does_not_count_it_against_a_learning_rate(tmp_path, monkeypatch):
    whole = gossim.tune(described(), RATES, seeds=1, quiet=True)
    with monkeypatch.context() as patch, pytest.raises(RunError, match="out of memory"):
        exhaust_memory(patch, 170, times=1)
        gossim.tune(described(), RATES, tmp_path, seeds=1, quiet=True)
    assert gossim.tune(described(), RATES, tmp_path, seeds=1, quiet=True).trials.equals(whole.trials)


def test_at_start_up_nothing_is_written(tmp_path, monkeypatch):
    monkeypatch.setattr("gossim.numeric.planes.TrainingFactory.check", lambda *_: torch.empty(2**60, dtype=torch.uint8))
    with pytest.raises(InputError, match="cannot be set up: out of memory"):
        gossim.run(described(), tmp_path / "run")
    assert not (tmp_path / "run").exists()


def test_an_unrelated_error_that_mentions_memory_is_raised_unchanged(monkeypatch):
    exhaust_memory(monkeypatch, 70, lambda: RuntimeError("the replay buffer is out of memory slots"))
    with pytest.raises(RuntimeError, match="^the replay buffer"):
        gossim.run(described())
