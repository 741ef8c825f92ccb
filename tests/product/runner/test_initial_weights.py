"""Stored results are reused only if a model factory still returns the same weights."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import torch

import gossim
from support.commands import gossim_command
from support.files import written
from support.interrupted import NEVER, Stopped
from support.runs import tune
from support.scenarios import scenario
from support.stored import kept_in_earlier

pytestmark = pytest.mark.system

MODULE = """
import torch
from torch import nn

def data():
    return 2 * [(torch.eye(32), torch.arange(32) % 2)]

class Net(nn.Sequential):
    def __init__(self):
        super().__init__(nn.Linear(32, 32), nn.Linear(32, 2))
        nn.init.orthogonal_(self[0].weight)
        with open("start.pt", "a+b") as file:  # not recorded in this mode, so only the weights show a change
            file.seek(0)
            saved = torch.load(file)
        self.trained = nn.Parameter(saved.get(torch.initial_seed(), saved["trained"]))
        self.frozen = nn.Parameter(saved["frozen"], requires_grad=False)
        self.register_buffer("buffer", saved["buffer"], persistent=False)
        self.attribute = [saved["attribute"]]
        self.rare = torch.eye(2).to_sparse(), torch.ones(()).bfloat16(), torch.tensor([1j, -torch.inf]), torch.ones(0)
        self.scratch = torch.empty(500)
        self.key = torch.initial_seed()

    def forward(self, x):
        return super().forward(x) + self.trained + self.frozen + self.buffer + self.attribute[0]
"""
KINDS = ("trained", "frozen", "buffer", "attribute")
RATES = {"optimizer.learning_rate": [0.1, 0.2]}
CHANGED = r"the initial weights of warm:Net\(\) .* have changed"


def save(changed=None, by=1.0):
    weights = {kind: torch.ones(2) for kind in KINDS}
    torch.save(weights | {changed: torch.tensor([1.0, 1.0 + by])}, "start.pt")


@pytest.fixture
def warm(folder):
    written(folder, {"warm.py": MODULE})
    save()
    problem = {"model": {"name": "warm:Net"}, "data": {"name": "warm:data"}, "batch_size": 2}
    return scenario(problem=problem, workers=2, repeats=2, until={"gradient_steps": 4})


def test_a_finished_run_is_reused_only_with_the_same_weights(warm):
    before = gossim.run(warm, "run")
    second_seed = warm.arms["arm"].problem.built(1).key
    for kind in (*KINDS, second_seed):
        save(kind, by=2**-23)
        shutil.copytree("run", out := f"copy_{kind}")
        with kept_in_earlier(out, CHANGED):
            gossim.run(warm, out)
    save()
    assert gossim.run(warm, "run").manifest["started"] == before.manifest["started"]


def test_an_unfinished_run_resumes_unless_the_weights_are_known_to_differ(warm, caplog):
    with pytest.raises(KeyboardInterrupt):
        gossim.run(warm, "run", progress=Stopped(1))
    save("frozen")
    shutil.copytree("run", "copy")
    with kept_in_earlier("copy", CHANGED):
        gossim.run(warm, "copy")
    save()
    gossim.run(warm, "run", progress=(progress := Stopped(NEVER)))
    assert progress.before == [("arm", 0)]


def test_a_sweep_recomputes_stale_points_and_does_not_merge_them(warm):
    def part(number):
        return gossim.sweep(warm, RATES, out=f"part{number}", jobs=1, part=(number, 2)).table

    before = part(1)
    save("buffer")
    part(2)
    merged = gossim_command("merge", "part1", "part2", "--out", "merged", "--import", cwd=Path.cwd())
    assert merged.returncode == 2
    assert "the initial weights of" in merged.stderr
    assert (part(1).train_loss != before.train_loss).all()


@pytest.mark.slow
def test_tune_sets_aside_stale_trials(warm):
    tune(warm, RATES, "tuned", seeds=1)
    save("trained")
    with kept_in_earlier("tuned", CHANGED):
        tune(warm, RATES, "tuned", seeds=1)


@pytest.mark.slow
def test_other_processes_build_the_same_weights(warm):
    assert gossim.run(warm, jobs=2).probes.equals(gossim.run(warm).probes)


@pytest.mark.slow
def test_the_rounding_of_another_processor_is_not_a_change(warm):
    Path("warm.yaml").write_text(warm.to_yaml())
    command = [sys.executable, "-c", "import gossim; gossim.run('warm.yaml', 'run', figures=False)"]
    subprocess.run(command, env=os.environ | {"ATEN_CPU_CAPABILITY": "default"}, check=True)
    gossim.run(warm, "run", progress=(progress := Stopped(NEVER)))
    assert progress.began == []
    save("buffer", by=0.01)
    with kept_in_earlier("run", CHANGED):
        gossim.run(warm, "run")
