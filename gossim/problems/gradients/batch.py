"""A minibatch, as the gradient methods take it."""

from __future__ import annotations

from typing import NamedTuple

import torch

from ..sampling.samples import Inputs, map_inputs


class Batch(NamedTuple):
    """Inputs `(B, ...)`, labels `(B,)` or targets `(B, outputs)`, and the key for the random draws of layers."""

    inputs: Inputs
    labels: torch.Tensor
    key: torch.Tensor

    def row(self, number: int) -> Batch:
        """Return one of several batches that are stacked along a first dimension."""
        return Batch(map_inputs(lambda values: values[number], self.inputs), self.labels[number], self.key[number])

    def repeated(self, count: int) -> Batch:
        """Return `count` copies of this batch, stacked along a first dimension."""

        def repeat(values: torch.Tensor) -> torch.Tensor:
            return values.expand(count, *values.shape).clone()

        return Batch(map_inputs(repeat, self.inputs), repeat(self.labels), repeat(self.key))

    def tensors(self) -> list[torch.Tensor]:
        """Return all tensors of a batch that no `collate_fn` has made."""
        inputs = self.inputs.values() if isinstance(self.inputs, dict) else [self.inputs]
        return [*inputs, self.labels, self.key]
