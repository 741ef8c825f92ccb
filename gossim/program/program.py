"""Allocate rows, collect operations on them, and divide the operations into windows."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, Protocol

from ..base.errors import AlgorithmError
from .operations import INITIAL_ROW, Apply, Combine, Grad, LocalSteps, Op, Probe, Row

PROBED_ROWS = 2**17
MIN_PROBES = 16
"""A window is full once its probes have measured `PROBED_ROWS` rows in more than `MIN_PROBES` probes."""

NOT_A_ROW = (
    "`combine` takes pairs `(coefficient, row)`. A row is an integer handle, so `0.5 * row` is a number and not a "
    "vector; for arithmetic, use vectors such as `w.x`"
)

_new = tuple.__new__  # constructs a NamedTuple in half the usual time


class RowError(RuntimeError):
    """A row was used after it was freed, or read before it was written. This is a bug in an algorithm."""


class PlannedRow(Protocol):
    """Local steps on a row that are planned, and not all emitted yet."""

    def settle(self) -> None:
        """Emit the steps that are due, because the row is about to be read."""

    def give_up_row(self) -> None:
        """Emit everything that depends on the row's present value, because it is about to be written."""


class Rows:
    """Allocates row indices and frees them by reference counting.

    A freed row is reused only in a later window. Reuse within a window would create false dependencies between
    unrelated operations and split batches. However long the run is, it therefore needs only the rows in use plus those
    that one window frees.
    """

    def __init__(self) -> None:
        self.holders: list[int] = []
        self.written: list[bool] = []  # whether each row is allocated and has been written
        self.freed: list[int] = []
        self._free: list[int] = []

    def __len__(self) -> int:
        """Return the number of rows that the parameter buffer must have."""
        return len(self.holders)

    def wrote(self, row: int) -> None:
        """Record that `row` is written and may be read from now on."""
        if not self.holders[row]:
            self.require_held(row)
        self.written[row] = True

    def begin_window(self) -> None:
        """Make the rows freed so far available for reuse."""
        self._free += reversed(self.freed)
        self.freed = []

    def allocate(self) -> int:
        """Return an uninitialized row with a reference count of 1."""
        if self._free:
            row = self._free.pop()
            self.holders[row] = 1
            return row
        self.holders.append(1)
        self.written.append(False)
        return Row(len(self.holders) - 1)

    def hold(self, row: int, holders: int = 1) -> None:
        """Add `holders` references to an allocated row. Each must be removed with `release`."""
        self.require_held(row)
        self.holders[row] += holders

    def release(self, row: int) -> None:
        """Remove one reference. The row is freed when none is left."""
        if self.holders[row] == 1:
            self.freed.append(row)
            self.written[row] = False
        else:
            self.require_held(row)
        self.holders[row] -= 1

    def give_back(self, row: int) -> bool:
        """If the caller holds the only reference to `row`, mark it as unwritten for reuse and return True."""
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
    """The allocator for timing-only simulations, which have no rows."""

    def allocate(self) -> int:
        return INITIAL_ROW

    def wrote(self, row: int) -> None: ...
    def hold(self, row: int, holders: int = 1) -> None: ...
    def release(self, row: int) -> None: ...
    def give_back(self, row: int) -> bool:
        return False


class Program:
    """Collects the operations since the last `take`, and checks that none uses a freed or unwritten row."""

    def __init__(self, rows: Rows | None = None) -> None:
        self.rows = Rows() if rows is None else rows
        self.ops: list[Op] = []
        self.gradients = 0
        self.behind: dict[int, PlannedRow] = {}
        self.probed = self._rows_per_probe = 0  # rows copied by all probes of this window, and by the last probe
        self.rows.wrote(self.rows.allocate())  # the initial row

    def grad(self, out: int, at: int, worker: int, step: int) -> None:
        self._read(at)
        self._write(out)
        self.gradients += 1
        self.ops.append(_new(Grad, (out, at, worker, step)))

    def local_steps(self, row: int, worker: int, first: int, steps: int, keep: float, rate: float) -> None:
        """Emit a `LocalSteps` operation.

        These steps do not count towards the gradients of the window, because planned steps may be emitted in several
        parts; see `World.event_loop`.
        """
        self.rows.require_readable(row)
        self.ops.append(LocalSteps(row, worker, first, steps, keep, rate))

    def combine(self, out: int, terms: Sequence[tuple[float, int]]) -> None:
        written = self.rows.written
        try:
            for _, row in terms:
                if self.behind or not written[row]:
                    self._read(row)
            if self.behind or not (written[out] or self.rows.holders[out]):
                self._write(out)
            written[out] = True
        except TypeError:
            raise AlgorithmError(NOT_A_ROW) from None
        self.ops.append(_new(Combine, (out, tuple(terms))))

    def apply(self, out: int, function: tuple[Any, ...], rows: Sequence[int]) -> None:
        for row in rows:
            self._read(row)
        self._write(out)
        self.ops.append(Apply(out, function, tuple(rows)))

    def copy(self, row: int) -> int:
        """Return a new row with a copy of `row`."""
        out = self.rows.allocate()
        written = self.rows.written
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
        """Emit a probe of copies of `rows`, so that workers can overwrite the originals before it is executed."""
        copies = [self.copy(row) for row in rows]
        self.probe(copies, stats)
        for copy in copies:
            self.rows.release(copy)
        self._rows_per_probe = len(copies)
        self.probed += len(copies)

    def is_full(self, gradients: int, freed_rows: int) -> bool:
        """Return whether the window has at least `gradients` gradients, or has freed at least `freed_rows` rows.

        Rows copied for probes do not count towards `freed_rows`, but all freed rows together may not exceed twice that
        number. A large number of probes also fills a window, because their statistics are kept in memory.
        """
        if self.probed >= PROBED_ROWS and self.probed > MIN_PROBES * self._rows_per_probe:
            return True
        freed = len(self.rows.freed)
        return self.gradients >= gradients or freed - self.probed >= freed_rows or freed >= 2 * freed_rows

    def take(self) -> list[Op]:
        """Return all operations since the last call, in an order in which every read comes after its write."""
        taken = self.ops
        self.ops = []
        self.gradients = 0
        self.probed = 0
        self.rows.begin_window()
        return taken

    def _read(self, row: int) -> None:
        if row in self.behind:
            self.behind[row].settle()
        self.rows.require_readable(row)

    def _write(self, row: int) -> None:
        if row in self.behind:
            self.behind[row].give_up_row()
        self.rows.wrote(row)


class NoProgram(Program):
    """The program of a timing-only simulation. It only counts gradients and stores probes."""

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
