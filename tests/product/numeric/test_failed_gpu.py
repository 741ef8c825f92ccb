"""An assertion on the GPU ends a command with one plain error, and a run on the CPU leaves the GPU alone."""

from __future__ import annotations

import json
import os
import sys

import pytest
import torch
import yaml
from torch import nn

import gossim
from support.commands import ROOT
from support.processes import ran
from support.replayed_networks import IndexesTooFar
from support.scenarios import DIGITS, scenario

pytestmark = pytest.mark.system

PLAIN = "an operation asserted on the GPU.*--device cpu shows it.*notebook needs a restart"
PROBLEM = {"data": DIGITS, "batch_size": 4, "evaluate": {"train_samples": 8, "test_samples": 8}}


def two_arms(model=IndexesTooFar, **sections):
    """Only the second arm makes the model fail."""
    arms = {
        "calm": {"algorithm": "allreduce"},
        "wild": {"algorithm": "allreduce", "optimizer": {"learning_rate": 1000}},
    }
    sections = {"workers": 2, "until": {"steps": 8}, "device": "cuda", "probe": {"every_s": 100}} | sections
    return scenario(problem=PROBLEM | {"model": model}, arms=arms, **sections)


def test_finished_tasks_stay_stored_and_the_cpu_names_the_operation(pretend, tmp_path):
    pretend.gpu()
    with pytest.raises(gossim.RunError, match=f"^arm 'wild', seed 0: {PLAIN}"):
        gossim.run(two_arms(), tmp_path)
    entries = json.loads((tmp_path / "manifest.json").read_text(encoding="utf-8"))["runs"]
    assert [(entry["status"], entry.get("error")) for entry in entries] == [("complete", None), ("failed", None)]

    with pytest.raises(gossim.InputError, match="use --device cpu, or restart Python"):
        gossim.run(two_arms())
    with pytest.raises(IndexError, match="index out of range"):
        gossim.run(two_arms(), device="cpu")


RATES = {"optimizer.learning_rate": [1000, 2000]}
SWEEP = {"sweep": {"workers": [2, 3]}}
COMMANDS = {
    "run": gossim.run,
    "sweep": lambda settings, out: gossim.sweep(settings, {"workers": [2, 3, 4]}, out, jobs=1),
    "tuned sweep": lambda settings, out: gossim.tune(settings.written() | SWEEP, RATES, out, seeds=1, jobs=1),
    "tune": lambda settings, out: gossim.tune(settings, RATES, out, seeds=1, jobs=1),
    "prune": lambda settings, out: gossim.tune(settings, RATES, out, seeds=1, prune=True, jobs=1),
}


@pytest.mark.sample("checks-run", "group-sweep", "group-prune")
@pytest.mark.parametrize("command", COMMANDS)
@pytest.mark.parametrize("when", ["checks", "alone", "group"])
def test_nothing_is_tried_again(when, command, pretend, tmp_path, caplog):
    pretend.gpu()
    if when == "group":
        pretend.short_runs_share_banks()
    model = {"name": IndexesTooFar, "always": when == "checks"}
    with pytest.raises(gossim.RunError, match=PLAIN) as raised:
        COMMANDS[command](two_arms(model, device="auto", target={"test_loss": 0.01}), out=tmp_path)
    assert str(raised.value).count("asserted") == 1
    assert "using the CPU" not in caplog.text


@pytest.mark.slow
@pytest.mark.skipif(not torch.cuda.is_available(), reason="needs a CUDA device")
@pytest.mark.parametrize("always", [False, True])
def test_the_command_has_no_traceback_on_cuda(always, tmp_path):
    model = {"name": "support.replayed_networks:IndexesTooFar", "always": always}
    (tmp_path / "wild.yaml").write_text(yaml.safe_dump(two_arms(model).written()), encoding="utf-8")
    path = os.pathsep.join([str(ROOT / "tests"), *sys.path])
    done = ran(["env", f"PYTHONPATH={path}", sys.executable, "-m", "gossim", "run", "wild.yaml"], tmp_path)
    assert done.returncode == 1
    assert done.stderr.count("asserted on the GPU") == 1
    assert "Traceback" not in done.stderr


class OnlyOnAGpu(nn.Linear):
    def __init__(self):
        super().__init__(3, 8)

    def forward(self, x):
        if not x.is_cuda:
            raise RuntimeError("this kernel needs a GPU")
        return super().forward(x)


def sparse_labels():
    return [(torch.eye(3), torch.tensor([2, 5, 7]))] * 2


def test_only_a_run_that_may_use_the_gpu_counts_outputs_there(pretend):
    pretend.gpu()
    problem = {"model": OnlyOnAGpu, "data": {"name": sparse_labels, "task": "classification"}, "batch_size": 2}
    settings = scenario(problem=problem, workers=2, until={"steps": 1})
    with pytest.raises(gossim.InputError, match="this kernel needs a GPU"):
        gossim.run(settings, device="cpu")
    assert not torch.cuda.is_initialized()
    assert "classes" not in gossim.run(settings, device="cuda").manifest  # label k is output k


def test_the_environment_is_restored(pretend, monkeypatch):
    name = "CUBLAS_WORKSPACE_CONFIG"
    pretend.gpu()
    monkeypatch.delenv(name)
    during = []
    pretend.arithmetic_is(lambda: during.append(os.environ.get(name)) or 1 / 0)
    with pytest.raises(ZeroDivisionError):
        gossim.run(two_arms())
    assert during == [":4096:8"]
    assert name not in os.environ
