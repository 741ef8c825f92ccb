"""The gradient method that calls one module with the parameters of many workers at once."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Self

import numpy as np
import torch
from torch.func import vmap

from ..device import thresholds_of
from ..problem import Factor, Numbers, move
from .batch import Batch
from .dropout import keyed_draws
from .method import Choice, GradientMethod, leaves_at, rows_per_wave
from .sampled import SampledProblem

FIXED_BATCH_WORKERS = 32
"""The maximum size of a group of `fixed_batches`. A whole group is computed even if only one gradient is needed."""


class Vmapped(GradientMethod):
    """Computes up to `at_once` gradients in one call of `torch.func.vmap`."""

    name = "vmap"

    def __init__(self, at_once: int, activation_bytes: int):
        self.at_once = at_once
        self.activation_bytes = activation_bytes

    @classmethod
    def of(cls, problem: SampledProblem, choice: Choice) -> Self:
        activation_bytes = choice.traits.vmap_activation_bytes(problem.largest_batch)
        return cls(rows_per_wave(problem, activation_bytes), activation_bytes)

    def gradients(self, problem: SampledProblem, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        batches = problem.batch(workers, steps)
        if _is_only_worker(problem, workers):
            return self.gradient(problem, x[0], batches.row(0)).unsqueeze(0)

        large_matrix = thresholds_of(problem.device).large_matrix
        out = x.new_empty(x.shape)
        begin = 0
        for rows, grads in self._gradients_by_parameter(problem, x, batches):
            parts = out[begin : begin + len(rows)].split_with_sizes(problem.sizes, dim=1)
            begin += len(rows)
            for part, grad in zip(parts, grads, strict=True):
                if part.shape[1] >= large_matrix and not grad.is_contiguous():
                    for target, matrix in zip(part.view(grad.shape), grad, strict=True):
                        target.copy_(matrix)
                else:
                    part.view(grad.shape).copy_(grad)
        return out

    def descend(
        self, problem: SampledProblem, x: torch.Tensor, workers: Numbers, steps: Numbers, keep: Factor, rate: Factor
    ) -> None:
        if _is_only_worker(problem, workers) or isinstance(keep, torch.Tensor) or isinstance(rate, torch.Tensor):
            super().descend(problem, x, workers, steps, keep, rate)
        elif parts := problem.by_batch_size(workers, steps):
            for positions, rows, minibatches in problem.split_rows(parts, x, workers, steps):
                self.descend(problem, rows, *minibatches, keep, rate)
                x[positions] = rows
        else:
            for rows, grads in self._gradients_by_parameter(problem, x, problem.batch(workers, steps)):
                for part, grad in zip(rows.split(problem.sizes, dim=1), grads, strict=True):
                    move(part, grad, keep, rate)

    def fixed_batches(self, workers: int) -> list[range]:
        count = -(-workers // FIXED_BATCH_WORKERS)
        return [range(first, workers, count) for first in range(count)]

    def for_float64(self, precise: SampledProblem) -> Vmapped:
        return Vmapped(max(1, self.at_once // 2), 2 * self.activation_bytes)

    def _gradients_by_parameter(
        self, problem: SampledProblem, x: torch.Tensor, batches: Batch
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
        for chunk in np.array_split(np.arange(len(x)), -(-len(x) // self.at_once)):
            span = slice(int(chunk[0]), int(chunk[-1]) + 1)
            arguments = [x[span], batches.inputs[span], batches.labels[span], batches.key[span]]
            if len(chunk) == 1:  # duplicate the row, because a batch of one is rounded differently
                arguments = [torch.cat([part, part]) for part in arguments]
            leaves = leaves_at(problem, arguments[0])
            # Each loss depends only on its row, so the gradient of their sum contains the gradient of each.
            total = vmap(row_loss)(leaves, *arguments[1:]).sum()
            grads = torch.autograd.grad(total, list(leaves.values()), allow_unused=True, materialize_grads=True)
            yield x[span], [grad[: len(chunk)] for grad in grads]


def _is_only_worker(problem: SampledProblem, workers: Numbers) -> bool:
    """Return whether the problem has only one worker, which then needs no `vmap`.

    One of several workers uses `vmap` even when it steps alone, so that its rounding does not depend on the others.
    """
    return len(workers) == problem.workers == 1
