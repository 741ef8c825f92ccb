"""Makes a data set from your own arrays: checks them, and holds out a test part."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import replace
from types import MappingProxyType
from typing import Any

import numpy as np

from ...errors import InputError
from ...files import trust
from ...schema.violations import short
from ..task import Task
from ._base import TEST_SHARE, Dataset, torch_type
from ._groups import by_value
from ._targets import labels, number_labels

Pair = tuple[Any, Any]
"""Inputs, `(n, ...)`, and labels, `(n,)`, real targets, `(n,)` or `(n, outputs)`, or tokens, `(n, length)`."""


BLOCK = 2**20
"""Numbers that are checked at a time. The array may be in a file that is larger than memory."""


LARGEST = float(np.finfo(np.float32).max)


def is_mapped(array: Any) -> bool:
    """Return whether the array is in a file that is mapped into memory read-only."""
    return isinstance(array, np.memmap) and not array.flags.writeable


def require_readable(file: str) -> None:
    """Raise InputError unless the file exists and may be opened."""
    if not trust.current_trust().files:
        raise InputError(f"problem.data.file = {file!r}: must be opened; {trust.ASK}")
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
    """Return a data set of these arrays.

    Without a test part, a fifth of the samples is held out by scikit-learn's `train_test_split` with `test_size=0.2,
    random_state=0`. It is the same for every seed of the scenario.

    Args:
        place: Where the arrays come from, for errors.
        train: Inputs and targets.
        test: The same for the test part, or None.
        task: With `regression`, targets may be whole numbers. With `tokens`, the largest input or target determines the
            number of tokens.
        columns: Further columns with a value for each training sample, `(n,)`.

    Raises:
        InputError: If the arrays are not samples with labels, with real targets, or with tokens.
    """
    train_x, train_y = _checked(place, "train", *train, task)
    columns = {name: _column(place, name, values, len(train_y)) for name, values in columns.items()}
    if test is None:
        from sklearn.model_selection import train_test_split

        if len(train_y) < 2:
            raise InputError(f"{place}: one sample is too few to hold a fifth out")
        kept, held_out = train_test_split(np.arange(len(train_y)), test_size=TEST_SHARE, random_state=0)
        test_x, test_y = train_x[held_out], train_y[held_out]
        train_x, train_y = train_x[kept], train_y[kept]
        columns = {name: values[kept] for name, values in columns.items()}
    else:
        test_x, test_y = _checked(place, "test", *test, task)
    if train_x.shape[1:] != test_x.shape[1:] or train_x.dtype.kind != test_x.dtype.kind:
        raise InputError(
            f"{place}: test samples are {test_x.dtype} of shape {test_x.shape[1:]}, and those to train on "
            f"{train_x.dtype} of shape {train_x.shape[1:]}"
        )
    if task == "regression":
        if train_y.shape[1] != test_y.shape[1]:
            raise InputError(f"{place}: {train_y.shape[1]} targets to train on, and {test_y.shape[1]} to test")
        return Dataset(train_x, train_y, test_x, test_y, columns=columns)
    if task == "tokens":
        return _tokens(place, Dataset(train_x, train_y, test_x, test_y, columns=columns))
    train_y, test_y, names = number_labels(place, train_y, test_y)
    renamed = names != tuple(map(str, range(len(names))))
    note = f"{place}: the targets are read as {len(names)} classes, {short(list(names))}, numbered from 0 in this order"
    doubtful = renamed and len(names) > 2 and any(name.isdecimal() for name in names)  # ratings, or −1 for "unknown"
    return Dataset(
        train_x, train_y, test_x, test_y, len(names), columns, names if renamed else (), (note,) if doubtful else ()
    )


def with_validation(place: str, data: Dataset, part: Pair) -> Dataset:
    """Return the data with your own validation part. Raises InputError unless it is like the other parts."""
    x, y = _checked(place, "validation", *part, data.task)
    if (x.shape[1:], y.shape[1:], x.dtype.kind == "f") != (
        data.shape,
        data.train_y.shape[1:],
        data.train_x.dtype.kind == "f",
    ):
        raise InputError(
            f"{place}: validation samples are {x.dtype} of shape {x.shape[1:]} with targets {y.shape[1:]}, and those "
            f"to train on {data.train_x.dtype} of shape {data.shape} with targets {data.train_y.shape[1:]}"
        )
    if data.task == "classification":
        numbers = {str(name): number for number, name in enumerate(data.class_names or range(data.classes))}
        if unknown := sorted({*map(str, y)} - {*numbers}):
            raise InputError(f"{place}: only the validation part has the class {unknown[0]!r}")
        y = np.array([numbers[str(name)] for name in y])
    for tokens in (x, y) if data.task == "tokens" else ():
        if tokens.dtype.kind != "f" and not 0 <= tokens.min() <= tokens.max() < data.classes:
            raise InputError(f"{place}: only the validation part has tokens outside 0 to {data.classes - 1}")
    return replace(data, validation=(x, y))


def _checked(place: str, part: str, inputs: Any, targets: Any, task: Task) -> tuple[np.ndarray, np.ndarray]:
    """Return the arrays in memory: floats unchanged, whole numbers in 64 bits. Mapped inputs stay in their file.

    Raises InputError.
    """
    x, y = inputs if is_mapped(inputs) else np.array(inputs), np.array(targets)
    if x.ndim < 2 or x.dtype.kind not in "fiu" or 0 in x.shape:
        raise InputError(
            f"{place}: {part}_x is {x.dtype} of shape {x.shape}; it must hold numbers, samples along the first axis, "
            "and have an axis more"
        )
    if y.ndim == 0 or len(x) != len(y):
        count = len(y) if y.ndim else "no axis"
        raise InputError(f"{place}: {part}_x has {len(x)} samples, and {part}_y {count}")
    _refuse_not_finite(place, f"{part}_x", x)
    if x.dtype == np.uint64 and x.max() > np.iinfo(np.int64).max:
        raise InputError(f"{place}: {part}_x has the number {x.max()}, and torch has whole numbers up to 2**63 - 1")
    if not is_mapped(x):
        x = x.astype(torch_type(x.dtype), copy=False)
    check = {"regression": _real, "classification": labels, "tokens": _positions}[task]
    return x, check(place, part, y)


def _column(place: str, name: str, values: np.ndarray, samples: int) -> np.ndarray:
    if values.shape != (samples,) or values.dtype.kind not in "iubSU":
        raise InputError(
            f"{place}: '{name}', by which samples are shared out, is {values.dtype} of shape {values.shape}; it must "
            f"hold a whole number or a text for each sample of train_x, ({samples},)"
        )
    if values.dtype.kind in "iub":
        return values
    texts = np.char.decode(values) if values.dtype.kind == "S" else values
    return by_value(texts.tolist(), lambda sample: f"{place}: sample {sample} of '{name}', counted from 0")


def _refuse_not_finite(place: str, name: str, values: np.ndarray) -> None:
    """Raise InputError if there are numbers that are not finite in float32, or of a type that torch does not have."""
    if values.dtype.kind != "f":
        return
    if values.dtype.itemsize > np.dtype(np.float64).itemsize:
        raise InputError(f"{place}: {name} is {values.dtype}, and torch has at most float64")
    largest = min(LARGEST, float(np.finfo(values.dtype).max))
    at_once = max(1, BLOCK // max(1, values[0].size))
    for first in range(0, len(values), at_once):
        finite = abs(values[first : first + at_once]) <= largest  # also False for NaN
        if not finite.all():
            sample = first + int(np.flatnonzero(~finite.reshape(len(finite), -1).all(axis=1))[0])
            raise InputError(
                f"{place}: sample {sample} of {name}, counted from 0, has a value that is not finite, or above "
                f"{LARGEST:.2g}, the largest that float32 has"
            )


def _real(place: str, part: str, y: np.ndarray) -> np.ndarray:
    """Return the targets of a regression as floats, `(n, outputs)`."""
    if y.dtype.kind not in "fiu" or y.ndim > 2 or 0 in y.shape:
        raise InputError(
            f"{place}: {part}_y is {y.dtype} of shape {y.shape}; it must hold numbers, of shape (samples,) or "
            "(samples, targets)"
        )
    _refuse_not_finite(place, f"{part}_y", y)
    y = y.reshape(len(y), -1)
    return y.astype(torch_type(y.dtype) if y.dtype.kind == "f" else np.float64, copy=False)


def _positions(place: str, part: str, y: np.ndarray) -> np.ndarray:
    if y.dtype.kind not in "iu" or y.ndim != 2 or 0 in y.shape:
        raise InputError(
            f"{place}: {part}_y is {y.dtype} of shape {y.shape}; with task: tokens it must hold whole numbers from 0, "
            "of shape (samples, length)"
        )
    if y.min() < 0:
        raise InputError(
            f"{place}: {part}_y has the token {y.min()}; tokens are numbered from 0. For padding, use a token of the "
            "vocabulary, and a problem.loss that ignores it"
        )
    return y.astype(np.int64)


def _tokens(place: str, data: Dataset) -> Dataset:
    """Return the arrays with the same set of tokens for inputs and targets. Raises InputError."""
    if data.train_y.shape[1] != data.test_y.shape[1]:
        lengths = data.train_y.shape[1], data.test_y.shape[1]
        raise InputError(f"{place}: targets to train on have {lengths[0]} positions, and those to test {lengths[1]}")
    if data.train_x.dtype.kind == "f":
        return data
    for part, x in (("train", data.train_x), ("test", data.test_x)):
        if x.min() < 0:
            raise InputError(f"{place}: {part}_x has the token {x.min()}; tokens are numbered from 0")
    classes = max(data.classes, int(data.train_x.max()) + 1, int(data.test_x.max()) + 1)
    return replace(data, classes=classes)


def standardize_columns(place: str, data: Dataset, columns: list[str]) -> Dataset:
    """Shift and scale each of the `columns` of the inputs by its mean and standard deviation over the training part.

    Raises:
        InputError: If one of them is the same in all samples, or too small to be squared.
    """
    lowest, highest = data.train_x.min(axis=0), data.train_x.max(axis=0)
    # The deviation of equal numbers is often not 0 but a rounding error, and dividing by that gives huge inputs.
    rounding = 8 * np.spacing(np.maximum(abs(lowest), abs(highest)))
    mean, deviation = data.train_x.mean(axis=0), data.train_x.std(axis=0)
    for column, same, scale in zip(columns, highest - lowest <= rounding, deviation, strict=True):
        if same:
            raise InputError(
                f"{place}: column '{column}' is the same on all lines to train on, and cannot be standardized"
            )
        if scale == 0:
            raise InputError(f"{place}: column '{column}' is too small to be standardized; write it in another unit")
    train_x, test_x = ((x - mean) / deviation for x in (data.train_x, data.test_x))
    validation = data.validation and ((data.validation[0] - mean) / deviation, data.validation[1])
    return replace(data, train_x=train_x, test_x=test_x, validation=validation)
