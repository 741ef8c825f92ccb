"""The interface of an executor, which runs the operations of a program on rows."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

import torch

from ..problems.problem import Problem
from ..program import Op
from .arrays import OnProbe


class Executor(Protocol):
    """Executes the windows of one program, and holds its rows in between.

    Attributes:
        has_large_rows: Whether a second copy of all rows may not fit into memory. Such an executor is saved one row at
            a time, and restored from rows on the host.
    """

    has_large_rows: bool = False

    def run(self, ops: Sequence[Op], live: Sequence[int] | None = None) -> None:
        """Execute a window. If `live` is given, no other rows are read afterwards."""

    def values(self, rows: Sequence[int]) -> torch.Tensor:
        """Return the contents of these rows, `(rows, dim)`."""

    def peek(self, rows: Sequence[int]) -> torch.Tensor:
        """Like `values`, but one row need not be copied. The result is read-only, and valid until the next window."""
        return self.values(rows)

    def restore(self, rows: Sequence[int], values: torch.Tensor) -> None:
        """Set these rows to `values`, `(rows, dim)`."""

    def copies(self, rows: Sequence[int]) -> dict[int, int]:
        """Return, for each of these rows that is known to hold the same value as an earlier one, that earlier row."""
        return {}


ExecutorFactory = Callable[[Problem, OnProbe], Executor]
"""Creates the executor for a problem, with the function to call at each probe."""
