"""Standardize the columns of a table, and number the values of a partition column."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from decimal import Decimal

import numpy as np

from ...base.errors import InputError
from ...readers.text.header import fold_name
from ...readers.text.numerals import number_or_nan
from ._dataset import Dataset


def standardize_columns(location: str, data: Dataset, columns: list[str]) -> Dataset:
    """Standardize each input column with its mean and standard deviation in the training split.

    A constant column is only centered, as by scikit-learn's `StandardScaler`.

    Raises:
        InputError: If a column is so small that its variance underflows.
    """
    lowest = data.train_x.min(axis=0)
    highest = data.train_x.max(axis=0)
    # The standard deviation of a constant column is often a rounding error rather than 0, and dividing by it would give
    # huge inputs.
    rounding = 8 * np.spacing(np.maximum(abs(lowest), abs(highest)))
    mean = data.train_x.mean(axis=0)
    deviation = data.train_x.std(axis=0)
    deviation[highest - lowest <= rounding] = 1
    for column, scale in zip(columns, deviation, strict=True):
        if scale == 0:
            raise InputError(f"{location}: column '{column}' is too small to be standardized; rescale it")
    train_x, test_x = ((x - mean) / deviation for x in (data.train_x, data.test_x))
    validation = data.validation and ((data.validation[0] - mean) / deviation, data.validation[1])
    return replace(data, train_x=train_x, test_x=test_x, validation=validation)


MISSING = ("", "nan", "na", "n/a", "null", "none", "-", "?")
"""Common placeholders for a missing value, in lowercase."""


def rank_values(strings: Sequence[str], location_of: Callable[[int], str]) -> np.ndarray:
    """Encode each string as the rank of its value among the sorted distinct values, `(n,)`, starting at 0.

    If all strings are numbers, they are sorted numerically, so that 2 comes before 10.

    Args:
        strings: One string per sample.
        location_of: Maps a sample index to its location, for error messages.

    Raises:
        InputError: If a value is missing, or if one number is written in two ways, such as 1 and 1.0.
    """
    values = dict.fromkeys(strings)
    numeric = all(math.isfinite(number_or_nan(text)) for text in values if text.lower() not in MISSING)

    # In a non-numeric column, "NA" may be a real value, such as the country code of Namibia.
    missing = next((text for text in values if text == "" or (numeric and text.lower() in MISSING)), None)
    if missing is not None:
        raise InputError(f"{location_of(strings.index(missing))}: a value is missing ({missing!r}); fill it in")

    written: dict[Decimal, str] = {}
    for text in values if numeric else ():
        other = written.setdefault(Decimal(text), text)
        if other != text:
            raise InputError(
                f"{location_of(strings.index(text))}: {text!r} is the same number as {other!r}; use one spelling"
            )

    ordered = [written[number] for number in sorted(written)] if numeric else sorted(values)
    rank_of = {text: rank for rank, text in enumerate(ordered)}
    return np.array([rank_of[text] for text in strings])


def respellings(location: str, name: str, values: np.ndarray) -> list[str]:
    """Return a warning if two strings of a partition column may be spellings of the same value."""
    spellings: dict[str, str] = {}
    for text in map(str, np.unique(values)) if values.dtype.kind in "SU" else ():
        if (other := spellings.setdefault(fold_name(text), text)) != text:
            return [f"{location}: {other!r} and {text!r} in '{name}' are two groups; if they are one, use one spelling"]
    return []


def column_ranks(location: str, name: str, values: np.ndarray, samples: int) -> np.ndarray:
    """Return a partition column as integers, `(samples,)`. Raises InputError."""
    if values.shape != (samples,) or values.dtype.kind not in "iubSU":
        raise InputError(
            f"{location}: the partition column '{name}' is {values.dtype} of shape {values.shape}; it must hold an "
            f"integer or a string for each sample of train_x, so its shape must be ({samples},)"
        )
    if values.dtype.kind in "iub":
        return values
    strings = np.char.decode(values) if values.dtype.kind == "S" else values
    return rank_values(strings.tolist(), lambda sample: f"{location}: sample {sample} of '{name}', counted from 0")
