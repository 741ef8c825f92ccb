"""The base class of the convolutional models that offer a choice of normalization layers."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Self

from pydantic import model_validator

from ...base.validation.violations import broken_at
from ._base import ModelSpec

if TYPE_CHECKING:
    from ..networks.normalization import Normalization

MAX_DEFAULT_GROUPS = {"group": 8, "evonorm": 32}
"""The normalizations that have groups of channels. By default, they take the largest divisor of this number that
also divides the width."""


class NormalizedModel(ModelSpec):
    """A model whose subclass declares the keys `width`, `norm` and `groups`. Each layer has a multiple of `width`."""

    if TYPE_CHECKING:
        width: int
        norm: str
        groups: int | None

    @model_validator(mode="after")
    def _check_groups(self) -> Self:
        if self.groups is not None and self.norm not in MAX_DEFAULT_GROUPS:
            raise broken_at(("groups",), self.groups, "applies only to norm: group or evonorm; remove it")
        if self.groups is not None and self.width % self.groups:
            rule = f"groups must divide width, but they are {self.groups} and {self.width}"
            raise broken_at(("groups",), self.groups, rule)
        return self

    def _normalization(self) -> Normalization:
        from ..networks.normalization import Normalization

        groups = self.groups or math.gcd(MAX_DEFAULT_GROUPS.get(self.norm, 1), self.width)
        return Normalization(self.norm, groups)
