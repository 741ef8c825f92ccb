"""An LSTM."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Literal

from pydantic import model_validator

from ...base.validation.fields import Count, Fraction01
from ...base.validation.violations import broken_at
from ..task import Task
from ._base import ModelSpec, channels_last

if TYPE_CHECKING:
    from torch import nn


class LSTM(ModelSpec):
    """PyTorch's `nn.LSTM` with `layers` layers and hidden size `width`, followed by a linear layer.

    Tokens are embedded in `width` dimensions, and the model predicts the next token at each position. The model also
    accepts images, and samples of shape `(length, features)`. It then makes one prediction per sample, from the final
    hidden state. An image is treated as a sequence of rows.

    Attributes:
        layers: The number of stacked LSTM layers.
        width: The size of the hidden state, and of the token embeddings.
        dropout: The dropout probability between layers, as in `nn.LSTM`. It needs at least two layers.
    """

    tasks: ClassVar[tuple[Task, ...]] = ("classification", "regression", "tokens")
    name: Literal["lstm"] = "lstm"
    layers: Count = 1
    width: Count = 64
    dropout: Fraction01 = 0.0

    @model_validator(mode="after")
    def _dropout_between_layers(self) -> LSTM:
        if self.dropout and self.layers == 1:
            raise broken_at(("dropout",), self.dropout, "applies only between layers, but layers = 1; remove it")
        return self

    def unfit(self, shape: tuple[int, ...], task: Task) -> str | None:
        if task == "tokens" and len(shape) != 1:
            return (
                f"predicts tokens from sequences of tokens, (length,), but problem.data gives samples of shape {shape}"
            )
        if task == "tokens" or len(shape) in (2, 3):
            return channels_last(shape)
        return f"needs sequences, (length, features), or images, but problem.data gives samples of shape {shape}"

    def parameters(self, shape: tuple[int, ...], classes: int) -> int:
        if len(shape) == 1:
            features = self.width
        elif len(shape) == 2:
            features = shape[-1]
        else:
            features = shape[0] * shape[2]

        gates = 4 * self.width * (features + (2 * self.layers - 1) * self.width + 2 * self.layers)
        embedding = classes * self.width if len(shape) == 1 else 0
        return embedding + gates + (self.width + 1) * classes

    def network(self, shape: tuple[int, ...], classes: int) -> nn.Module:
        from ..networks.recurrent import LSTMLanguageModel, LSTMPredictor

        if len(shape) == 1:
            return LSTMLanguageModel(classes, self.width, self.layers, self.dropout)
        features = shape[-1] if len(shape) == 2 else shape[0] * shape[2]
        return LSTMPredictor(features, classes, self.width, self.layers, self.dropout)
