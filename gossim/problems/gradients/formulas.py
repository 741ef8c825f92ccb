"""The gradient method for models whose gradients `dense` has as explicit formulas."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Self, cast

import numpy as np
import torch
from torch import nn

from ...program.expressions import Selection
from ..device import numbers_on
from ..models.logistic import Logistic
from ..problem import Factor, Numbers, Tensors
from ..sampling.samples import main_input
from ..scoring.losses import CrossEntropy, SquaredError
from .dense import Dense, OneLayer
from .method import Choice, GradientMethod
from .network_problem import Chunks
from .norms import Statistics
from .objective import Prediction
from .sampled import SampledProblem


def formulas_of(problem: SampledProblem) -> Dense | None:
    """Return the formulas for a problem whose samples can be batched, or None if its model or its loss has none."""
    is_classifier = problem.samples.task == "classification" and type(problem.loss) is CrossEntropy
    if is_classifier and (dense := Dense.of(problem.network)):
        return dense
    if isinstance(problem.spec, Logistic) and (is_classifier or type(problem.loss) is SquaredError):
        return OneLayer(cast(nn.Linear, problem.network.get_submodule("1")), problem.spec.binary)
    return None


class Formulas(GradientMethod):
    """Computes the gradients of many workers with batched matrix products, without autograd."""

    name = "formulas"
    has_formulas = True

    def __init__(self, dense: Dense, activation_bytes: int):
        self.dense = dense
        self.activation_bytes = activation_bytes

    @classmethod
    def of(cls, problem: SampledProblem, choice: Choice) -> Self:
        dense = formulas_of(problem)
        assert dense is not None
        return cls(dense, problem.largest_batch * sum(dense.widths) * problem.dtype.itemsize)

    def gradients(self, problem: SampledProblem, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        if self._needs_padding(problem, workers):
            return self.gradients(problem, x.repeat(2, 1), [*workers] * 2, [*steps] * 2)[:1]
        inputs, labels = problem.stacked(workers, steps)
        return self.dense.gradients(x, main_input(inputs), labels)

    def write_gradients(
        self, problem: SampledProblem, x: Tensors, workers: Numbers, steps: Numbers, out: Tensors
    ) -> None:
        for row, worker, step, gradient in zip(x, workers, steps, out, strict=True):
            inputs, labels = problem.stacked([worker], [step])
            self.dense.write_gradient(row.unsqueeze(0), main_input(inputs), labels, gradient.unsqueeze(0))

    def descend(
        self, problem: SampledProblem, x: torch.Tensor, workers: Numbers, steps: Numbers, keep: Factor, rate: Factor
    ) -> None:
        if not problem.minibatches.uniform or self._needs_padding(problem, workers):
            super().descend(problem, x, workers, steps, keep, rate)
            return
        inputs, labels = problem.stacked(workers, steps)
        self.dense.descend(x, main_input(inputs), labels, keep, rate)

    def selected_gradients(
        self, problem: SampledProblem, x: torch.Tensor, selections: Sequence[tuple[int, Selection]]
    ) -> torch.Tensor:
        by_size = defaultdict(list)
        for position, (_, selection) in enumerate(selections):
            by_size[len(selection.indices)].append(position)

        out = torch.empty_like(x)
        for size, positions in by_size.items():
            chosen = [selections[position] for position in positions]
            index = numbers_on(x.device, positions)
            rows = x[index]
            if not 0 < size <= max(problem.batch_sizes):  # the activations may not fit into a wave
                out[index] = super().selected_gradients(problem, rows, chosen)
                continue

            samples = np.stack([problem.selected_samples(*selected) for selected in chosen])
            if len(positions) == 1 and 1 in (size, *self.dense.widths):  # see `_needs_padding`
                samples = samples.repeat(2, axis=0)
                rows = rows.repeat(2, 1)

            inputs, labels = problem.samples.read(problem.samples.train, samples.ravel())
            inputs = main_input(inputs).unflatten(0, samples.shape)
            out[index] = self.dense.gradients(rows, inputs, labels.view(samples.shape))[: len(positions)]
        return out

    def predictions(
        self, problem: SampledProblem, x: torch.Tensor, statistics: Statistics, chunks: Chunks
    ) -> Iterator[Prediction]:
        return (Prediction(self.dense.logits(x, main_input(inputs)), targets) for inputs, targets in chunks)

    def _needs_padding(self, problem: SampledProblem, workers: Numbers) -> bool:
        """Return whether a single row must be duplicated to get the same rounding as in a larger batch.

        This is the case if the formulas would compute a single matrix-vector product.
        """
        return len(workers) == 1 < problem.workers and 1 in (problem.batch_sizes[workers[0]], *self.dense.widths)
