"""A multilayer perceptron."""

from __future__ import annotations

import itertools
import math
from typing import TYPE_CHECKING, Literal

from ...base.validation.fields import Counts, Fraction01
from ._base import ModelSpec

if TYPE_CHECKING:
    from torch import nn


class MLP(ModelSpec):
    """A multilayer perceptron with ReLU activations and hidden layers of the sizes in `hidden`.

    Attributes:
        hidden: The number of units in each hidden layer, such as `[64, 32]`.
        dropout: The dropout probability after each ReLU. With 0, the model has no dropout layers.
    """

    name: Literal["mlp"] = "mlp"
    hidden: Counts
    dropout: Fraction01 = 0.0

    def parameters(self, shape: tuple[int, ...], classes: int) -> int:
        widths = (math.prod(shape), *self.hidden, classes)
        return sum((before + 1) * after for before, after in itertools.pairwise(widths))

    def network(self, shape: tuple[int, ...], classes: int) -> nn.Module:
        from torch import nn

        widths = (math.prod(shape), *self.hidden)
        layers: list[nn.Module] = [nn.Flatten()]
        for before, after in itertools.pairwise(widths):
            layers += [nn.Linear(before, after), nn.ReLU()]
            layers += [nn.Dropout(self.dropout)] if self.dropout else []
        return nn.Sequential(*layers, nn.Linear(widths[-1], classes))
