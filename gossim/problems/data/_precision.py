"""Find inputs and targets that single precision does not distinguish."""

from __future__ import annotations

import numpy as np

from ...errors import InputError
from ._base import Dataset

MOST_LOST = 1e-3
"""The largest rounding error, as a share of a column's deviation, that is accepted."""

NOISE = 1e-13
"""Numbers that differ by a smaller share are equal except for rounding in float64."""

SAMPLES = 500
"""The number of samples that are looked at, evenly spaced."""


def require_float32_precision(place: str, data: Dataset) -> None:
    """Raise InputError if float32 makes different numbers equal. Unix times, for example, become multiples of 128 s.

    Arrays that are float32 already are taken as they are.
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
    scale = np.where(largest > 0, largest, 1.0)  # so that squares are not too small for float64
    lost = ((single - values) / scale).std(axis=0) > MOST_LOST * (values / scale).std(axis=0)
    found = np.flatnonzero(lost & (np.ptp(values, axis=0) > NOISE * largest))
    if len(found):
        column = values[:, found[0]]
        step = np.spacing(abs(single[:, found[0]]).max())
        raise InputError(
            f"{place}: {what} {found[0]} of each sample, counted from 0, goes from {column.min():.12g} to "
            f"{column.max():.12g}, where float32 has only multiples of {step:g}; subtract its mean, or set dtype: "
            "float64"
        )
