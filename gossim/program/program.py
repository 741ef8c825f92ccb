"""Builds a program, operation by operation, and cuts it into windows."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from .operations import Apply, Combine, Grad, LocalSteps, Op, Probe
from .rows import NoRows, RowError, Rows

PROBED_ROWS, MANY_PROBES = 2**17, 16
"""A window ends when its probes have measured more rows than the first number, in at least as many probes as the
second.
"""


_new = tuple.__new__  # makes a NamedTuple in half the time


class Program:
    """The operations since the last `take`. Each is checked: no row may be read after it was freed."""

    def __init__(self, rows: Rows | None = None) -> None:
        self.rows = Rows() if rows is None else rows
        self.ops: list[Op] = []
        self.gradients = 0
        self.behind: dict[int, Callable[[], None]] = {}  # by row with planned steps: applies them up to now
        self.probed = self._of_a_probe = 0  # rows freed in this window by all probes, and by the last one
        self.rows.wrote(self.rows.allocate())  # the initial row

    def grad(self, out: int, at: int, worker: int, step: int) -> None:
        self._read(at)
        self._write(out)
        self.gradients += 1
        self.ops.append(_new(Grad, (out, at, worker, step)))

    def local_steps(self, row: int, worker: int, first: int, steps: int, keep: float, rate: float) -> None:
        """Emit local steps.

        They are not counted among the gradients of this window, because they may be emitted in parts; see
        `World.windows`.
        """
        self.rows.require_readable(row)
        self.ops.append(LocalSteps(row, worker, first, steps, keep, rate))

    def combine(self, out: int, terms: Sequence[tuple[float, int]]) -> None:
        written = self.rows.written
        for _, row in terms:
            if self.behind or not written[row]:
                self._read(row)
        if self.behind or not written[out]:
            self._write(out)
        self.ops.append(_new(Combine, (out, tuple(terms))))

    def apply(self, out: int, function: tuple[Any, ...], rows: Sequence[int]) -> None:
        for row in rows:
            self._read(row)
        self._write(out)
        self.ops.append(Apply(out, function, tuple(rows)))

    def copy(self, row: int) -> int:
        """Return a new row with a copy of `row`."""
        out, written = self.rows.allocate(), self.rows.written
        if self.behind or not written[row]:
            self._read(row)
        written[out] = True
        self.ops.append(_new(Combine, (out, ((1.0, row),))))
        return out

    def probe(self, rows: Sequence[int], stats: Any) -> None:
        for row in rows:
            self._read(row)
        self.ops.append(Probe(tuple(rows), stats))

    def probe_copies(self, rows: Iterable[int], stats: Any) -> None:
        """Emit a probe of copies, so that the rows can be overwritten before all workers have reached this point."""
        copies = [self.copy(row) for row in rows]
        self.probe(copies, stats)
        for copy in copies:
            self.rows.release(copy)
        self._of_a_probe = len(copies)
        self.probed += len(copies)

    def is_full(self, gradients: int, freed_rows: int) -> bool:
        """Return whether this window has that many gradients, or has freed that many rows.

        Copies for probes are counted separately, with the same limit. Very many probes also fill a window, because the
        facts of each are in memory.
        """
        if self.probed >= PROBED_ROWS and self.probed > MANY_PROBES * self._of_a_probe:
            return True
        freed = len(self.rows.freed)
        return self.gradients >= gradients or freed - self.probed >= freed_rows or freed >= 2 * freed_rows

    def take(self) -> list[Op]:
        """Return all operations since the last call, in an order in which every read comes after its write."""
        taken, self.ops, self.gradients, self.probed = self.ops, [], 0, 0
        self.rows.begin_window()
        return taken

    def _read(self, row: int) -> None:
        if row in self.behind:
            self.behind[row]()
        self.rows.require_readable(row)

    def _write(self, row: int) -> None:
        if row in self.behind:
            raise RowError(f"row {row} was written while its worker takes local steps: take them one by one")
        self.rows.wrote(row)


class NoProgram(Program):
    """The program of a run without gradients: it counts gradients and stores probes, nothing else."""

    def __init__(self) -> None:
        super().__init__(NoRows())

    def grad(self, out: int, at: int, worker: int, step: int) -> None:
        self.gradients += 1

    def local_steps(self, row: int, worker: int, first: int, steps: int, keep: float, rate: float) -> None: ...
    def combine(self, out: int, terms: Sequence[tuple[float, int]]) -> None: ...
    def apply(self, out: int, function: tuple[Any, ...], rows: Sequence[int]) -> None: ...

    def copy(self, row: int) -> int:
        return row

    def probe(self, rows: Sequence[int], stats: Any) -> None:
        self.ops.append(Probe((), stats))
