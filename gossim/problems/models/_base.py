"""What a model is: its settings, and the network that it builds."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

from ...schema.fields import Frozen
from ..task import Task

if TYPE_CHECKING:
    from torch import nn

LARGE_ROW_BYTES = {"cpu": 2**19, "cuda": 2**26}
"""The size of a model from which copying its parameters into a batch costs more than batching saves, by device."""


class ModelSpec(Frozen):
    """A model and its settings.

    Attributes:
        needs_data: Whether it is a network that learns from a data set.
        measures: What can be measured of its parameters.
        known: Whether gossim reproduces torch's own loop for this model, so that no run needs to check it.
    """

    needs_data: ClassVar[bool] = True
    known: ClassVar[bool] = True
    measures: ClassVar[tuple[str, ...]] = ("train_loss", "test_loss", "test_accuracy")
    tasks: ClassVar[tuple[Task, ...]] = ("classification", "regression")
    """The tasks that it can learn. The inputs of these two are real numbers; tokens are whole numbers `(length,)`."""
    name: str

    def unfit(self, shape: tuple[int, ...], task: Task) -> str | None:
        """Return what kind of samples the network needs if it does not accept this shape, otherwise None."""
        return None

    def parameters(self, shape: tuple[int, ...], classes: int) -> int | None:
        """Return the number of parameters, or None if it is not known without building the network."""
        return None

    def activations(self, shape: tuple[int, ...], classes: int) -> int:
        """Return roughly how many numbers per sample a gradient needs at its peak, or 0 if unknown or negligible."""
        return 0

    def network(self, shape: tuple[int, ...], classes: int) -> nn.Module:
        """Build the network for samples of `shape` (channels, height, width).

        It returns one logit per class, or one number per target of a regression, of which there are `classes`. For
        sequences of tokens, `shape` is `(length,)`, and the output for B samples is `(B, length, classes)`.
        """
        raise NotImplementedError


def channels_last(shape: tuple[int, ...]) -> str | None:
    """Return what is wrong with samples that look like images `(height, width, channels)`, otherwise None."""
    if len(shape) != 3 or shape[2] not in (1, 3, 4) or min(shape[:2]) <= shape[2]:
        return None
    return (
        f"needs images (channels, height, width), and problem.data gives samples of shape {shape}, which look like "
        "(height, width, channels); transpose them, as by x.transpose(0, 3, 1, 2) in numpy"
    )
