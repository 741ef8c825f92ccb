"""A small GPT."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar, Literal

from pydantic import model_validator

from ...base.validation.fields import Count, Fraction01
from ...base.validation.violations import broken_at
from ..task import Task
from ._base import ModelSpec

if TYPE_CHECKING:
    from torch import nn


class GPT(ModelSpec):
    """A decoder-only transformer that predicts the next token, like GPT-2 (Radford et al. 2019).

    The model has `layers` blocks. Each block has causal multi-head attention, and a GELU MLP whose hidden size is four
    times `width`. A LayerNorm precedes both the attention and the MLP (pre-norm). Position embeddings are learned.

    With a vocabulary of V tokens and a context length of T, the model has 12·layers·width² + (13·layers + 2)·width +
    (V + T)·width parameters, plus V·width if the weights are not tied.

    Attributes:
        layers: The number of transformer blocks.
        width: The size of the embeddings and of each block's output.
        heads: The number of attention heads in each block. It must divide `width`.
        dropout: The dropout probability for the embeddings, the attention weights and the residual branches.
        tied: Whether the output layer shares the weights of the token embedding.
    """

    tasks: ClassVar[tuple[Task, ...]] = ("tokens",)
    name: Literal["gpt"] = "gpt"
    layers: Count = 2
    width: Count = 64
    heads: Count = 4
    dropout: Fraction01 = 0.0
    tied: bool = True

    @model_validator(mode="after")
    def _heads_divide_width(self) -> GPT:
        if self.width % self.heads:
            key = "heads" if "heads" in self.model_fields_set else "width"
            rule = f"heads must divide width, but they are {self.heads} and {self.width}"
            raise broken_at((key,), getattr(self, key), rule)
        return self

    def unfit(self, shape: tuple[int, ...], task: Task) -> str | None:
        if len(shape) == 1:
            return None
        return f"needs sequences of tokens, but problem.data gives samples of shape {shape}"

    def parameters(self, shape: tuple[int, ...], classes: int) -> int:
        blocks = self.layers * (12 * self.width + 13) * self.width
        return blocks + (2 + shape[0] + classes * (1 if self.tied else 2)) * self.width

    def activations(self, shape: tuple[int, ...], classes: int) -> int:
        attention = self.heads * shape[0]  # per token: the weights of each layer, and three more while one is computed
        return shape[0] * (self.layers * (17 * self.width + attention) + 3 * attention + 3 * classes)

    def network(self, shape: tuple[int, ...], classes: int) -> nn.Module:
        from ..networks.transformer import Transformer

        return Transformer(classes, shape[0], self.layers, self.width, self.heads, self.dropout, self.tied)
