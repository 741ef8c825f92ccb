"""Detect inputs and targets whose variation would be lost in float32."""

from __future__ import annotations

import numpy as np

from ...errors import InputError
from ._base import Dataset

MOST_LOST = 1e-3
"""The largest accepted rounding error, as a fraction of the column's standard deviation."""

NOISE = 1e-13
"""A column whose relative range is below this is considered constant up to float64 rounding."""

SAMPLES = 500
"""The maximum number of evenly spaced samples that are checked."""


def require_float32_precision(place: str, data: Dataset) -> None:
    """Raise InputError if float32 would merge distinct values. Unix times, for example, become multiples of 128 s.

    Only float64 arrays are checked.
    """
    for what, array in (
        ("input", data.train_x),
        ("input", data.test_x),
        ("target", data.train_y),
        ("target", data.test_y),
    ):
        if array.dtype == np.float64:
            _refuse_rounded(place, what, np.asarray(array[:: -(-len(array) // SAMPLES)]))


def _refuse_rounded(place: str, what: str, values: np.ndarray) -> None:
    values = values.reshape(len(values), -1)
    single = values.astype(np.float32)
    largest = abs(values).max(axis=0)
    scale = np.where(largest > 0, largest, 1.0)  # prevents the squares from underflowing
    lost = ((single - values) / scale).std(axis=0) > MOST_LOST * (values / scale).std(axis=0)
    found = np.flatnonzero(lost & (np.ptp(values, axis=0) > NOISE * largest))
    if len(found):
        column = values[:, found[0]]
        step = np.spacing(abs(single[:, found[0]]).max())
        raise InputError(
            f"{place}: {what} {found[0]} of each sample, counted from 0, ranges from {column.min():.12g} to "
            f"{column.max():.12g}, where float32 can represent only multiples of {step:g}; subtract its mean, or set "
            "dtype: float64"
        )
