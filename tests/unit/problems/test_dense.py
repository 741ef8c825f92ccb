"""Gradients of dense networks that are written out agree with autograd, which computes all others."""

from __future__ import annotations

from typing import Any

import numpy as np
import pytest
import torch
from torch import nn
from torch.nn.utils import parametrizations, prune

from gossim.problems.gradients.dense import Dense
from support.engine import gradients_of
from support.present import present
from support.scenarios import DIGITS, only_arm


@pytest.mark.parametrize("dtype", ["float64", "float32"])
@pytest.mark.parametrize("model", [{"name": "logistic"}, {"name": "mlp", "hidden": [7, 5]}])
def test_explicit_gradients_match_autograd(model: dict[str, Any], dtype: str) -> None:
    problem = gradients_of(only_arm(problem={"model": model, "data": DIGITS, "batch_size": 6}, workers=9, dtype=dtype))
    assert problem.has_formulas
    generator = torch.Generator().manual_seed(0)
    x = problem.initial() + 0.3 * torch.randn(9, problem.dim, generator=generator, dtype=problem.dtype)
    steps = np.arange(9) * 30  # from blocks of minibatches far apart
    together = problem.gradients(x, np.arange(9), steps)
    alone = torch.stack([problem.gradient(x[m], m, int(steps[m])) for m in range(9)])
    torch.testing.assert_close(together, alone, rtol=1e-4, atol=1e-6 if dtype == "float32" else 1e-14)


@pytest.mark.parametrize("change", ["dropout", "bias", "order"])
def test_other_models_are_not_treated_as_dense(change: str) -> None:
    layers = [nn.Flatten(), nn.Linear(64, 5), nn.ReLU(), nn.Linear(5, 10)]
    assert present(Dense.of(nn.Sequential(*layers))).widths == [64, 5, 10]
    if change == "dropout":
        layers.insert(3, nn.Dropout(0.1))
    elif change == "bias":
        layers[1] = nn.Linear(64, 5, bias=False)
    else:
        layers[2] = nn.Tanh()
    assert Dense.of(nn.Sequential(*layers)) is None


@pytest.mark.parametrize("how", ["pruned", "hooked", "tied", "normed"])
def test_models_with_hooks_or_additions_use_autograd(how: str) -> None:
    linear = nn.Linear(64, 64)
    last = linear if how == "tied" else nn.Linear(64, 10)
    network = nn.Sequential(nn.Flatten(), linear, nn.ReLU(), last)
    assert how == "tied" or Dense.of(network)
    if how == "pruned":
        prune.random_unstructured(linear, "weight", amount=0.5)
    elif how == "hooked":
        linear.register_forward_hook(lambda module, inputs, output: 3 * output)
    elif how == "normed":
        parametrizations.weight_norm(linear)
    assert Dense.of(network) is None
