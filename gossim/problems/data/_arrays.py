"""Build a data set from user-provided arrays: validate them and hold out a test split."""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from decimal import Decimal
from types import MappingProxyType
from typing import Any

import numpy as np

from ...errors import InputError
from ...files import trust
from ...readers.numerals import number_or_nan
from ...schema.violations import short
from ..task import Task
from ._base import TEST_SHARE, Dataset, torch_type
from ._targets import encode_labels, labels

Pair = tuple[Any, Any]
"""Inputs `(n, ...)` and targets: labels `(n,)`, real values `(n,)` or `(n, outputs)`, or tokens `(n, length)`."""


BLOCK = 2**20
"""The number of elements validated at a time, because a memory-mapped array may be larger than memory."""


FLOAT32_MAX = float(np.finfo(np.float32).max)


def is_mapped(array: Any) -> bool:
    """Return whether the array is a read-only memory map."""
    return isinstance(array, np.memmap) and not array.flags.writeable


def require_readable(file: str) -> None:
    """Raise InputError unless the file exists and the current trust settings allow opening it."""
    if not trust.current_trust().files:
        raise InputError(f"problem.data.file = {file!r}: must be opened; {trust.IMPORT_HINT}")
    if not os.path.exists(file):
        raise InputError(f"problem.data.file = {file!r}: there is no such file")
    if not os.path.isfile(file):
        raise InputError(f"problem.data.file = {file!r}: is not a regular file")


def file_version(file: str) -> object:
    """Return a value that changes when the file does, or None if there is no such file."""
    try:
        stat = os.stat(file)
    except (OSError, ValueError):
        return None
    return stat.st_mtime_ns, stat.st_size, stat.st_ino


def from_arrays(
    place: str, train: Pair, test: Pair | None, task: Task, columns: Mapping[str, np.ndarray] = MappingProxyType({})
) -> Dataset:
    """Build a data set from arrays.

    If there is no test split, 20% of the samples are held out by scikit-learn's `train_test_split` with
    `test_size=0.2, random_state=0`. The split does not depend on the scenario's seed.

    Args:
        place: The source of the arrays, used as the prefix of error messages.
        train: The training inputs and targets.
        test: The test inputs and targets, or None.
        task: The task type. For `regression`, integer targets are converted to floats. For `tokens`, the largest input
            or target determines the vocabulary size.
        columns: Additional columns for partitioning, each with one value per training sample, `(n,)`.

    Raises:
        InputError: If the shapes, dtypes or values of the arrays are invalid for the task type.
    """
    train_x, train_y = _validate_split(place, "train", *train, task)
    columns = {name: _column_ranks(place, name, values, len(train_y)) for name, values in columns.items()}
    if test is None:
        from sklearn.model_selection import train_test_split

        if len(train_y) < 2:
            raise InputError(f"{place}: one sample is too few to hold out a test split")
        kept, held_out = train_test_split(np.arange(len(train_y)), test_size=TEST_SHARE, random_state=0)
        test_x, test_y = train_x[held_out], train_y[held_out]
        train_x, train_y = train_x[kept], train_y[kept]
        columns = {name: values[kept] for name, values in columns.items()}
    else:
        test_x, test_y = _validate_split(place, "test", *test, task)
    if train_x.shape[1:] != test_x.shape[1:] or train_x.dtype.kind != test_x.dtype.kind:
        raise InputError(
            f"{place}: test samples are {test_x.dtype} of shape {test_x.shape[1:]}, but training samples are "
            f"{train_x.dtype} of shape {train_x.shape[1:]}"
        )
    if task == "regression":
        if train_y.shape[1] != test_y.shape[1]:
            raise InputError(
                f"{place}: training samples have {train_y.shape[1]} targets, but test samples have {test_y.shape[1]}"
            )
        return Dataset(train_x, train_y, test_x, test_y, columns=columns)
    if task == "tokens":
        return _validate_tokens(place, Dataset(train_x, train_y, test_x, test_y, columns=columns))
    train_y, test_y, names = encode_labels(place, train_y, test_y)
    renamed = names != tuple(map(str, range(len(names))))
    note = f"{place}: the targets are read as {len(names)} classes, {short(list(names))}, numbered from 0 in this order"
    ambiguous = renamed and len(names) > 2 and any(name.isdecimal() for name in names)  # ratings, or −1 for "unknown"
    return Dataset(
        train_x, train_y, test_x, test_y, len(names), columns, names if renamed else (), (note,) if ambiguous else ()
    )


def with_validation(place: str, data: Dataset, part: Pair) -> Dataset:
    """Add a user-provided validation split. Raises InputError if it does not match the training split."""
    x, y = _validate_split(place, "validation", *part, data.task)
    if (x.shape[1:], y.shape[1:], x.dtype.kind == "f") != (
        data.shape,
        data.train_y.shape[1:],
        data.train_x.dtype.kind == "f",
    ):
        raise InputError(
            f"{place}: validation samples are {x.dtype} of shape {x.shape[1:]} with targets of shape {y.shape[1:]}, "
            f"but training samples are {data.train_x.dtype} of shape {data.shape} with targets of shape "
            f"{data.train_y.shape[1:]}"
        )
    if data.task == "classification":
        numbers = {str(name): number for number, name in enumerate(data.class_names or range(data.classes))}
        if unknown := sorted({*map(str, y)} - {*numbers}):
            raise InputError(f"{place}: only the validation split has the class {unknown[0]!r}")
        y = np.array([numbers[str(name)] for name in y])
    for tokens in (x, y) if data.task == "tokens" else ():
        if tokens.dtype.kind != "f" and not 0 <= tokens.min() <= tokens.max() < data.classes:
            raise InputError(f"{place}: only the validation split has tokens outside 0 to {data.classes - 1}")
    return replace(data, validation=(x, y))


def _validate_split(place: str, part: str, inputs: Any, targets: Any, task: Task) -> tuple[np.ndarray, np.ndarray]:
    """Validate the inputs and targets of one split, and return them as arrays.

    Floats keep their precision and integers become int64. The arrays are copied, except for memory-mapped inputs.

    Raises:
        InputError: If the arrays are invalid for the task type.
    """
    x, y = inputs if is_mapped(inputs) else np.array(inputs), np.array(targets)
    if x.ndim < 2 or x.dtype.kind not in "fiu" or 0 in x.shape:
        raise InputError(
            f"{place}: {part}_x is {x.dtype} of shape {x.shape}; it must hold numbers and have at least two non-empty "
            "axes, with samples along the first"
        )
    if y.ndim == 0 or len(x) != len(y):
        count = f"has {len(y)}" if y.ndim else "is a scalar"
        raise InputError(f"{place}: {part}_x has {len(x)} samples, but {part}_y {count}")
    _require_finite(place, f"{part}_x", x)
    if x.dtype == np.uint64 and x.max() > np.iinfo(np.int64).max:
        raise InputError(f"{place}: {part}_x contains {x.max()}, but PyTorch supports integers only up to 2**63 - 1")
    if not is_mapped(x):
        x = x.astype(torch_type(x.dtype), copy=False)
    check = {"regression": _regression_targets, "classification": labels, "tokens": _token_targets}[task]
    return x, check(place, part, y)


def _column_ranks(place: str, name: str, values: np.ndarray, samples: int) -> np.ndarray:
    if values.shape != (samples,) or values.dtype.kind not in "iubSU":
        raise InputError(
            f"{place}: the partition column '{name}' is {values.dtype} of shape {values.shape}; it must hold an "
            f"integer or a string for each sample of train_x, so its shape must be ({samples},)"
        )
    if values.dtype.kind in "iub":
        return values
    strings = np.char.decode(values) if values.dtype.kind == "S" else values
    return rank_values(strings.tolist(), lambda sample: f"{place}: sample {sample} of '{name}', counted from 0")


def _require_finite(place: str, name: str, values: np.ndarray) -> None:
    """Raise InputError if a value is not finite in float32, or if PyTorch does not support the dtype."""
    if values.dtype.kind != "f":
        return
    if values.dtype.itemsize > np.dtype(np.float64).itemsize:
        raise InputError(f"{place}: {name} is {values.dtype}, but PyTorch supports at most float64")
    largest = min(FLOAT32_MAX, float(np.finfo(values.dtype).max))
    block_samples = max(1, BLOCK // max(1, values[0].size))
    for first in range(0, len(values), block_samples):
        finite = abs(values[first : first + block_samples]) <= largest  # also False for NaN
        if not finite.all():
            sample = first + int(np.flatnonzero(~finite.reshape(len(finite), -1).all(axis=1))[0])
            raise InputError(
                f"{place}: sample {sample} of {name}, counted from 0, has a value that is not finite or exceeds "
                f"{FLOAT32_MAX:.2g}, the maximum of float32"
            )


def _regression_targets(place: str, part: str, y: np.ndarray) -> np.ndarray:
    """Return the targets of a regression as floats, `(n, outputs)`."""
    if y.dtype.kind not in "fiu" or y.ndim > 2 or 0 in y.shape:
        raise InputError(
            f"{place}: {part}_y is {y.dtype} of shape {y.shape}; it must hold numbers, of shape (samples,) or "
            "(samples, targets)"
        )
    _require_finite(place, f"{part}_y", y)
    y = y.reshape(len(y), -1)
    return y.astype(torch_type(y.dtype) if y.dtype.kind == "f" else np.float64, copy=False)


def _token_targets(place: str, part: str, y: np.ndarray) -> np.ndarray:
    if y.dtype.kind not in "iu" or y.ndim != 2 or 0 in y.shape:
        raise InputError(
            f"{place}: {part}_y is {y.dtype} of shape {y.shape}; with task: tokens it must hold non-negative integers "
            "of shape (samples, length)"
        )
    if y.min() < 0:
        raise InputError(
            f"{place}: {part}_y has the token {y.min()}; tokens are numbered from 0. For padding, use a token of the "
            "vocabulary, and a problem.loss that ignores it"
        )
    return y.astype(np.int64)


def _validate_tokens(place: str, data: Dataset) -> Dataset:
    """Validate token data, and extend the vocabulary to cover the inputs too. Raises InputError."""
    if data.train_y.shape[1] != data.test_y.shape[1]:
        lengths = data.train_y.shape[1], data.test_y.shape[1]
        raise InputError(f"{place}: training targets have {lengths[0]} positions, but test targets have {lengths[1]}")
    if data.train_x.dtype.kind == "f":
        return data
    for part, x in (("train", data.train_x), ("test", data.test_x)):
        if x.min() < 0:
            raise InputError(f"{place}: {part}_x has the token {x.min()}; tokens are numbered from 0")
    classes = max(data.classes, int(data.train_x.max()) + 1, int(data.test_x.max()) + 1)
    return replace(data, classes=classes)


def standardize_columns(place: str, data: Dataset, columns: list[str]) -> Dataset:
    """Standardize each input column with its mean and standard deviation in the training split.

    Raises:
        InputError: If a column is constant, or so small that its variance underflows.
    """
    lowest, highest = data.train_x.min(axis=0), data.train_x.max(axis=0)
    # The standard deviation of a constant column is often a rounding error rather than 0, and dividing by it would give
    # huge inputs.
    rounding = 8 * np.spacing(np.maximum(abs(lowest), abs(highest)))
    mean, deviation = data.train_x.mean(axis=0), data.train_x.std(axis=0)
    for column, same, scale in zip(columns, highest - lowest <= rounding, deviation, strict=True):
        if same:
            raise InputError(
                f"{place}: column '{column}' is constant in the training split, so it cannot be standardized"
            )
        if scale == 0:
            raise InputError(f"{place}: column '{column}' is too small to be standardized; rescale it")
    train_x, test_x = ((x - mean) / deviation for x in (data.train_x, data.test_x))
    validation = data.validation and ((data.validation[0] - mean) / deviation, data.validation[1])
    return replace(data, train_x=train_x, test_x=test_x, validation=validation)


MISSING = ("", "nan", "na", "n/a", "null", "none", "-", "?")
"""Common placeholders for a missing value, in lowercase."""


def rank_values(strings: Sequence[str], place: Callable[[int], str]) -> np.ndarray:
    """Encode each string as the rank of its value among the sorted distinct values, `(n,)`, starting at 0.

    If all strings are numbers, they are sorted numerically, so that 2 comes before 10.

    Args:
        texts: One string per sample.
        place: Maps a sample index to its location, for error messages.

    Raises:
        InputError: If a value is missing, or if one number is written in two ways, such as 1 and 1.0.
    """
    values = dict.fromkeys(strings)
    numeric = all(math.isfinite(number_or_nan(text)) for text in values if text.lower() not in MISSING)
    # In a non-numeric column, "NA" may be a real value, such as the country code of Namibia.
    missing = next((text for text in values if text == "" or (numeric and text.lower() in MISSING)), None)
    if missing is not None:
        raise InputError(f"{place(strings.index(missing))}: a value is missing ({missing!r}); fill it in")
    written: dict[Decimal, str] = {}
    for text in values if numeric else ():
        other = written.setdefault(Decimal(text), text)
        if other != text:
            raise InputError(
                f"{place(strings.index(text))}: {text!r} is the same number as {other!r}; use one spelling"
            )
    ordered = [written[number] for number in sorted(written)] if numeric else sorted(values)
    places = {text: rank for rank, text in enumerate(ordered)}
    return np.array([places[text] for text in strings])
