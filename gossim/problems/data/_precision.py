"""Detect inputs, targets and points whose variation would be lost in float32."""

from __future__ import annotations

import numpy as np

from ...base.errors import InputError
from ._dataset import Dataset
from ._fields import fields_of
from ._on_demand import seen
from ._reader import FLOAT32_MAX

MAX_ROUNDING_ERROR = 1e-3
"""The largest accepted rounding error, as a fraction of the column's standard deviation."""

MAX_POINT_ERROR = 0.05
"""The same fraction for the workers' points. Between `MAX_ROUNDING_ERROR` and this one, a warning states the error."""

MIN_RELATIVE_RANGE = 1e-13
"""A column whose relative range is below this is considered constant up to float64 rounding."""

SAMPLES = 500
"""The maximum number of evenly spaced samples that are checked."""


def require_float32_precision(location: str, data: Dataset) -> None:
    """Raise InputError if float32 would merge distinct values. Unix times, for example, become multiples of 128 s.

    Only float64 arrays are checked.
    """
    for role, field in (("input", 0), ("target", 1)):
        for split in data.splits.values():
            array = split[field]
            if not any(values.dtype == np.float64 for values in fields_of(role, seen(array)).values()):
                continue
            step = -(-len(array) // SAMPLES)
            for name, values in fields_of(role, np.asarray(array[::step])).items():
                if values.dtype == np.float64:
                    _reject_rounded(location, name, values)


def check_float32_points(location: str, points: np.ndarray) -> str | None:
    """Return a warning if float32 noticeably changes the distances between `points`, `(count, dim)`.

    Raises:
        InputError: If float32 cannot hold the points, or changes their distances by more than `MAX_POINT_ERROR`.
    """
    largest = float(abs(points).max())
    if largest > FLOAT32_MAX:
        raise InputError(
            f"{location}: {largest:.3g} exceeds {FLOAT32_MAX:.2g}, the maximum of float32; set dtype: float64"
        )
    if np.ptp(points, axis=0).max() <= MIN_RELATIVE_RANGE * largest:
        return None

    errors = ((points.astype(np.float32) - points) / largest).var(axis=0)
    share = float(np.sqrt(errors.sum() / (points / largest).var(axis=0).sum()))
    if share <= MAX_ROUNDING_ERROR:
        return None

    message = (
        f"{location}: the numbers range {_resolution(points[:, errors.argmax()])}, so rounding errors are {share:.1%} "
        "of their spread; subtract their mean, or set dtype: float64"
    )
    if share > MAX_POINT_ERROR:
        raise InputError(message)
    return message


def _resolution(column: np.ndarray) -> str:
    """Describe the range of some numbers, and the spacing of float32 there."""
    step = np.spacing(abs(column).max().astype(np.float32))
    return f"from {column.min():.12g} to {column.max():.12g}, where float32 can represent only multiples of {step:g}"


def _reject_rounded(location: str, role: str, values: np.ndarray) -> None:
    values = values.reshape(len(values), -1)
    single = values.astype(np.float32)
    largest = abs(values).max(axis=0)
    scale = np.where(largest > 0, largest, 1.0)  # prevents the squares from underflowing
    lost = ((single - values) / scale).std(axis=0) > MAX_ROUNDING_ERROR * (values / scale).std(axis=0)
    affected = np.flatnonzero(lost & (np.ptp(values, axis=0) > MIN_RELATIVE_RANGE * largest))
    if len(affected):
        raise InputError(
            f"{location}: {role} {affected[0]} of each sample, counted from 0, ranges "
            f"{_resolution(values[:, affected[0]])}; subtract its mean, or set dtype: float64"
        )
