"""SGD on networks of linear layers with ReLU, written by hand as matrix products, without the simulator.

Each tensor holds one layer of all workers. There are two layouts: with samples along rows, which is the usual one, and
along columns, in which torch computes a softmax over ten classes about ten times faster.
"""

from __future__ import annotations

import copy
import itertools
from typing import Any

import numpy as np
import torch

from benchmarks.arms import RATE
from gossim.scenario.arm import Arm


def along_rows(problem: Any, arm: Arm) -> int:
    """Run with activations of shape `(workers, batch, width)`. Returns gradient steps."""
    rounds, batch_size = _rounds(arm), _batch_size(arm)
    weights, biases = _parameters(problem, arm.workers)
    minus = torch.full((arm.workers, batch_size, 1), -1.0)
    for x, labels in _batches(problem, arm):
        outputs = [x]
        for weight, bias in zip(weights, biases, strict=True):
            z = torch.baddbmm(bias.unsqueeze(1), outputs[-1], weight.transpose(1, 2))
            outputs.append(z if weight is weights[-1] else z.relu_())
        error = torch.softmax(outputs.pop(), dim=2).scatter_add_(2, labels.unsqueeze(2), minus)
        for weight, bias, output in zip(weights[::-1], biases[::-1], outputs[::-1], strict=True):
            below = torch.bmm(error, weight).mul_(output.sign()) if output is not x else error
            weight.baddbmm_(error.transpose(1, 2), output, alpha=-RATE / batch_size)
            bias -= RATE / batch_size * error.sum(dim=1)
            error = below
    return rounds * arm.workers


def along_columns(problem: Any, arm: Arm) -> int:
    """Run with activations of shape `(workers, width, batch)`. Returns gradient steps."""
    rounds, batch_size = _rounds(arm), _batch_size(arm)
    weights, biases = _parameters(problem, arm.workers)
    minus = torch.full((arm.workers, 1, batch_size), -1.0)
    for x, labels in _batches(problem, arm):
        outputs = [x.transpose(1, 2)]
        for weight, bias in zip(weights, biases, strict=True):
            z = torch.baddbmm(bias.unsqueeze(2), weight, outputs[-1])
            outputs.append(z if weight is weights[-1] else z.relu_())
        error = torch.softmax(outputs.pop(), dim=1).scatter_add_(1, labels.unsqueeze(1), minus)
        for weight, bias, output in zip(weights[::-1], biases[::-1], outputs[::-1], strict=True):
            below = torch.bmm(weight.transpose(1, 2), error).mul_(output.sign()) if output is not outputs[0] else error
            weight.baddbmm_(error, output.transpose(1, 2), alpha=-RATE / batch_size)
            bias -= RATE / batch_size * error.sum(dim=2)
            error = below
    return rounds * arm.workers


def torch_loop(problem: Any, arm: Arm) -> int:
    """Run a module and an optimizer for each worker, one after the other. Returns gradient steps."""
    networks = [copy.deepcopy(problem.network) for _ in range(arm.workers)]
    optimizers = [torch.optim.SGD(network.parameters(), RATE) for network in networks]
    for inputs, labels in _batches(problem, arm):
        for network, optimizer, x, y in zip(networks, optimizers, inputs, labels, strict=True):
            optimizer.zero_grad()
            torch.nn.functional.cross_entropy(network(x), y).backward()
            optimizer.step()
    return _rounds(arm) * arm.workers


def _rounds(arm: Arm) -> int:
    return (arm.until.gradient_steps or 0) // arm.workers


def _batch_size(arm: Arm) -> int:
    size = arm.problem.batch_size if arm.problem else None
    assert size
    return size


def _parameters(problem: Any, workers: int) -> tuple[list[torch.Tensor], list[torch.Tensor]]:
    """Return the simulator's initial matrices, `(workers, out, in)`, and biases, `(workers, out)`."""
    weights, biases = [], []
    parts = iter(problem.initial().split(problem.sizes))
    for before, after in itertools.pairwise(problem.method.dense.widths):
        weights.append(next(parts).view(after, before).repeat(workers, 1, 1))
        biases.append(next(parts).repeat(workers, 1))
    return weights, biases


def _batches(problem: Any, arm: Arm) -> Any:
    """Yield for each round random inputs, `(workers, batch, features)`, and their labels, `(workers, batch)`."""
    inputs, labels = problem.samples.train_x.flatten(1), problem.samples.train_y
    index = np.random.default_rng(0)
    for _ in range(_rounds(arm)):
        chosen = torch.from_numpy(index.integers(len(inputs), size=(arm.workers, _batch_size(arm))))
        yield inputs[chosen], labels[chosen]
