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
