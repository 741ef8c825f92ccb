"""Samples of any structure, for `problem.step`. Their tensors are stored as the numbered keys of a dictionary."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np
import torch
from torch.utils import _pytree, data

from ...base.process.global_rng import seeded
from ._conversion import LABEL_KEYS, to_array


class BatchForm(NamedTuple):
    """The `structure` of a batch as a DataLoader collates it, and the `dtypes` of its tensors."""

    structure: Any
    dtypes: tuple[torch.dtype, ...]

    def batch(self, fields: Mapping[str, torch.Tensor]) -> Any:
        """Return the batch of these stored tensors. Floating-point numbers keep the dtype of the run."""
        pairs = zip(fields.values(), self.dtypes, strict=True)
        tensors = [tensor if tensor.is_floating_point() else tensor.to(dtype) for tensor, dtype in pairs]
        return _pytree.tree_unflatten(tensors, self.structure)


class WholeSamples:
    """A `Dataset` of pairs: the tensors of a user's sample, and its class for partitions, which is 0 if it has none."""

    def __init__(self, split: Any):
        self.dataset = split
        self._columns = None
        is_table = isinstance(split, tuple) or (isinstance(split, Mapping) and 0 not in split)
        if hasattr(split, "__array__"):
            self.dataset = to_array(split)
        elif is_table:
            self.dataset = _pytree.tree_map(to_array, _plain(split), is_leaf=lambda part: isinstance(part, list))
            self._columns = _pytree.tree_leaves(self.dataset)
            if len(set(map(len, self._columns))) > 1:
                raise ValueError(f"its arrays have different lengths: {list(map(len, self._columns))}")
        with seeded(0):  # a transform may draw random numbers
            self._structure = _pytree.tree_structure(self._sample(0))

    def __len__(self) -> int:
        return len(self._columns[0] if self._columns else self.dataset)

    def __getitem__(self, index: int) -> tuple[dict[str, Any], int]:
        sample = self._sample(index)
        leaves = self._structure.flatten_up_to(sample)  # matches dictionaries by key
        return {str(number): leaf for number, leaf in enumerate(leaves)}, class_of(sample)

    def form(self) -> BatchForm:
        """Return the form of a batch. Raises TypeError if it would hold anything but tensors."""
        sample = _pytree.tree_map_only(np.ndarray, np.array, self._sample(0))  # PyTorch needs writable arrays
        leaves, structure = _pytree.tree_flatten_with_path(data.default_collate([sample]))
        for path, leaf in leaves:
            if not isinstance(leaf, torch.Tensor):
                raise TypeError(f"sample{_pytree.keystr(path[:-1])} is a {type(leaf).__name__}, not numbers")
        return BatchForm(structure, tuple(leaf.dtype for _, leaf in leaves))

    def _sample(self, index: int) -> Any:
        if self._columns:
            return _pytree.tree_map(lambda column: column[index], self.dataset)
        return _plain(self.dataset[index])


def _plain(sample: Any) -> Any:
    return dict(sample) if isinstance(sample, Mapping) else sample


def class_of(sample: Any) -> int:
    label = None
    if isinstance(sample, Mapping):
        label = next((sample[key] for key in LABEL_KEYS if key in sample), None)
    elif isinstance(sample, tuple | list) and len(sample) == 2 and not isinstance(sample[1], Mapping | tuple | list):
        label = sample[1]
    number = to_array(label)
    return max(0, int(number)) if number.ndim == 0 and number.dtype.kind in "iub" else 0
