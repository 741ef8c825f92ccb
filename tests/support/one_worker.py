"""One worker that reads its samples in order, in gossim and in PyTorch's own loop."""

from __future__ import annotations

import pytest
import torch
from torch.nn.functional import cross_entropy

import gossim
from support.scenarios import scenario

IN_ORDER = {"name": "disjoint", "shuffle": False}


def alone(model, data, steps=6, batch_size=4, problem=None, **sections):
    """Return a scenario in which one worker takes `steps` steps on consecutive minibatches."""
    data = data if isinstance(data, dict) else {"name": data}
    problem = {"model": model, "data": {"partition": IN_ORDER, **data}, "batch_size": batch_size, **(problem or {})}
    defaults = {"workers": 1, "algorithm": {"name": "sgd"}, "probe": {"every_s": 1000}, "dtype": "float32"}
    return scenario(**defaults | {"problem": problem, "until": {"gradient_steps": steps}, **sections})


def torch_losses(network, x, y, steps=6, batch_size=4, optimizer=None):
    """Return the loss on all samples before and after the same steps in a plain loop."""
    optimizer = optimizer or torch.optim.SGD(network.parameters(), 0.05)
    before = cross_entropy(network(x), y).item()
    for rows in (torch.arange(steps * batch_size) % len(y)).split(batch_size):
        optimizer.zero_grad()
        cross_entropy(network(x[rows]), y[rows]).backward()
        optimizer.step()
    return pytest.approx([before, cross_entropy(network(x), y).item()], rel=1e-5)


def losses(described):
    """Run a scenario, and return the test loss of each probe."""
    return gossim.run(described).probes["test_loss"].tolist()


def seeded(build):
    """Return the module that `build` makes from a fixed seed."""
    with torch.random.fork_rng():
        torch.manual_seed(3)
        return build()
