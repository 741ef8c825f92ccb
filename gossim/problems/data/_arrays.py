"""Build a data set from user-provided arrays: validate them and hold out a test split."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from types import MappingProxyType
from typing import Any

import numpy as np

from ...base.errors import InputError
from ...base.files import trust
from ...base.limits import SPLIT_SAMPLES
from ...base.validation.violations import truncated_yaml
from ..task import Task
from ._base import TEST_SHARE
from ._columns import column_ranks, respellings
from ._conversion import is_mapped
from ._dataset import Dataset, torch_type
from ._fields import fields_of, main_field
from ._on_demand import OnDemand, converted, has_unread_labels, seen, subset
from ._reader import FLOAT32_MAX
from ._targets import (
    BLOCK,
    CLASS_ATTRIBUTES,
    IGNORED,
    MAPPED_TOKENS,
    class_values,
    encode_labels,
    label_range,
    labels,
    numbered_labels,
)

Pair = tuple[Any, Any]
"""Inputs `(n, ...)` and targets: labels `(n,)`, real values `(n,)` or `(n, outputs)`, or tokens `(n, length)`."""


def require_readable(file: str, key: str = "file") -> None:
    """Raise InputError unless the file exists and the current trust settings allow opening it."""
    if not trust.current_trust().files:
        raise InputError(f"problem.data.{key} = {file!r}: must be opened; {trust.IMPORT_HINT}")
    if not os.path.exists(file):
        raise InputError(f"problem.data.{key} = {file!r}: there is no such file")
    if not os.path.isfile(file):
        raise InputError(f"problem.data.{key} = {file!r}: is not a regular file")


def file_version(file: str) -> object:
    """Return a value that changes when the file does, or None if there is no such file."""
    try:
        stat = os.stat(file)
    except (OSError, ValueError):
        return None
    return stat.st_mtime_ns, stat.st_size, stat.st_ino


def from_arrays(
    location: str,
    train: Pair,
    test: Pair | None,
    task: Task,
    columns: Mapping[str, np.ndarray] = MappingProxyType({}),
    ignores: bool = False,
    is_private: bool = False,
) -> Dataset:
    """Build a data set from arrays.

    If there is no test split, 20% of the samples are held out by scikit-learn's `train_test_split` with
    `test_size=0.2, random_state=0`. The split does not depend on the scenario's seed.

    Args:
        location: The source of the arrays, used as the prefix of error messages.
        train: The training inputs and targets.
        test: The test inputs and targets, or None.
        task: The task type. For `regression`, integer targets are converted to floats. For `tokens`, the largest input
            or target determines the vocabulary size.
        columns: Additional columns for partitioning, each with one value per training sample, `(n,)`.
        is_private: Whether nobody else holds the inputs, so that they need no copy.

    Raises:
        InputError: If the shapes, dtypes or values of the arrays are invalid for the task type.
    """
    train_x, train_y = _validate_split(location, "train", *train, task, is_private)
    notes = tuple(note for name, values in columns.items() for note in respellings(location, name, values))
    columns = {name: column_ranks(location, name, values, len(train_y)) for name, values in columns.items()}

    given_samples = len(train_y)
    kept = None
    if test is None:
        train_y = np.asarray(train_y, np.int64) if is_mapped(train_y) else train_y
        kept, held_out = _test_split(location, train_x)
        notes += _leak_notes(location, train_x, task)
        test_x = subset(train_x, held_out)
        test_y = subset(train_y, held_out)
        train_x = subset(train_x, kept)
        train_y = subset(train_y, kept)
        columns = {name: values[kept] for name, values in columns.items()}
    else:
        test_x, test_y = _validate_split(location, "test", *test, task, is_private)

    if _form(train_x) != _form(test_x):
        raise InputError(
            f"{location}: test samples are {_describe(test_x)}, but training samples are {_describe(train_x)}"
        )
    if task == "regression" and train_y.shape[1] != test_y.shape[1]:
        raise InputError(
            f"{location}: training samples have {train_y.shape[1]} targets, but test samples have {test_y.shape[1]}"
        )
    if task == "tokens" and train_y.shape[1] != test_y.shape[1]:
        lengths = train_y.shape[1], test_y.shape[1]
        raise InputError(
            f"{location}: training targets have {lengths[0]} positions, but test targets have {lengths[1]}"
        )

    if task == "classification" and ignores and train_y.dtype.kind == "i":  # the labels are PyTorch's class indices
        data = Dataset(train_x, train_y, test_x, test_y, keeps_labels=True)
    elif task == "classification":
        data = _with_classes(location, (train_x, train_y), (test_x, test_y))
    else:
        data = Dataset(train_x, train_y, test_x, test_y)
    data = _with_vocabulary(location, data) if task == "tokens" else data

    data = replace(data, rows=kept, given_samples=given_samples)
    data = replace(data, narrow_inputs=_narrow_inputs(train[0], task) & _narrow_inputs((test or train)[0], task))
    return _with_declared_classes(location, replace(data, columns=columns, notes=(*data.notes, *notes)))


def _narrow_inputs(inputs: Any, task: Task) -> frozenset[tuple[str, str]]:
    """Return `narrow_inputs` of a split. Sequences of tokens are narrow only to save space, so they are left out."""
    fields = fields_of("", np.asarray(seen(inputs)[:1]))
    integers = {key: x.dtype for key, x in fields.items() if x.dtype.kind in "iu" and (task != "tokens" or x.ndim > 2)}
    return frozenset((key, dtype.name) for key, dtype in integers.items() if dtype.itemsize < 8)


def _test_split(location: str, inputs: Any) -> list[np.ndarray]:
    """Return the indices of the training samples and of the test samples."""
    from sklearn.model_selection import train_test_split

    if len(inputs) < 2:
        raise InputError(f"{location}: one sample is too few to hold out a test split")
    if isinstance(inputs, OnDemand) and len(inputs) > SPLIT_SAMPLES.maximum:
        raise InputError(f"{location}: {len(inputs):,} samples are too many to split at random; return a test split")
    return list(train_test_split(np.arange(len(inputs)), test_size=TEST_SHARE, random_state=0))


def _leak_notes(location: str, inputs: Any, task: Task) -> tuple[str, ...]:
    """Warn of what a test split inherits if it is held out from a `Dataset`."""
    if not isinstance(inputs, OnDemand) or not (inputs.reader.draws or task == "tokens"):
        return ()
    effect = "have its random transforms" if inputs.reader.draws else "may overlap the training sequences"
    return (f"{location}: the test samples are held out from the train set, so they {effect}; return a test split",)


def _form(inputs: Any) -> dict[str, tuple[tuple[int, ...], bool]]:
    """Return what the inputs of all splits must have in common: their keys, shapes, and whether they are floats."""
    return {name: (x.shape[1:], x.dtype.kind == "f") for name, x in fields_of("", seen(inputs)).items()}


def _describe(inputs: Any) -> str:
    parts = fields_of("", seen(inputs)).items()
    return ", ".join(f"{f'{name!r}: ' if name else ''}{x.dtype} of shape {x.shape[1:]}" for name, x in parts)


def _with_classes(location: str, train: Pair, test: Pair) -> Dataset:
    """Number the classes from 0 in sorted order.

    Integers are kept if the samples are dictionaries, because a pretrained model has its own numbers, and if some
    labels have not been read.
    """
    train_x, train_y = train
    test_x, test_y = test
    values = class_values(location, seen(train_y), seen(test_y))
    unread = any(isinstance(y, OnDemand) and not y.all_seen for y in (train_y, test_y))
    if values.dtype.kind == "i" and (train_x.dtype.names or (unread and values[0] >= 0)):
        train_y = converted(train_y, partial(numbered_labels, location, "train_y"))
        return Dataset(train_x, train_y, test_x, converted(test_y, partial(numbered_labels, location, "test_y")))

    train_y, test_y = (converted(y, partial(encode_labels, location, values)) for y in (train_y, test_y))
    names = tuple(map(str, values))
    renamed = names != tuple(map(str, range(len(names))))

    note = (
        f"{location}: the targets are read as {len(names)} classes, {truncated_yaml(list(names))}, numbered from 0 in "
        "this order"
    )
    if values.dtype.kind == "i" and all(value >= 0 or value == IGNORED for value in values):
        note += ", unless a custom model has an output for each of these numbers"
    ambiguous = renamed and len(names) > 2 and any(name.isdecimal() for name in names)  # ratings, or −1 for "unknown"
    notes = (note,) if ambiguous else ()
    return Dataset(train_x, train_y, test_x, test_y, len(names), class_names=names if renamed else (), notes=notes)


def _with_declared_classes(location: str, data: Dataset) -> Dataset:
    """If not all labels were read, take their number from the `Dataset`, or warn that it may be larger."""
    unread = [y.survey for y in (data.train_y, data.test_y) if has_unread_labels(y)]
    if data.task == "regression" or not unread:
        return data

    if declared := max(survey.classes for survey in unread):
        if declared < data.classes:
            raise InputError(
                f"{location}: the Dataset declares {declared} classes or tokens, but has {data.classes - 1}"
            )
        return replace(data, classes=declared)

    what, attribute = CLASS_ATTRIBUTES[data.task]
    note = (
        f"{location}: the number of {what}, {data.classes:,}, is inferred from {unread[0].inspected:,} samples; if the "
        f"model is built from it, give the Dataset an attribute `{attribute}`"
    )
    return replace(data, notes=(*data.notes, note))


def with_validation(location: str, data: Dataset, part: Pair) -> Dataset:
    """Add a user-provided validation split. Raises InputError if it does not match the training split."""
    x, y = _validate_split(location, "validation", *part, data.task)
    if (_form(x), y.shape[1:]) != (_form(data.train_x), data.train_y.shape[1:]):
        raise InputError(
            f"{location}: validation samples are {_describe(x)} with targets of shape {y.shape[1:]}, but training "
            f"samples are {_describe(data.train_x)} with targets of shape {data.train_y.shape[1:]}"
        )
    if data.task == "classification":
        numbers = {str(name): number for number, name in enumerate(data.class_names or range(data.classes))}
        numbers |= {str(IGNORED): IGNORED} if x.dtype.names or data.keeps_labels else {}

        def encode(names: np.ndarray) -> np.ndarray:
            if unknown := sorted({*map(str, names)} - {*numbers}):
                raise InputError(f"{location}: only the validation split has the class {unknown[0]!r}")
            return np.array([numbers[str(name)] for name in names])

        y = converted(y, encode)
    for tokens in (main_field(seen(x)), seen(y)) if data.task == "tokens" else ():
        if tokens.dtype.kind != "f" and not 0 <= (ends := label_range([tokens]))[0] <= ends[1] < data.classes:
            raise InputError(f"{location}: only the validation split has tokens outside 0 to {data.classes - 1}")
    narrow_inputs = data.narrow_inputs & _narrow_inputs(part[0], data.task)
    return replace(data, validation=(x, y), label_range=None, narrow_inputs=narrow_inputs)


def _validate_split(location: str, part: str, inputs: Any, targets: Any, task: Task, is_private: bool = False) -> Pair:
    """Validate the inputs and targets of one split, and return them as arrays.

    Floats keep their precision and integers become int64. The arrays are copied, except for private or memory-mapped
    inputs, large memory-mapped token targets, and those that are read on demand.

    Raises:
        InputError: If the arrays are invalid for the task type.
    """
    x = inputs
    if not (is_mapped(inputs) or isinstance(inputs, OnDemand)):
        x = np.require(inputs, requirements=["C", "W", "E"]) if is_private else np.array(inputs)
    on_disk = task == "tokens" and is_mapped(targets) and targets.size > MAPPED_TOKENS
    y = targets if on_disk or isinstance(targets, OnDemand) else np.array(targets)

    if (not x.dtype.names and (x.ndim < 2 or x.dtype.kind not in "fiu")) or 0 in x.shape:
        raise InputError(
            f"{location}: {part}_x is {x.dtype} of shape {x.shape}; it must hold numbers and have at least two "
            "non-empty axes, with samples along the first"
        )
    if y.ndim == 0 or len(x) != len(y):
        count = f"has {len(y)}" if y.ndim else "is a scalar"
        raise InputError(f"{location}: {part}_x has {len(x)} samples, but {part}_y {count}")

    for name, values in fields_of(f"{part}_x", seen(x)).items():
        _require_finite(location, name, values)
        if values.dtype == np.uint64 and values.max() > np.iinfo(np.int64).max:
            raise InputError(
                f"{location}: {name} contains {values.max()}, but PyTorch supports integers only up to 2**63 - 1"
            )

    if not (is_mapped(x) or x.dtype.names):
        x = converted(x, lambda values: values.astype(torch_type(values.dtype), copy=False))
    check = {"regression": _regression_targets, "classification": labels, "tokens": _token_targets}[task]
    return x, converted(y, partial(check, location, part))


def _require_finite(location: str, name: str, values: np.ndarray) -> None:
    """Raise InputError if a value is not finite in float32, or if PyTorch does not support the dtype."""
    if values.dtype.kind != "f":
        return
    if values.dtype.itemsize > np.dtype(np.float64).itemsize:
        raise InputError(f"{location}: {name} is {values.dtype}, but PyTorch supports at most float64")
    largest = min(FLOAT32_MAX, float(np.finfo(values.dtype).max))
    block_samples = max(1, BLOCK // max(1, values[0].size))
    for first in range(0, len(values), block_samples):
        finite = abs(values[first : first + block_samples]) <= largest  # also False for NaN
        if not finite.all():
            sample = first + int(np.flatnonzero(~finite.reshape(len(finite), -1).all(axis=1))[0])
            raise InputError(
                f"{location}: sample {sample} of {name}, counted from 0, has a value that is not finite or exceeds "
                f"{FLOAT32_MAX:.2g}, the maximum of float32"
            )


def _regression_targets(location: str, part: str, y: np.ndarray) -> np.ndarray:
    """Return the targets of a regression as floats, `(n, outputs)`."""
    if y.dtype.kind not in "fiub" or 0 in y.shape:
        raise InputError(f"{location}: {part}_y is {y.dtype} of shape {y.shape}; it must hold numbers")
    _require_finite(location, f"{part}_y", y)
    y = y.reshape(len(y), -1)
    return y.astype(torch_type(y.dtype) if y.dtype.kind == "f" else np.float64, copy=False)


def _token_targets(location: str, part: str, y: np.ndarray) -> np.ndarray:
    if y.dtype.kind not in "iu" or y.ndim != 2 or 0 in y.shape:
        raise InputError(
            f"{location}: {part}_y is {y.dtype} of shape {y.shape}; with task: tokens it must hold non-negative "
            "integers of shape (samples, length)"
        )
    numbered_labels(location, f"{part}_y", y)
    return y if is_mapped(y) else y.astype(np.int64)


def _with_vocabulary(location: str, data: Dataset) -> Dataset:
    """Extend the vocabulary to cover the input tokens too. Raises InputError if one is negative."""
    if not data.integer_inputs:
        return data
    classes = data.classes
    for part, inputs in (("train", data.train_x), ("test", data.test_x)):
        x = main_field(seen(inputs))
        if x.dtype.kind == "i" and x.min() < 0:
            raise InputError(f"{location}: {part}_x has the token {x.min()}; tokens are numbered from 0")
        classes = max(classes, int(x.max()) + 1)
    return replace(data, classes=classes)
