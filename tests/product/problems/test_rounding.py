"""Rounding neither merges a scenario's numbers silently, nor causes a correct model to be rejected."""

from __future__ import annotations

import numpy as np
import pytest
import torch
from safetensors.torch import save_model
from torch import nn
from torch.nn.functional import cross_entropy

import gossim
from gossim import InputError
from support.engine import gradients_of
from support.problems import check_network
from support.scenarios import only_arm, scenario

CLOCKS = (1.8e9 + np.array([[0.0], [7], [19], [40]])).tolist()


def on_a_ring(problem, dtype="float32"):
    sections = {"optimizer": None} if problem["model"]["name"] == "average" else {}
    return scenario(problem=problem, dtype=dtype, algorithm={"name": "dpsgd"}, topology="ring", **sections)


def square(x):
    return x.square().sum()


@pytest.mark.parametrize(
    ("model", "more", "place"),
    [
        ({"name": "average", "values": CLOCKS}, {}, "model.values"),
        ({"name": "average", "values": [1e-60, 2e-60, 3e-60, 4e-60]}, {}, "model.values"),
        ({"name": "average", "values": [1e60, 2e60, 3e60, 4e60]}, {}, "model.values"),
        ({"name": "average", "values": {"linspace": [1e9, 1e9 + 9]}}, {}, "model.values"),
        ({"name": "average", "values": {"distribution": "norm", "loc": 1e9}}, {}, "model.values"),
        ({"name": "quadratic", "optimum": CLOCKS}, {}, "model.optimum"),
        ({"name": "quadratic", "optimum": 1.8e9 + 7, "start": 1.8e9}, {}, "model.start and problem.model.optimum"),
        ({"name": "objective", "loss": f"{__name__}:square", "dim": 1, "start": CLOCKS}, {}, "model.start"),
        ({"name": "noise", "dim": 1}, {"start": CLOCKS}, "start"),
    ],
)
def test_points_that_float32_merges_are_rejected(model, more, place):
    with pytest.raises(InputError, match=f"problem.{place}: .*float32.* dtype: float64"):
        gossim.run(on_a_ring({"model": model, **more}))


@pytest.mark.parametrize(
    ("offset", "dtype", "tolerance", "warned"),
    [(1.8e9, "float64", 1e-6, False), (1e6, "float32", 0.02, True), (100, "float32", 1e-5, False)],
)
def test_other_points_have_their_variance_or_a_warning(offset, dtype, tolerance, warned, caplog):
    values = offset + np.array([0.1, 2.3, 4.7, 9.9])
    results = gossim.run(on_a_ring({"model": {"name": "average", "values": values.tolist()}}, dtype))
    assert results.probes["consensus_variance"].iloc[0] == pytest.approx(values.var(), rel=tolerance)
    assert ("only multiples of 0.0625" in caplog.text) == warned


def test_the_validation_split_is_checked_too(folder):
    x = np.arange(8.0)[:, None]
    np.savez("data.npz", train_x=x, train_y=x / 3, test_x=x, test_y=x / 3, val_x=1.8e9 + x, val_y=x / 3)
    data = {"name": "npz", "file": "data.npz", "validation": "own"}
    with pytest.raises(InputError, match="only multiples of 128"):
        gossim.run(on_a_ring({"model": {"name": "linear"}, "data": data, "batch_size": 2}))


Y = torch.arange(60) % 3
X = 2 * torch.eye(10)[Y].double() + torch.randn(60, 10, generator=torch.Generator().manual_seed(0)) / 2


def blobs():
    return (X, Y), (X, Y)


def network(kind):
    middle = {
        "tanh": [nn.BatchNorm1d(9), nn.Tanh()],
        "gelu": [nn.LayerNorm(9), nn.GELU()],
        "deep": [nn.Sigmoid(), nn.Linear(9, 9), nn.Tanh(), nn.Linear(9, 9), nn.ReLU()],
    }
    return nn.Sequential(nn.Flatten(), nn.Linear(10, 9), *middle[kind], nn.Linear(9, 3))


def fitted(kind, confidence, folder):
    """Return a problem that starts from a model that fits its samples, with logits `confidence` times as large."""
    with torch.random.fork_rng():
        torch.manual_seed(0)
        trained = network(kind).double()
    optimizer = torch.optim.Adam(trained.parameters(), 0.03)
    for _ in range(60):
        optimizer.zero_grad()
        cross_entropy(trained(X), Y).backward()
        optimizer.step()
    trained[-1].weight.data *= confidence
    path = str(folder / "start.safetensors")
    save_model(trained, path)
    return {"model": {"name": network, "kind": kind}, "data": blobs, "batch_size": 2, "start_from": path}


@pytest.mark.system
@pytest.mark.sample("deep-float64")
@pytest.mark.parametrize("dtype", ["float32", "float64"])
@pytest.mark.parametrize("kind", ["tanh", "gelu", "deep"])
def test_a_model_that_fits_its_samples_is_accepted(kind, dtype, tmp_path):
    """Its gradients are differences of nearly equal numbers, so they consist mostly of rounding errors."""
    arm = only_arm(problem=fitted(kind, 4, tmp_path), dtype=dtype)
    for seed in range(5, 11):
        check_network(gradients_of(arm, seed))


def rounds_by_batch(outputs, targets):
    """Return the cross-entropy, with rounding errors that depend on the batch size."""
    chosen = outputs.gather(1, targets[:, None])[:, 0]
    return outputs.logsumexp(1) - chosen * len(outputs) / len(outputs)


def test_a_loss_that_is_as_small_as_its_rounding_errors_is_accepted(tmp_path):
    problem = fitted("gelu", 4, tmp_path) | {"loss": f"{__name__}:rounds_by_batch"}
    check_network(gradients_of(only_arm(problem=problem, dtype="float32")))
