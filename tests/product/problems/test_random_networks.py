"""On random networks, batched gradients, single gradients and torch's own loop agree."""

from __future__ import annotations

from typing import Any

import pytest
import torch
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st
from torch import nn
from torch.nn.functional import cross_entropy

from support.drawn_networks import PARTS
from support.engine import gradients_of
from support.problems import check_network, same_dropout
from support.scenarios import DIGITS, only_arm


def problem_of(keys, workers=2):
    model = {"name": "support.drawn_networks:drawn", **keys}
    arm = only_arm(problem={"model": model, "data": DIGITS, "batch_size": 4}, workers=workers)
    problem = gradients_of(arm, workers=workers)
    return problem


@st.composite
def networks(draw: st.DrawFn) -> dict[str, Any]:
    parts = draw(st.lists(st.sampled_from(PARTS), min_size=1, max_size=4))
    frozen = draw(st.lists(st.sampled_from(range(len(parts))), unique=True, max_size=2))
    return {"parts": parts, "frozen": frozen, "lazy": draw(st.booleans())}


def by_torch(problem, x, worker, step):
    """Return the gradient of a module in train mode by `backward`, without frozen parameters."""
    network, draws = problem.fresh()
    learned = [parameter for parameter in network.parameters() if parameter.requires_grad]
    nn.utils.vector_to_parameters(x, learned)
    inputs, labels, keys = problem.batch([worker], [step])
    with same_dropout(draws, keys[0]):
        cross_entropy(network.train()(inputs[0].clone()), labels[0]).backward()
    return torch.cat([(torch.zeros_like(p) if p.grad is None else p.grad).flatten() for p in learned])


@pytest.mark.system
@settings(max_examples=12, deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(keys=networks())
@example(keys={"parts": ["checkpoint", "dropout"], "frozen": [0]})
@example(keys={"parts": ["tied", "layer_norm", "batch_norm"], "frozen": [0, 1], "lazy": True})
def test_gradients_agree_batched_one_at_a_time_and_with_torch(keys: dict[str, Any]) -> None:
    problem = problem_of(keys)
    check_network(problem)
    noise = torch.Generator().manual_seed(1)
    x = problem.initial() + 0.1 * torch.randn(3, problem.dim, dtype=torch.float64, generator=noise)
    workers, steps = [0, 1, 0], [0, 1, 7]
    state = torch.get_rng_state()
    together = problem.gradients(x, workers, steps)
    moved = x.clone()
    problem.descend(moved, workers, steps, 0.9, 0.1)
    for place, (worker, step) in enumerate(zip(workers, steps, strict=True)):
        alone = problem.gradient(x[place], worker, step)
        torch.testing.assert_close(together[place], alone, rtol=1e-9, atol=1e-12)
        torch.testing.assert_close(alone, by_torch(problem, x[place], worker, step), rtol=1e-9, atol=1e-12)
    torch.testing.assert_close(moved, 0.9 * x - 0.1 * together, rtol=1e-12, atol=1e-14)
    assert torch.equal(torch.get_rng_state(), state)
    assert torch.equal(problem.gradients(x, workers, steps), together)
