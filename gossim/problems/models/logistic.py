"""Logistic regression."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Literal

from ...base.errors import InputError
from ..task import Task
from ._base import ModelSpec

if TYPE_CHECKING:
    from torch import nn


class Logistic(ModelSpec):
    """Logistic regression: one linear layer on the flattened sample, with one output per class.

    Attributes:
        binary: For two classes, whether to use a single output instead of two. That output is the log-odds of the class
            with the higher label.
        bias: Whether each output has a bias.
    """

    name: Literal["logistic"] = "logistic"
    binary: bool = False
    bias: bool = True

    def unfit(self, shape: tuple[int, ...], task: Task) -> str | None:
        if self.binary and task == "regression":
            return "binary: true needs two classes, but the task is regression"
        return None

    def parameters(self, shape: tuple[int, ...], classes: int) -> int:
        return (math.prod(shape) + self.bias) * (1 if self.binary else classes)

    def network(self, shape: tuple[int, ...], classes: int) -> nn.Module:
        from torch import nn

        if not self.binary:
            return nn.Sequential(nn.Flatten(), nn.Linear(math.prod(shape), classes, self.bias))
        if classes != 2:
            raise InputError(f"problem.model.binary = true: needs two classes, but the data have {classes}")
        # The logit of the first class is 0, so losses and metrics are those of any other classifier.
        return nn.Sequential(nn.Flatten(), nn.Linear(math.prod(shape), 1, self.bias), nn.ZeroPad1d((1, 0)))
