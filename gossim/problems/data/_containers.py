"""Recognize what holds a user's samples: one share for each worker, or columns."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sized
from typing import Any

import numpy as np

from ...base.process.global_rng import seeded
from ._conversion import to_array
from ._loaders import is_loader


def in_worker_order(collection: Any) -> list[Any]:
    """Return the items of a sequence, or the values of a dictionary: by key if these are integers, else in order."""
    if not isinstance(collection, Mapping):
        return list(collection)
    is_numbered = all(hasattr(key, "__index__") for key in collection)
    return [collection[key] for key in (sorted(collection) if is_numbered else collection)]


def shares_in(split: Any, workers: object) -> list[Any] | None:
    """Return the share of each worker if a split is a list, tuple or dictionary of them, and otherwise None.

    Pairs of arrays that all have the same size could also be samples. They are shares if there is one for each worker.
    """
    if not isinstance(split, list | tuple | Mapping) or not split:
        return None
    items = in_worker_order(split)
    if not all(_is_pair_of_columns(item) or _holds_samples(item, isinstance(split, list)) for item in items):
        return None
    if (
        all(map(_is_pair_of_columns, items))
        and len({item[0].shape[0] for item in items}) == 1
        and len(items) != workers
    ):
        return None
    return [Zipped(*item) if _is_pair_of_columns(item) else item for item in items]


def _is_pair_of_columns(item: Any) -> bool:
    if not isinstance(item, tuple | list) or len(item) != 2:
        return False
    inputs, targets = (tuple(getattr(column, "shape", ())) for column in item)
    return len(inputs) > 1 and inputs[:1] == targets[:1]


def _holds_samples(item: Any, is_listed: bool) -> bool:
    """Return whether an item is a data set. In doubt, it must have samples with several parts."""
    torch_data = sys.modules.get("torch.utils.data")
    is_dataset = torch_data is not None and isinstance(item, torch_data.Dataset)
    if is_loader(item) or (is_dataset and is_listed):
        return True
    is_indexed = isinstance(item, Sized) and hasattr(item, "__getitem__")
    is_array = hasattr(item, "__array__") or hasattr(item, "toarray")
    if not is_indexed or isinstance(item, Mapping | str | tuple) or is_array or not len(item):
        return False
    with seeded(0):  # a transform may draw random numbers
        ends = item[0], item[len(item) - 1]
    if isinstance(item, list):  # it could also be one sample, or a column of tuples of numbers
        return all(isinstance(end, Mapping) or (isinstance(end, tuple) and np.ndim(end[0])) for end in ends)
    return all(isinstance(end, tuple | Mapping) or (is_dataset and isinstance(end, list)) for end in ends)


class Zipped:
    """A `Dataset` of pairs from a sequence of inputs and a sequence of labels."""

    def __init__(self, inputs: Any, labels: Any):
        self.inputs, self.labels = (column if is_lazy(column) else to_array(column) for column in (inputs, labels))
        if len(self.inputs) != len(self.labels):
            raise ValueError(f"there are {len(self.inputs)} inputs, but {len(self.labels)} labels")

    def __len__(self) -> int:
        return len(self.labels)

    def __getitem__(self, index: int) -> tuple[Any, Any]:
        return self.inputs[index], self.labels[index]


def is_lazy(column: Any) -> bool:
    """Return whether a column may compute its values when they are read."""
    is_stored = isinstance(column, list | tuple | range | str | Mapping) or hasattr(column, "__array__")
    return hasattr(column, "__getitem__") and hasattr(column, "__len__") and not (is_stored or hasattr(column, "shape"))
