"""Validated types for the hyperparameters of a custom algorithm."""

from .base.validation.fields import (
    Count,
    Counts,
    Fraction01,
    Fragments,
    GroupSize,
    Index,
    Indices,
    Lasting,
    NonNegative,
    Positive,
    PositiveQuantity,
    Probability,
    Quantity,
    SomeProbability,
    Timeout,
)
from .base.validation.periods import Period, Rounds
from .base.validation.violations import broken_at

__all__ = [
    "Count",
    "Counts",
    "Fraction01",
    "Fragments",
    "GroupSize",
    "Index",
    "Indices",
    "Lasting",
    "NonNegative",
    "Period",
    "Positive",
    "PositiveQuantity",
    "Probability",
    "Quantity",
    "Rounds",
    "SomeProbability",
    "Timeout",
    "broken_at",
]
