"""Stored runs of models with infinite constants or untracked statistics."""

from __future__ import annotations

import math

import pytest
import torch
from safetensors.torch import save_file
from torch import nn
from torch.nn.functional import cross_entropy

import gossim
from gossim import InputError
from support.one_worker import alone, seeded

pytestmark = pytest.mark.system

X = torch.randn(24, 5, generator=torch.Generator().manual_seed(0))
Y = torch.arange(24) % 2 * 2


def data():
    return (X, Y), (X, Y)


class Masked(nn.Linear):
    def __init__(self):
        super().__init__(5, 3)
        self.mask = nn.Parameter(torch.tensor([0, -math.inf, 0]), requires_grad=False)

    def forward(self, inputs):
        return super().forward(inputs + self.mask.exp().sum())


def masked():
    return seeded(Masked)


def normalized(tracks):
    return nn.Sequential(nn.BatchNorm1d(5, track_running_stats=tracks), nn.Linear(5, 3))


def test_a_model_with_an_infinite_constant_loads(folder):
    results = gossim.run(alone(masked, data, save_models="mean"), "out", figures=False)
    loss = cross_entropy(results.model("arm")(X), Y).item()
    assert loss == pytest.approx(results.probes["test_loss"].iloc[-1], rel=1e-5)


def test_a_start_with_another_infinite_value_is_rejected(folder):
    save_file(masked().state_dict() | {"mask": torch.tensor([-math.inf, 0, 0])}, "start.safetensors")
    with pytest.raises(InputError, match="'mask' has values that are not finite"):
        gossim.run(alone(masked, data, problem={"start_from": "start.safetensors"}))


@pytest.mark.parametrize("tracks", [True, False])
def test_statistics_that_a_file_cannot_hold_are_reported(tracks, folder, caplog):
    gossim.run(alone({"name": normalized, "tracks": tracks}, data, save_models="mean"), "out", figures=False)
    assert ("['0'] have no running statistics" in caplog.text) == (not tracks)
