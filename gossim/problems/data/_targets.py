"""Infer the task type from the dtype and shape of the targets, and encode class labels as integers."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from ...base.errors import InputError
from ...base.process.call_cache import call_cache
from ...readers.text.header import fold_name
from ..task import Task

IGNORED = -100
"""The label that does not count toward the loss, as in `torch.nn.CrossEntropyLoss`."""

CLASS_ATTRIBUTES = {"classification": ("classes", "num_classes"), "tokens": ("tokens", "vocab_size")}
"""For each task type, what its labels are called, and the attribute with which a `Dataset` states their number."""

BLOCK = 2**20
"""The number of elements validated at a time, because a memory-mapped array may be larger than memory."""

MAPPED_TOKENS = 2**22
"""The number of memory-mapped tokens above which they are not loaded."""

HEAD = 1024
"""The number of samples from which the task type is inferred if the targets are as large as that."""


class Tasks(NamedTuple):
    """The task types that are `possible` for some targets, and the `usual` one, which is the default, if any."""

    possible: tuple[Task, ...]
    usual: Task | None = None


class TargetForm(NamedTuple):
    """The dtype and the shape of one target, as the user gave it."""

    dtype: np.dtype
    shape: tuple[int, ...]


ANY_TASK = Tasks(("classification", "regression", "tokens"), "classification")
"""The task types assumed for data that cannot be read yet."""


def inferred_tasks() -> dict[str, Tasks]:
    """Return the task types inferred during the current call, keyed by data settings. A sweep stores them."""
    tasks: dict[str, Tasks] = call_cache().setdefault("tasks", {})
    return tasks


def tasks_of(parts: list[np.ndarray], integer_inputs: bool) -> Tasks:
    """Infer the task types from the targets of each split. `integer_inputs` is True if the inputs could be tokens."""
    if len({(part.shape[1:], part.dtype.kind in "fiu") for part in parts}) > 1 or not all(part.ndim for part in parts):
        return ANY_TASK  # loading the data reports the error

    targets = np.concatenate([part[:HEAD] if part.ndim > 1 and part.size > MAPPED_TOKENS else part for part in parts])
    kind = targets.dtype.kind
    several = targets.ndim > 1 and targets.shape[1:] != (1,)
    if targets.ndim > 2 or (kind == "b" and several and not _is_one_hot(targets)):  # such as masks and images
        return Tasks(("regression",))
    if kind not in "fiu" or not targets.size:
        return Tasks(("classification",))

    if _is_one_hot(targets) and not integer_inputs:
        return Tasks(("classification", "regression"))
    if kind == "f" and (several or not are_integers(targets)):
        return Tasks(("regression",))
    if several:
        return Tasks(("tokens", "regression"), "tokens" if integer_inputs else None)

    values = np.unique(targets)
    are_labels = kind != "f" and (len(values) == 2 or (values[0] in (0, 1) and (np.diff(values) == 1).all()))
    return Tasks(("classification", "regression"), "classification" if are_labels else None)


def label_range(parts: list[np.ndarray]) -> tuple[int, int]:
    """Return the smallest and the largest label, except `IGNORED`. Both are 0 if there is no other label."""
    ends: list[int] = []
    for labels in parts:
        samples = max(1, BLOCK // max(1, labels[:1].size))
        for block in (labels[first : first + samples] for first in range(0, len(labels), samples)):
            counted = block[block != IGNORED] if block.dtype.kind == "i" else block
            ends += [int(counted.min()), int(counted.max())] if counted.size else []
    return min(ends, default=0), max(ends, default=0)


def are_integers(numbers: np.ndarray) -> bool:
    return bool(((numbers == np.round(numbers)) & (abs(numbers.astype(float)) < 2**53)).all())


def _is_one_hot(y: np.ndarray) -> bool:
    return y.ndim == 2 and y.shape[1] > 1 and bool(((y == 0) | (y == 1)).all() and (y.sum(axis=1) == 1).all())


def labels(location: str, part: str, y: np.ndarray) -> np.ndarray:
    """Return the label of each sample, `(n,)`, as an integer, a boolean or a string. Raises InputError."""
    if y.shape[1:] == (1,):
        y = y[:, 0]
    elif _is_one_hot(y):
        y = y.argmax(axis=1)

    if y.dtype.kind == "O" and all(isinstance(label, str) for label in y.flat):  # strings from pandas
        y = y.astype(str)
    if y.ndim != 1 or not (y.dtype.kind in "iubSU" or (y.dtype.kind == "f" and are_integers(y))):
        raise InputError(
            f"{location}: {part}_y is {y.dtype} of shape {y.shape}; it must hold the labels, integers or names, of "
            "shape (samples,); use task: regression for real values, or task: tokens for a label at each position"
        )

    if y.dtype.kind == "S":
        return np.char.decode(y)
    if y.dtype.kind in "fiu":
        return y.astype(np.int64)
    return y


def class_values(location: str, train: np.ndarray, test: np.ndarray) -> np.ndarray:
    """Return the distinct labels of both splits, in sorted order.

    Raises:
        InputError: If the splits have labels of different types, or two names may be spellings of the same class.
    """
    if train.dtype.kind != test.dtype.kind:
        raise InputError(f"{location}: training labels are {train.dtype}, but test labels are {test.dtype}")
    values = np.unique(np.concatenate([train, test]))
    seen: dict[str, str] = {}
    for name in map(str, values):
        if len(name) > 1 and (other := seen.setdefault(fold_name(name), name)) != name:
            raise InputError(
                f"{location}: {other!r} and {name!r} may be one class or two; use one spelling, or rename one"
            )
    return values


def encode_labels(location: str, values: np.ndarray, y: np.ndarray) -> np.ndarray:
    """Return the position of each label in the sorted `values`. Raises InputError if one is not among them."""
    numbers = np.searchsorted(values, y).clip(max=len(values) - 1)
    unknown = y[values[numbers] != y]
    if unknown.size:
        raise InputError(
            f"{location}: has the label {unknown[0].item()!r}, which no inspected sample had; number the classes from 0"
        )
    return numbers


def numbered_labels(location: str, name: str, y: np.ndarray) -> np.ndarray:
    """Return labels or tokens that are used as they are. Raises InputError if one is negative, except `IGNORED`."""
    if y.dtype.kind == "i" and (lowest := label_range([y])[0]) < 0:
        raise InputError(
            f"{location}: {name} has the {'token' if y.ndim > 1 else 'label'} {lowest}, but they are numbered from 0; "
            f"use {IGNORED} for a label that the loss ignores, such as padding"
        )
    return y
