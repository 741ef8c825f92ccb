"""A quadratic whose gradients are known in closed form."""

from __future__ import annotations

from typing import Annotated, ClassVar, Literal

from ...schema.bounds import Bounds
from ...schema.fields import Count, NonNegative
from ._base import ModelSpec


class Quadratic(ModelSpec):
    """The quadratic loss ½ (x − x⋆)ᵀ A (x − x⋆), with its minimum of 0 at x⋆ = (1, …, 1).

    Training starts at x⁰ = 0. A is diagonal, with entries spaced geometrically from 1 to `condition_number`. The
    stochastic gradient is A(x − x⋆) + `gradient_noise` · z/√batch_size, where z is standard normal.
    """

    needs_data: ClassVar[bool] = False
    measures: ClassVar[tuple[str, ...]] = ("train_loss", "test_loss")
    name: Literal["quadratic"] = "quadratic"
    dim: Count = 10
    condition_number: Annotated[float, Bounds(">= 1", ge=1)] = 10.0
    gradient_noise: NonNegative = 0.0

    def parameters(self, shape: tuple[int, ...], classes: int) -> int:
        return self.dim
