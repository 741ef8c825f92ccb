"""The base class of models: their settings, and how they build a `torch.nn.Module`."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

from ...base.validation.fields import Frozen
from ..task import Task

if TYPE_CHECKING:
    from torch import nn


class ModelSpec(Frozen):
    """A model and its settings.

    Attributes:
        needs_data: Whether it trains on a data set.
        learns: Whether it has gradients, and therefore needs an optimizer.
        measures: The losses and metrics that probes can record for it.
        known: Whether it is built in, so that runs need not compare it with a plain PyTorch training loop.
    """

    needs_data: ClassVar[bool] = True
    learns: ClassVar[bool] = True
    known: ClassVar[bool] = True
    measures: ClassVar[tuple[str, ...]] = ("train_loss", "test_loss", "test_accuracy")
    tasks: ClassVar[tuple[Task, ...]] = ("classification", "regression")
    """The supported task types. These two have floating-point inputs, whereas `tokens` has integers `(length,)`."""
    name: str

    def unfit(self, shape: tuple[int, ...], task: Task) -> str | None:
        """Return the reason why the model is incompatible with samples of this shape, or None if it accepts them."""
        return None

    def parameters(self, shape: tuple[int, ...], classes: int) -> int | None:
        """Return the number of parameters, or None if it is not known without building the model."""
        return None

    def activations(self, shape: tuple[int, ...], classes: int) -> int:
        """Return roughly how many numbers per sample a gradient needs at its peak, or 0 if unknown or negligible."""
        return 0

    def network(self, shape: tuple[int, ...], classes: int) -> nn.Module:
        """Build the module for samples of `shape` (channels, height, width).

        It has `classes` outputs per sample: one logit per class, or one value per regression target. For
        sequences of tokens, `shape` is `(length,)`, and the output for B samples is `(B, length, classes)`.
        """
        raise NotImplementedError


def channels_last(shape: tuple[int, ...]) -> str | None:
    """Return an error message if samples look like images of shape `(height, width, channels)`, otherwise None."""
    if len(shape) != 3 or shape[2] not in (1, 3, 4) or min(shape[:2]) <= shape[2]:
        return None
    return (
        f"needs images (channels, height, width), but problem.data has samples of shape {shape}, which look like "
        "(height, width, channels); transpose them, for example with x.transpose(0, 3, 1, 2) in NumPy"
    )
