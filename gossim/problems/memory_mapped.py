"""Memory-mapped inputs, from which each minibatch reads only the samples that it needs."""

from __future__ import annotations

import os
from typing import NamedTuple

import numpy as np
import torch

from ..errors import RunError
from .data._base import torch_type


class FileState(NamedTuple):
    """File metadata that reveals in-place writes.

    A different inode means that the file was replaced, which does not affect an existing memory map.
    """

    inode: int
    size_bytes: int
    modified_ns: int

    @staticmethod
    def of(file: str) -> FileState:
        """Return the current state of a file. Raises OSError if it does not exist."""
        stat = os.stat(file)
        return FileState(stat.st_ino, stat.st_size, stat.st_mtime_ns)


class Mapped:
    """Memory-mapped inputs `(samples, ...)` that are converted to tensors on access. Floats are cast to `dtype`.

    It implements the subset of the `torch.Tensor` interface that `Samples` needs.
    """

    device = torch.device("cpu")

    def __init__(self, array: np.ndarray, file: str, dtype: torch.dtype, state: FileState | None = None):
        self.array, self.file, self.dtype = array, file, dtype
        self.state = state or FileState.of(file)

    def __len__(self) -> int:
        return len(self.array)

    def __getitem__(self, which: slice) -> torch.Tensor:
        return self._read(self.array[which])

    def is_floating_point(self) -> bool:
        return self.array.dtype.kind == "f"

    def index_select(self, dim: int, index: torch.Tensor) -> torch.Tensor:
        """Return the samples at these indices. `dim` must be 0."""
        return self._read(self.array[index.numpy()])

    def split(self, count: int) -> list[Mapped]:
        """Split into chunks of `count` samples, without reading them. The last chunk may be smaller."""
        cut = range(0, len(self), count)
        return [Mapped(self.array[first : first + count], self.file, self.dtype, self.state) for first in cut]

    def whole(self) -> torch.Tensor:
        return self[:]

    def require_unchanged(self) -> None:
        """Raise RunError if the file was modified in place since the run started."""
        try:
            now = FileState.of(self.file)
        except OSError:
            return
        if now.inode == self.state.inode and now != self.state:
            raise RunError(f"{self.file}: was modified while the run was reading samples from it")

    def _read(self, part: np.ndarray) -> torch.Tensor:
        tensor = torch.from_numpy(np.array(part, dtype=torch_type(part.dtype)))
        return tensor.to(self.dtype) if tensor.is_floating_point() else tensor
