"""Free the rows of vectors automatically, at points that do not depend on Python's garbage collector.

A checkpoint refers to rows by number, so a replay must allocate the same rows as the original run. Reference counting
ends a lease at the same point of every run. The garbage collector does not: it finds reference cycles at arbitrary
times. The rows that it finds are therefore kept until `Leases.collect`, which runs a full collection itself whenever
the number of leases has doubled.
"""

from __future__ import annotations

import gc
import threading
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any

from ...program import Program
from ..core.clock import Clock

MAX_UNCOLLECTED = 2**14
"""The number of leases that a run may add before it looks for reference cycles, unless its rows are large."""

_collecting_threads: set[int] = set()
"""The threads in which the garbage collector is running."""


def _track_collector(phase: str, info: Any) -> None:
    if phase == "start":
        _collecting_threads.add(threading.get_ident())
    else:
        _collecting_threads.discard(threading.get_ident())


class Lease:
    """A reference to a row that is never written again. The row is released when the lease is no longer used."""

    __slots__ = ("leases", "row")

    def __init__(self, leases: Leases, row: int):
        self.leases = leases
        self.row = row

    def __del__(self) -> None:
        leases = self.leases
        if _collecting_threads and threading.get_ident() in _collecting_threads:
            leases.in_cycles.append(self.row)
        else:
            leases.count -= 1
            leases.program.rows.release(self.row)


class Leases:
    """Creates the rows of all vectors and scalars of one run.

    Attributes:
        program: The program to which operations are appended.
        count: The number of leases whose rows have not been released.
        allowance: The number of leases that may be added before the next collection, apart from doubling.
        in_cycles: The rows of leases that the garbage collector has ended.
        sums: If rows are large, weak references to the vectors that are sums of several rows; see `add_up_sums`.
        shapes: Returns the shapes of the model's tensors, by name.
        is_real: Whether real processes execute the program. They cannot receive a user's function.
    """

    def __init__(self, program: Program, clock: Clock, seed: int, shapes: Any, is_real: bool):
        self.program = program
        self.shapes = shapes
        self.is_real = is_real
        self.count = 0
        self.allowance = MAX_UNCOLLECTED
        self.in_cycles: list[int] = []
        self.sums: list[Callable[[], Any]] | None = None
        self._clock = clock
        self._seed = seed
        self._calls: Counter[tuple[int, int]] = Counter()  # by node and kind of call
        self._survivors = 0  # the count after the last collection

    def adopt(self, row: int) -> Lease:
        """Return a lease that takes over one reference to `row`."""
        if not self.count and _track_collector not in gc.callbacks:
            gc.callbacks.append(_track_collector)
        if self.count >= 2 * self._survivors + self.allowance:
            self.collect()
        self.count += 1
        return Lease(self, row)

    def combine(self, terms: Sequence[tuple[float, Lease]]) -> Lease:
        """Return a lease of a new row with Σ coefficient · row."""
        out = self.program.rows.allocate()
        self.program.combine(out, [(coefficient, lease.row) for coefficient, lease in terms])
        return self.adopt(out)

    def apply(self, function: tuple[Any, ...], operands: Sequence[Lease]) -> Lease:
        """Return a lease of a new row with a function of rows."""
        out = self.program.rows.allocate()
        self.program.apply(out, function, [lease.row for lease in operands])
        return self.adopt(out)

    def add_up_sums(self) -> None:
        """Compute the sums that an algorithm keeps beyond this instant, so that each holds one row, not its terms."""
        sums = self.sums or []
        self.sums = []
        for reference in sums:
            vector = reference()
            if vector is not None:
                vector.lease()

    def next_key(self, kind: int) -> int:
        """Return the seed for the running node's next call of a user's function. Other nodes do not affect it."""
        stream = (self._clock.active_node(), kind)
        self._calls[stream] += 1
        return hash((self._seed, *stream, self._calls[stream])) % 2**63

    def collect(self) -> None:
        """Release the rows of all leases that only unreachable reference cycles hold."""
        gc.collect()
        rows = sorted(self.in_cycles)
        self.in_cycles = []
        for row in rows:
            self.program.rows.release(row)
        self.count -= len(rows)
        self._survivors = self.count
