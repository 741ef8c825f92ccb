"""The memory of a run does not grow with its length, nor with its finished tasks."""

from __future__ import annotations

import gc
import sys
from contextlib import suppress
from itertools import product
from pathlib import Path
from typing import Any

import pyarrow.parquet
import pytest
import torch
import yaml

import gossim
from support.commands import ROOT
from support.processes import ran
from support.scenarios import DIGITS, scenario

pytestmark = pytest.mark.system

WORKERS = 512
LONG: dict[str, Any] = {
    "title": "long",
    "workers": WORKERS,
    "problem": "none",
    "compute": {"time_s": {"distribution": "expon", "scale": 8.0}},
    "network": {"latency_s": 0.01, "bandwidth_bytes_per_s": None, "message_bytes": 100},
    "probe": {"every_s": 0.4},
    "device": "cpu",
    "arms": {"push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.1}}},
}
LEARNING = {"problem": {"model": {"name": "noise", "dim": 4}}, "optimizer": {"learning_rate": 0.1}}


def test_a_failed_cpu_allocation_gives_a_clear_error(pretend):
    """torch's CPU allocator raises a plain RuntimeError."""
    pretend.arithmetic_is(lambda: torch.empty(2**60, dtype=torch.uint8))
    with pytest.raises(gossim.RunError, match="arm 'arm', seed 0: out of memory .*allocate"):
        gossim.run(scenario())
    pretend.arithmetic_is(lambda: torch.zeros(2) @ torch.zeros(3))
    with pytest.raises(RuntimeError, match="size"):  # another mistake is not taken for it
        gossim.run(scenario())


def peaks_mb(folder: Path, time_s: float, jobs: int, more: dict[str, Any]) -> list[float]:
    """Peaks of the first process and of the largest of the others, of a run that ends at `time_s`."""
    path, out = folder / "long.yaml", folder / f"{time_s:g}-{jobs}"
    path.write_text(yaml.safe_dump({**LONG, **more, "until": {"time_s": time_s}}))
    command = [sys.executable, str(ROOT / "tests" / "support" / "measured.py"), "run", str(path)]
    done = ran([*command, "--out", str(out), "--jobs", str(jobs), "--quiet"], folder)
    assert done.returncode == 0, done.stderr
    rows = pyarrow.parquet.read_metadata(out / "workers.parquet").num_rows
    assert rows == WORKERS * more.get("repeats", 1) * (round(time_s / LONG["probe"]["every_s"]) + 1)
    return [float(each) for each in done.stdout.split()[-2:]]


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no module `resource` to measure peak memory")
@pytest.mark.parametrize(("jobs", "more"), [(1, {}), (2, {"repeats": 2}), (1, LEARNING)], ids=["1", "2", "learning"])
def test_ten_times_as_long_takes_no_more_memory(jobs: int, more: dict[str, Any], tmp_path: Path) -> None:
    """From 128,000 rows to 1.3 million, of each seed; its tables and figures included."""
    short, long = (peaks_mb(tmp_path, time_s, jobs, more) for time_s in (100.0, 1000.0))
    assert all(many <= 1.1 * few for few, many in zip(short, long, strict=True)), (short, long)


def test_the_manual_says_that_recorded_values_take_memory() -> None:
    page = (ROOT / "docs" / "guides" / "resuming.md").read_text(encoding="utf-8")
    (promise,) = [sentence for sentence in " ".join(page.split()).split(". ") if "grows only" in sentence]
    assert "recorded values" in promise


class WithCycle(torch.nn.Linear):
    def __init__(self):
        super().__init__(64, 1000)
        self.parts = [self]

    def forward(self, x):
        return super().forward(x.flatten(1))


class Failing(gossim.Algorithm):
    def worker(self, w):
        yield from w.local_steps(1)
        raise gossim.RunError("it fails")


PROBLEM = {"model": "logistic", "data": DIGITS, "batch_size": 2, "evaluate": {"train_samples": 4, "test_samples": 4}}
SHORT = {
    "workers": 2,
    "until": {"steps": 2},
    "target": {"test_loss": 0.1},
    "problem": PROBLEM,
    "optimizer": {"learning_rate": 0.01},
    "probe": {"every_s": 20},
    "arms": [{"name": "gosgd_push", "push_probability": 0.5}],
}
GROUP = {"repeats": 2, "until": {"steps": 40}}
TASKS = {
    "alone": {},
    "lockstep": {"arms": ["dpsgd"]},
    "group": GROUP,
    "diverged": GROUP | {"optimizer": {"learning_rate": 1e30, "weight_decay": 1}},
    "cycle": {"problem": PROBLEM | {"model": WithCycle}},
    "failed": {"arms": [Failing]},
}
RATES = {"optimizer.learning_rate": [0.01, 0.1]}
COMMANDS = {
    "run": lambda settings, seeds: gossim.run(settings | {"repeats": seeds}, jobs=1),
    "sweep": lambda settings, seeds: gossim.sweep(settings | {"repeats": seeds}, RATES, jobs=1),
    "tune": lambda settings, seeds: gossim.tune(settings, RATES, seeds=seeds, jobs=1),
    "prune": lambda settings, seeds: gossim.tune(settings, RATES, seeds=seeds, prune=True, jobs=1),
}


@pytest.fixture
def without_collector():
    gossim.run(SHORT)  # a first import may leave frames behind
    gc.freeze()  # hides the objects of other tests
    gc.disable()
    yield
    gc.enable()
    gc.unfreeze()


@pytest.mark.usefixtures("without_collector")
@pytest.mark.parametrize("tasks", ["alone", "lockstep", "group", "diverged"])
def test_no_problem_outlives_its_task(tasks):
    with suppress(gossim.RunError):
        gossim.run(SHORT | TASKS[tasks], device="cpu")
    assert not any(type(value).__name__ == "SupervisedProblem" for value in gc.get_objects())


@pytest.mark.sample("alone-prune", "cycle-run", "failed-run")
@pytest.mark.usefixtures("without_collector")
@pytest.mark.parametrize(("tasks", "command"), [*product(["alone", "cycle"], COMMANDS), ("failed", "run")])
def test_eight_seeds_need_the_gpu_memory_of_one(tasks, command, pretend):
    gpu = pretend.gpu()
    pretend.all_models_are_large()  # so that tasks run one at a time
    peaks = []
    for seeds in (1, 8):
        with suppress(gossim.RunError):
            COMMANDS[command](SHORT | TASKS[tasks] | {"device": "cuda"}, seeds)
        peaks.append(gpu.peak_bytes)
    assert 0 < peaks[1] <= 1.2 * peaks[0]
