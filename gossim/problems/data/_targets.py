"""What the type and shape of targets say about the task, and the numbers of classes that have names."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from ...errors import InputError
from ...process.call_cache import call_cache
from ...readers.header import fold_name
from ..task import Task


class Tasks(NamedTuple):
    """The tasks that are `possible` with some targets, and the `usual` one, if there is one."""

    possible: tuple[Task, ...]
    usual: Task | None = None


UNREAD = Tasks(("classification", "regression", "tokens"), "classification")
"""Those of data that cannot be read yet."""


def found_tasks() -> dict[str, Tasks]:
    """Return the tasks of the data that this call has read, by their keys. A sweep stores them."""
    found: dict[str, Tasks] = call_cache().setdefault("tasks", {})
    return found


def tasks_of(parts: list[np.ndarray], whole_inputs: bool) -> Tasks:
    """Return the tasks for the targets of these parts. `whole_inputs` says whether the inputs could be tokens."""
    if len({(part.shape[1:], part.dtype.kind in "fiu") for part in parts}) > 1 or not all(part.ndim for part in parts):
        return UNREAD  # reading them says what is wrong
    targets = np.concatenate(parts)
    kind, several = targets.dtype.kind, targets.ndim > 1 and targets.shape[1:] != (1,)
    if kind not in "fiu" or not targets.size:
        return Tasks(("classification",))
    if _is_one_hot(targets) and not whole_inputs:
        return Tasks(("classification", "regression"))
    if kind == "f" and (several or not are_whole(targets)):
        return Tasks(("regression",))
    if several:
        return Tasks(("tokens", "regression"), "tokens" if whole_inputs else None)
    values = np.unique(targets)
    are_labels = kind != "f" and (len(values) == 2 or (values[0] in (0, 1) and (np.diff(values) == 1).all()))
    return Tasks(("classification", "regression"), "classification" if are_labels else None)


def are_whole(numbers: np.ndarray) -> bool:
    return bool(((numbers == np.round(numbers)) & (abs(numbers.astype(float)) < 2**53)).all())


def _is_one_hot(y: np.ndarray) -> bool:
    return y.ndim == 2 and y.shape[1] > 1 and bool(((y == 0) | (y == 1)).all() and (y.sum(axis=1) == 1).all())


def labels(place: str, part: str, y: np.ndarray) -> np.ndarray:
    """Return the class of each sample, `(n,)`: whole numbers, truth values or names. Raises InputError."""
    y = y[:, 0] if y.shape[1:] == (1,) else y.argmax(axis=1) if _is_one_hot(y) else y
    if y.dtype.kind == "O" and all(isinstance(each, str) for each in y.flat):  # as pandas has texts
        y = y.astype(str)
    if y.ndim != 1 or not (y.dtype.kind in "iubSU" or (y.dtype.kind == "f" and are_whole(y))):
        raise InputError(
            f"{place}: {part}_y is {y.dtype} of shape {y.shape}; it must hold the labels, whole numbers or names, of "
            "shape (samples,); real numbers are for task: regression, a label at each position for task: tokens"
        )
    return np.char.decode(y) if y.dtype.kind == "S" else y.astype(np.int64) if y.dtype.kind in "fiu" else y


def number_labels(place: str, train: np.ndarray, test: np.ndarray) -> tuple[np.ndarray, np.ndarray, tuple[str, ...]]:
    """Return the labels of both parts as 0 to C − 1, in the order of their values, and the name of each class.

    Raises:
        InputError: If the parts have labels of different types, or two names may be one class.
    """
    if train.dtype.kind != test.dtype.kind:
        raise InputError(f"{place}: labels to train on are {train.dtype}, and those to test {test.dtype}")
    values, numbers = np.unique(np.concatenate([train, test]), return_inverse=True)
    names, seen = tuple(map(str, values)), dict[str, str]()
    for name in names:
        if len(name) > 1 and (other := seen.setdefault(fold_name(name), name)) != name:
            raise InputError(
                f"{place}: {other!r} and {name!r} may be one class or two; write them alike, or rename one"
            )
    return numbers[: len(train)], numbers[len(train) :], names
