"""What measurements need in order to accept both tensors and NumPy arrays. Only a tensor causes an import of torch."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import Any

import numpy as np

Array = Any
"""A tensor or an array of NumPy."""

Rows = Array | Sequence[Array]
"""Parameter vectors: an array of shape `(rows, dim)`, or a list of arrays of shape `(dim,)`."""

OnProbe = Callable[[Rows, Any], None]
"""Called at each probe, in order, with the probed rows and the statistics of the timing plane."""


def array_library(array: Array) -> Any:
    """Return the module `numpy` or `torch`, which share the functions of the array API standard."""
    if isinstance(array, np.ndarray):
        return np
    import torch

    return torch


def to_numpy(array: Array) -> np.ndarray:
    """Return the content of an array on the host. It may share its memory."""
    return array if isinstance(array, np.ndarray) else array.cpu().numpy()


def stacked(rows: Rows) -> Array:
    """Return a copy of `rows` as one contiguous array."""
    if isinstance(rows, np.ndarray):
        return rows.copy()
    if isinstance(rows, Sequence):
        return array_library(rows[0]).stack([*rows])
    torch = array_library(rows)
    return rows.clone(memory_format=torch.contiguous_format)


def is_on_gpu(array: Array) -> bool:
    if isinstance(array, np.ndarray):
        return False
    from ..problems.device import is_gpu

    return is_gpu(array.device)


def one_thread_context(array: Array) -> AbstractContextManager[None]:
    """Return a context in which the rounding of a sum does not depend on the number of cores."""
    if isinstance(array, np.ndarray):
        return nullcontext()
    from ..problems.threads import one_thread

    return one_thread()


def pair_distances(rows: Array) -> Array:
    """Return the distance of each pair i < j of rows, in the order of `numpy.triu_indices`."""
    if isinstance(rows, np.ndarray):
        return np.concatenate([np.linalg.vector_norm(rows[i + 1 :] - row, axis=1) for i, row in enumerate(rows)])
    return array_library(rows).pdist(rows)
