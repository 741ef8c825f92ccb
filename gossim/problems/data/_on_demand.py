"""The inputs and targets of a `Dataset` as arrays that read their samples when they are indexed."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, NamedTuple, TypeGuard

import numpy as np

from ..indices import SampleIndices
from ._reader import Arrays, Reader

BLOCK_BYTES = 2**20
BLOCK_SAMPLES = 256
"""Limits on what is read at a time during a pass over a `Dataset`."""


class Survey(NamedTuple):
    """What was learned about a `Dataset` from the samples that were inspected before the run.

    Attributes:
        inspected: The number of these samples.
        complete: Whether they were all of its samples.
        block: The number of samples to read at a time.
        digest: The SHA-256 of the inspected samples, unless they are complete.
        files: The memory-mapped files that the `Dataset` reads.
        classes: The number of classes or tokens that the `Dataset` declares, or 0.
    """

    inspected: int
    complete: bool
    block: int
    digest: str
    files: tuple[str, ...]
    classes: int


@dataclass(frozen=True, eq=False)
class OnDemand:
    """The inputs or the targets of a `Dataset`. Indexing returns an array, with transforms drawn as for evaluation.

    Attributes:
        reader: Reads the `Dataset`.
        field: 0 for the inputs, and 1 for the targets.
        places: The index in the `Dataset` of each sample.
        seen: The values of all samples of the `Dataset`, or of a few that include the extremes among those inspected.
        survey: What else was learned about the `Dataset`.
        convert: Is applied to the values that are read.
    """

    reader: Reader
    field: int
    places: SampleIndices
    seen: np.ndarray
    survey: Survey
    convert: Callable[[np.ndarray], np.ndarray] = np.asarray

    def __len__(self) -> int:
        return len(self.places)

    @property
    def dtype(self) -> np.dtype:
        return self.seen.dtype

    @property
    def shape(self) -> tuple[int, ...]:
        return (len(self), *self.seen.shape[1:])

    @property
    def ndim(self) -> int:
        return self.seen.ndim

    @property
    def all_seen(self) -> bool:
        """Whether `seen` has the value of every sample."""
        return len(self.seen) == len(self.reader.dataset)

    def __getitem__(self, which: Any) -> np.ndarray:
        if isinstance(which, int | np.integer):
            return self[np.array([range(len(self))[which]])][0]
        indices = np.asarray(self.places[which])
        if self.all_seen:
            return self.seen[indices]
        blocks = (indices[first : first + self.survey.block] for first in range(0, len(indices), self.survey.block))
        return np.concatenate([self.seen[:0], *(self.convert(self.reader.read(block)[self.field]) for block in blocks)])

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> np.ndarray:
        return np.asarray(self[:], dtype)

    @cached_property
    def fingerprint(self) -> bytes:
        """Identifies the values without reading them all: by their number, the inspected ones, and the files."""
        sha256 = hashlib.sha256(f"{self.shape} {self.survey.digest}".encode())
        for file in self.survey.files if self.field == 0 else ():
            with open(file, "rb") as content:
                sha256.update(hashlib.file_digest(content, "sha256").digest())
        return sha256.digest()


def read_together(x: OnDemand, y: OnDemand, which: np.ndarray, keys: np.ndarray | None = None) -> Arrays:
    """Return inputs and targets from a single read of each sample. See `Reader.read` for the keys."""
    if x.all_seen and y.all_seen and (keys is None or not x.reader.draws):
        return x[which], y[which]
    inputs, targets = x.reader.read(np.asarray(x.places[which]), keys)
    return x.convert(inputs), y.convert(targets)


def seen(array: Any) -> np.ndarray:
    """Return the values of an array that are known without reading from a `Dataset`."""
    return array.seen if isinstance(array, OnDemand) else array


def converted(array: Any, function: Callable[[np.ndarray], np.ndarray]) -> Any:
    """Apply a function that treats each sample separately, either now or whenever samples are read."""
    if not isinstance(array, OnDemand):
        return function(array)
    return replace(array, seen=function(array.seen), convert=lambda values: function(array.convert(values)))


def subset(array: Any, which: slice | np.ndarray) -> Any:
    """Select samples, without reading them from a `Dataset`."""
    return replace(array, places=array.places[which]) if isinstance(array, OnDemand) else array[which]


def has_unread_labels(targets: Any) -> TypeGuard[OnDemand]:
    """Return whether targets may hold a label that is larger than all that were seen."""
    if not isinstance(targets, OnDemand) or targets.all_seen:
        return False
    return targets.ndim == 1 or not targets.survey.complete
