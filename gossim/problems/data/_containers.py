"""Recognize what holds a user's samples: a DataLoader, and one share for each worker."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sized
from typing import Any

import numpy as np

from ...errors import InputError
from ...process.global_rng import seeded
from ._conversion import to_array


def is_loader(value: Any) -> bool:
    torch_data = sys.modules.get("torch.utils.data")
    return torch_data is not None and isinstance(value, torch_data.DataLoader)


def samples_of(split: Any, place: str) -> Any:
    """Return the samples that a DataLoader's sampler selects, and any other split unchanged. Raises InputError."""
    if not is_loader(split):
        return split
    from torch.utils import data

    if isinstance(split.dataset, data.IterableDataset):
        return split.dataset  # reading it reports that
    if type(split.batch_sampler) is not data.BatchSampler:
        kind = "batch_size=None" if split.batch_sampler is None else f"a {type(split.batch_sampler).__name__}"
        raise InputError(f"{place}: a DataLoader with {kind} forms its own batches, but each worker must draw its own")
    stacking = [data.default_collate, getattr(sys.modules.get("transformers"), "default_data_collator", None)]
    if split.collate_fn not in stacking:
        name = getattr(split.collate_fn, "__name__", type(split.collate_fn).__name__)
        remedy = "if it pads them, pad all samples to one length beforehand, and remove it"
        raise InputError(f"{place}: the collate_fn {name} is not supported: gossim stacks equal shapes; {remedy}")
    sampler = split.batch_sampler.sampler
    indices: Any = None
    if type(sampler) is data.SequentialSampler or (type(sampler) is data.RandomSampler and not sampler.replacement):
        indices = range(len(sampler)) if len(sampler) == len(sampler.data_source) else None
    elif type(sampler) is data.SubsetRandomSampler:
        indices = [int(index) for index in sampler.indices]
    elif isinstance(sampler, list | tuple | range) or hasattr(sampler, "shape"):
        indices = [int(index) for index in sampler]
    if indices == range(len(split.dataset)):
        return split.dataset
    if indices is None or len(set(indices)) < len(indices):
        rule = "gossim needs a fixed set of samples, without weights, repetitions or shards"
        raise InputError(f"{place}: the sampler {type(sampler).__name__} is not supported: {rule}")
    return data.Subset(split.dataset, indices)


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
