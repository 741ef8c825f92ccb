"""Samples that stay outside PyTorch, in a file or a `Dataset`, until a minibatch or an evaluation needs them."""

from __future__ import annotations

import os
from copy import copy
from typing import Any, NamedTuple

import numpy as np
import torch

from ...base.errors import RunError
from ..data._dataset import torch_type
from ..device import upload
from ..indices import SampleIndices, in_order

Inputs = torch.Tensor | dict[str, torch.Tensor]
"""The inputs of a model: a tensor or, for dictionary samples, one for each key, with the same leading dimensions."""


class FileState(NamedTuple):
    """File metadata that reveals in-place writes.

    A different inode means that the file was replaced, which does not affect an existing memory map.
    """

    inode: int
    size_bytes: int
    modified_ns: int

    @staticmethod
    def of(file: str) -> FileState | None:
        """Return the current state of a file, or None if it does not exist."""
        try:
            stat = os.stat(file)
        except OSError:
            return None
        return FileState(stat.st_ino, stat.st_size, stat.st_mtime_ns)


def require_unchanged(file: str, before: FileState | None) -> None:
    """Raise RunError if the file was modified in place since it had the state `before`."""
    now = FileState.of(file)
    if before and now and now.inode == before.inode and now != before:
        raise RunError(f"{file}: was modified while the run was reading samples from it")


class Mapped:
    """An array `(samples, ...)` whose samples are converted to tensors on access. Floats are cast to `dtype`."""

    def __init__(self, array: Any, dtype: torch.dtype, device: torch.device):
        self.array = array
        self.dtype = dtype
        self.device = device
        self.places: SampleIndices = in_order(len(array))

    def __len__(self) -> int:
        return len(self.places)

    def __getitem__(self, which: slice | np.ndarray) -> Any:
        return self.convert(self.array[np.asarray(self.places[which])])

    def subset(self, which: slice | np.ndarray) -> Mapped:
        """Select samples without reading them."""
        subset = copy(self)
        subset.places = self.places[which]
        return subset

    def is_floating_point(self) -> bool:
        return bool(self.array.dtype.kind == "f")

    def convert(self, values: np.ndarray) -> Inputs:
        """Convert samples that were read from the array. Integers become int64, and booleans are kept."""
        if values.dtype.names:
            return {name: self._tensor(values[name]) for name in values.dtype.names}
        return self._tensor(values)

    def _tensor(self, values: np.ndarray) -> torch.Tensor:
        kind = bool if values.dtype == bool else torch_type(values.dtype)
        tensor = upload(np.array(values, kind), self.device)
        return tensor.to(self.dtype) if tensor.is_floating_point() else tensor
