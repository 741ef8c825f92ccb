"""Validated types for the values in a scenario, and readable messages for invalid values.

Scenario sections are immutable pydantic models. This package provides their base class, bounded number types, values
with units such as `5 ms`, and sections that are selected by name. It also converts pydantic's errors to the form `path
= value: rule`. The types in `__all__` are public: use them for the parameters of a custom algorithm.
"""

from .fields import (
    Count,
    Counts,
    Fraction01,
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
from .periods import Period, Rounds
from .violations import broken_at

__all__ = [
    "Count",
    "Counts",
    "Fraction01",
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
