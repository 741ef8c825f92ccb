"""Compute gradients by calling one module with other parameters: for one row, or for many at once with `vmap`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np
import torch
from torch.func import vmap

from .dropout import keyed_draws
from .network_problem import NetworkProblem
from .unbatched import Batch

LARGE_MATRIX = 2**15
"""The number of elements from which a CPU transposes matrices faster one at a time, because it then works in blocks."""


def single_gradient(problem: NetworkProblem, x: torch.Tensor, batch: Batch) -> torch.Tensor:
    """Return ∇L at `x`, `(dim,)`."""
    leaves = _leaves(problem, x.detach())
    with keyed_draws(problem.draws, batch.key):
        loss = problem.objective.mean(problem.at(leaves), batch.inputs, batch.labels)
        grads = torch.autograd.grad(loss, list(leaves.values()), allow_unused=True, materialize_grads=True)
    return torch.cat([grad.flatten() for grad in grads])


def flat_gradients(problem: NetworkProblem, x: torch.Tensor, batches: Batch, at_once: int) -> torch.Tensor:
    """Return the results of `vmap_gradients` as one tensor `(rows, dim)`, copying each gradient once."""
    out = x.new_empty(x.shape)
    begin = 0
    for rows, grads in vmap_gradients(problem, x, batches, at_once):
        parts = out[begin : begin + len(rows)].split_with_sizes(problem.sizes, dim=1)
        begin += len(rows)
        for part, grad in zip(parts, grads, strict=True):
            if grad.is_cpu and part.shape[1] >= LARGE_MATRIX and not grad.is_contiguous():
                for target, matrix in zip(part.view(grad.shape), grad, strict=True):
                    target.copy_(matrix)
            else:
                part.view(grad.shape).copy_(grad)
    return out


def vmap_gradients(
    problem: NetworkProblem, x: torch.Tensor, batches: Batch, at_once: int
) -> Iterator[tuple[torch.Tensor, Sequence[torch.Tensor]]]:
    """Yield views of at most `at_once` rows of `x`, with a gradient `(rows, *shape)` for each parameter.

    The tensors of `batches` have one minibatch per row.
    """

    def row_loss(
        parameters: dict[str, torch.Tensor], inputs: torch.Tensor, labels: torch.Tensor, key: torch.Tensor
    ) -> torch.Tensor:
        with keyed_draws(problem.draws, key):
            return problem.objective.mean(problem.at(parameters), inputs, labels, for_vmap=True)

    assert isinstance(batches.inputs, torch.Tensor)
    for chunk in np.array_split(np.arange(len(x)), -(-len(x) // at_once)):
        span = slice(int(chunk[0]), int(chunk[-1]) + 1)
        arguments = [x[span], batches.inputs[span], batches.labels[span], batches.key[span]]
        if len(chunk) == 1:  # duplicate the row, because a batch of one is rounded differently
            arguments = [torch.cat([part, part]) for part in arguments]
        leaves = _leaves(problem, arguments[0])
        # Each loss depends only on its row, so the gradient of their sum contains the gradient of each.
        total = vmap(row_loss)(leaves, *arguments[1:]).sum()
        grads = torch.autograd.grad(total, list(leaves.values()), allow_unused=True, materialize_grads=True)
        yield x[span], [grad[: len(chunk)] for grad in grads]


def _leaves(problem: NetworkProblem, x: torch.Tensor) -> dict[str, torch.Tensor]:
    return {name: part.detach().requires_grad_() for name, part in problem.unflatten(problem.protected(x)).items()}
