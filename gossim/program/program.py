"""Builds a program, operation by operation, and cuts it into windows."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from .operations import Apply, Combine, Grad, LocalSteps, Op, Probe

PROBED_ROWS, MIN_PROBES = 2**17, 16
"""A window ends when its probes have measured more rows than the first number, in at least as many probes as the
second.
"""


_new = tuple.__new__  # makes a NamedTuple in half the time


class RowError(RuntimeError):
    """A row was used after it was freed, or read before it was written. This is a bug in an algorithm."""


class Rows:
    """Hands out row numbers and takes them back, and counts the holders of each row.

    A freed row is used again only in a later window. Within one window, reuse would make unrelated operations wait for
    each other and split a batch. So there are at most as many rows as are in use plus those that one window frees,
    however long the run.
    """

    def __init__(self) -> None:
        self.holders: list[int] = []
        self.written: list[bool] = []  # and still held
        self.freed: list[int] = []
        self._free: list[int] = []

    def __len__(self) -> int:
        """Return the number of rows ever needed: the height of the bank."""
        return len(self.holders)

    def wrote(self, row: int) -> None:
        """Record that `row` is written and may be read from now on."""
        if not self.holders[row]:
            self.require_held(row)
        self.written[row] = True

    def begin_window(self) -> None:
        """Allow reuse of the rows that were freed until now."""
        self._free += reversed(self.freed)
        self.freed = []

    def allocate(self) -> int:
        """Return a new row with one holder. Nothing is written to it yet."""
        if self._free:
            row = self._free.pop()
            self.holders[row] = 1
            return row
        self.holders.append(1)
        self.written.append(False)
        return len(self.holders) - 1

    def hold(self, row: int, holders: int = 1) -> None:
        """Add holders to a row in use. Each of them has to `release` it."""
        self.require_held(row)
        self.holders[row] += holders

    def release(self, row: int) -> None:
        """Remove one holder. The row is freed with the last one."""
        if self.holders[row] == 1:
            self.freed.append(row)
            self.written[row] = False
        else:
            self.require_held(row)
        self.holders[row] -= 1

    def give_back(self, row: int) -> bool:
        """Return whether the caller is the only holder of `row` and may therefore reuse it."""
        if self.holders[row] != 1:
            return False
        self.written[row] = False
        return True

    def require_held(self, row: int) -> None:
        if not self.holders[row]:
            raise RowError(f"row {row} was used after it was freed")

    def require_readable(self, row: int) -> None:
        if not self.written[row]:
            self.require_held(row)
            raise RowError(f"row {row} was read before it was written")


class NoRows(Rows):
    """The rows of a run without gradients: there are none."""

    def allocate(self) -> int:
        return 0

    def wrote(self, row: int) -> None: ...
    def hold(self, row: int, holders: int = 1) -> None: ...
    def release(self, row: int) -> None: ...
    def give_back(self, row: int) -> bool:
        return False


class Program:
    """The operations since the last `take`. Each is checked: no row may be read after it was freed."""

    def __init__(self, rows: Rows | None = None) -> None:
        self.rows = Rows() if rows is None else rows
        self.ops: list[Op] = []
        self.gradients = 0
        self.behind: dict[int, Callable[[], None]] = {}  # by row with planned steps: applies them up to now
        self.probed = self._rows_per_probe = 0  # rows freed in this window by all probes, and by the last one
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
        self._rows_per_probe = len(copies)
        self.probed += len(copies)

    def is_full(self, gradients: int, freed_rows: int) -> bool:
        """Return whether this window has that many gradients, or has freed that many rows.

        Copies for probes are counted separately, with the same limit. Very many probes also fill a window, because the
        facts of each are in memory.
        """
        if self.probed >= PROBED_ROWS and self.probed > MIN_PROBES * self._rows_per_probe:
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
