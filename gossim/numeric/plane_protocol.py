"""The interface between a run and its numeric plane."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager
from typing import NamedTuple, Protocol

import numpy as np

from ..program import Op
from ..timing.vectors.readings import Evaluate


class Snapshot(NamedTuple):
    """The contents of some rows, for a checkpoint.

    Attributes:
        copies: For each row that has the same content as an earlier one, that earlier row.
        blocks: The contents of the other rows, in order, as arrays of shape `(rows, dim)`. Large rows are yielded one
            at a time, so that saving them takes no additional memory.
    """

    copies: dict[int, int]
    blocks: Iterable[np.ndarray]


class Plane(Protocol):
    """Executes the windows of a program. All calls must be made within the context `run_context()`."""

    def run(self, ops: Sequence[Op], live: Sequence[int] | None = None) -> None:
        """Execute a window. If `live` is given, no other rows are read afterwards."""

    def snapshot(self, rows: Sequence[int]) -> Snapshot:
        """Return the contents of these rows. They are valid until the next window is executed."""

    def restore(self, rows: Sequence[int], values: np.ndarray) -> None:
        """Set these rows to `values`, `(rows, dim)`, whose memory the plane may keep and change."""

    def run_context(self) -> AbstractContextManager[None]: ...

    @property
    def read(self) -> Evaluate | None:
        """The function that computes the values that an algorithm requests, or None if there are no rows."""
