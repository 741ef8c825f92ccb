"""An edit of a file that compiled code reads shows in the first step, so the stored result is not reused."""

from __future__ import annotations

from pathlib import Path

import pytest
import torch
from safetensors.torch import save_file

import gossim

LOSS = """
import torch
from safetensors.torch import load_file

def loss(outputs, targets):
    weight = load_file("weights.safetensors")["w"] @ torch.ones_like(outputs[0])
    return torch.nn.functional.cross_entropy(outputs, targets, reduction="none") * weight
"""
SCENARIO = {"workers": 2, "until": {"steps": 2}, "optimizer": {"learning_rate": 0.1}, "arms": ["dpsgd"]}
PROBLEM = {"model": "logistic", "data": "digits", "loss": "weighted:loss"}


@pytest.mark.parametrize(
    ("dtype", "start"), [("float32", {}), ("float64", {}), ("float32", {"start": [[0.0] * 650, [0.1] * 650]})]
)
def test_the_result_after_an_edit_is_that_of_an_empty_directory(dtype, start, folder):
    Path("weighted.py").write_text(LOSS)
    scenario = SCENARIO | {"dtype": dtype, "problem": PROBLEM | start}

    def loss(weight, out):
        save_file({"w": torch.full((10,), weight, dtype=getattr(torch, dtype))}, "weights.safetensors")
        return gossim.run(scenario, out, quiet=True, jobs=1).summary()["test_loss"].item()

    before = loss(0.1, "out")
    assert loss(0.1, "out") == before
    assert not Path("out/earlier").exists()
    assert loss(0.5, "out") == loss(0.5, "fresh") != before


@pytest.mark.parametrize("first", ["cuda", "cpu"])
def test_the_step_is_scored_on_the_device_of_the_stored_run(first, folder, pretend):
    Path("weighted.py").write_text(LOSS.replace('["w"]', '["w"].to(outputs)'))
    scenario = SCENARIO | {"problem": PROBLEM, "device": "auto"}

    def run(weight):
        save_file({"w": torch.full((10,), weight)}, "weights.safetensors")
        return gossim.run(scenario, "out", quiet=True, jobs=1)

    if first == "cuda":
        pretend.gpu()
    before = run(0.1)
    (name,) = before.manifest["initial_weights"]
    assert name.endswith(f", {first}]")

    pretend.gpu()
    assert run(0.1).manifest["started"] == before.manifest["started"]
    assert not Path("out/earlier").exists()
    assert run(0.5).probes.test_loss.iloc[0] == pytest.approx(5 * before.probes.test_loss.iloc[0], rel=1e-5)
