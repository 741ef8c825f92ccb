"""Divide one program among several processes, each of which holds the rows of a subset of the workers.

All processes have the same program, so each computes the whole division without communicating. Operations are ordered
by phase (see `Phases`). A process sends a row right after the phase that writes it, and waits for a row only just
before the phase that reads it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from heapq import heappop, heappush
from operator import itemgetter
from typing import NamedTuple

from ..program import INITIAL_ROW, Apply, Combine, Grad, LocalSteps, Op, Probe
from .phases import Phases
from .schedule import WAVE


@dataclass
class Transfer:
    """Rows that one process sends to another in one message, after phase `written` and before phase `needed`.

    `source_slots` are their slots in the sender's parameter buffer, and `target_slots` those in the receiver's.
    """

    sender: int
    receiver: int
    written: int
    needed: int
    source_slots: list[int] = field(default_factory=list)
    target_slots: list[int] = field(default_factory=list)


class SlotTable:
    """Maps the rows of one process to the slots of its parameter buffer.

    A freed slot is reused in the next window, or already in the current one if it held a copy of a remote row.

    Attributes:
        received: The transfer of each remote row that arrived in this window and has not changed since.
        read: The last phase that reads each of these rows.
    """

    def __init__(self) -> None:
        self.slot_of = {INITIAL_ROW: 0}
        self.slots = 1
        self.received: dict[int, Transfer] = {}
        self.read: dict[int, int] = {}
        self.free: list[int] = []
        self._released: list[tuple[int, int]] = []

    def assign(self, row: int, phase: int = 0) -> int:
        """Return the slot of a row. If it has none, assign one that is free after `phase`."""
        if row not in self.slot_of:
            if self._released and self._released[0][0] <= phase:
                self.slot_of[row] = heappop(self._released)[1]
            elif self.free:
                self.slot_of[row] = self.free.pop()
            else:
                self.slot_of[row] = self.slots
                self.slots += 1
        return self.slot_of[row]

    def release(self, row: int) -> None:
        """Free the slot of a remote row's copy after the last phase that reads it."""
        del self.received[row]
        heappush(self._released, (self.read.pop(row), self.slot_of.pop(row)))

    def end_window(self) -> None:
        """Free the released slots of remote rows, and clear the bookkeeping of this window."""
        self.free += [slot for _, slot in self._released]
        self.received = {}
        self.read = {}
        self._released = []

    def drop(self, rows: Sequence[int]) -> None:
        """Free the slots of these rows."""
        self.free += [self.slot_of.pop(row) for row in reversed(rows)]


FINAL_PHASE = 1 << 100
"""The phase, after all others in a window, in which rows are sent for deferred probes. These run in the next phase."""


@dataclass
class Stage:
    """The work of a process between two waits: receive rows, run `ops`, send rows.

    In `ops`, rows are replaced by slots of the local parameter buffer, and the `stats` of a probe by its index in the
    window.
    """

    receives: list[Transfer] = field(default_factory=list)
    ops: list[Op] = field(default_factory=list)
    sends: list[Transfer] = field(default_factory=list)


class Lookahead(NamedTuple):
    """How the rows of an operation are used in the rest of the window.

    Attributes:
        rank: The process that uses the result next, or None.
        changes: Whether a row that the operation reads is overwritten later.
        spent: The input rows whose current content is not read again.
        is_last: Whether none of the input rows is read or overwritten later in the window.
    """

    rank: int | None
    changes: bool
    spent: list[int]
    is_last: bool


class Division:
    """Divides the windows of a program among `ranks` processes.

    Each process computes the gradients and local steps of a contiguous block of workers. Any other operation runs in
    the process that holds most of its input rows; ties go to the process that needs the result.
    """

    def __init__(self, workers: int, ranks: int):
        self.rank_of = [worker * ranks // workers for worker in range(workers)]
        self.slot_tables = [SlotTable() for _ in range(ranks)]
        self.owners = {INITIAL_ROW: 0}
        self.transfers: dict[tuple[int, int, int], Transfer] = {}
        self._probes = 0

    def divide(self, ops: Sequence[Op]) -> list[list[Stage]]:
        """Return the stages of each process."""
        written = [op.row if isinstance(op, LocalSteps) else op.out for op in ops if not isinstance(op, Probe)]
        phases = Phases(1 + int(max([*written, *self.owners])))
        placed: list[list[tuple[int, Op]]] = [[] for _ in self.slot_tables]
        self.transfers = {}
        probes = 0

        for op, lookahead in zip(ops, self._lookaheads(ops), strict=True):
            reads, out = accessed_rows(op)
            if isinstance(op, Grad | LocalSteps):
                rank = self.rank_of[op.worker]
            elif isinstance(op, Probe):  # round-robin, because evaluating the model is expensive
                rank = self._probes % len(self.slot_tables)
                op = op._replace(stats=probes)
                probes += 1
                self._probes += 1
            else:
                rank = self._choose_rank(reads, op.out, lookahead)

            ready = [phases.written[row] for row in reads]
            first = phases.assign(op)
            if isinstance(op, LocalSteps):
                first -= (op.steps - 1) * WAVE
            elif isinstance(op, Probe) and lookahead.is_last:  # deferred, so that no process waits for it
                ready = [FINAL_PHASE] * len(reads)
                first = FINAL_PHASE + 1

            slots = [self._read(rank, row, since, first) for row, since in zip(reads, ready, strict=True)]
            if out is None:
                out_slot = -1
            else:
                self._write(rank, out)
                out_slot = self.slot_tables[rank].assign(out, first - 1)
            local = renumber_rows(op, slots, out_slot)

            for row in lookahead.spent:
                for table in self.slot_tables:
                    if row in table.received:
                        table.release(row)

            if isinstance(local, LocalSteps):
                placed[rank] += split_steps(local, first)
            else:
                placed[rank].append((first, local))

        stages = [self._stages(rank, sorted(local, key=itemgetter(0))) for rank, local in enumerate(placed)]
        self._end_window()
        return stages

    def move(self, rows: Sequence[int]) -> list[list[int]]:
        """Distribute these rows evenly among the processes, and drop all others. Return their slots in each process."""
        self.owners = {row: index * len(self.slot_tables) // len(rows) for index, row in enumerate(rows)}
        for table in self.slot_tables:
            table.drop(list(table.slot_of))
        return [
            [table.assign(row) for row in rows if self.owners[row] == rank]
            for rank, table in enumerate(self.slot_tables)
        ]

    def _lookaheads(self, ops: Sequence[Op]) -> Iterator[Lookahead]:
        """Return the `Lookahead` of each operation, computed in a backward pass over the window."""
        next_rank: dict[int, int] = {}
        written: set[int] = set()
        read: set[int] = set()
        lookaheads = []

        for op in reversed(ops):
            reads, out = accessed_rows(op)
            if out is not None:
                read.discard(out)
            changes = not written.isdisjoint(reads)
            spent = [row for row in reads if row not in read]
            is_last = not changes and len(spent) == len(reads)
            lookahead = Lookahead(None, changes, spent, is_last)
            read.update(reads)

            if isinstance(op, Grad | LocalSteps):
                if isinstance(op, Grad):
                    next_rank.pop(op.out, None)
                next_rank[reads[0]] = self.rank_of[op.worker]
            elif not isinstance(op, Probe):
                lookahead = lookahead._replace(rank=next_rank.pop(op.out, None))
                if lookahead.rank is not None:
                    for row in reads:
                        next_rank.setdefault(row, lookahead.rank)

            if out is not None:
                written.add(out)
            lookaheads.append(lookahead)
        return reversed(lookaheads)

    def _choose_rank(self, reads: Sequence[int], out: int, lookahead: Lookahead) -> int:
        """Return the process that computes `out`."""
        if len(reads) == 1 and lookahead.rank is not None and not lookahead.changes:
            return lookahead.rank  # copy a widely read row, such as a mean, in the process that needs it
        held = [sum(self._holds(rank, row) for row in reads) for rank in range(len(self.slot_tables))]
        for rank in (lookahead.rank, self.owners.get(out)):
            if rank is not None and held[rank] == max(held):
                return rank
        return held.index(max(held))

    def _holds(self, rank: int, row: int) -> bool:
        return self.owners[row] == rank or row in self.slot_tables[rank].received

    def _read(self, rank: int, row: int, written: int, phase: int) -> int:
        """Return the slot from which process `rank` reads a row in `phase`. If it is remote, schedule a transfer."""
        owner = self.owners[row]
        table = self.slot_tables[rank]
        if owner == rank:
            return table.slot_of[row]

        if row not in table.received:
            transfer = self.transfers.setdefault((owner, rank, written), Transfer(owner, rank, written, phase))
            transfer.source_slots.append(self.slot_tables[owner].slot_of[row])
            transfer.target_slots.append(table.assign(row, written))
            table.received[row] = transfer
            table.read[row] = phase

        transfer = table.received[row]
        transfer.needed = min(transfer.needed, phase)
        table.read[row] = max(table.read[row], phase)
        return table.slot_of[row]

    def _write(self, rank: int, row: int) -> None:
        for table in self.slot_tables:
            table.received.pop(row, None)
        self.owners[row] = rank

    def _stages(self, rank: int, placed: Sequence[tuple[int, Op]]) -> list[Stage]:
        """Split the work of a process into stages at each point where it receives or sends rows."""
        sends: dict[int, list[Transfer]] = defaultdict(list)
        receives: dict[int, list[Transfer]] = defaultdict(list)
        needed: dict[int, int] = {}
        for transfer in sorted(self.transfers.values(), key=lambda transfer: -transfer.written):
            if transfer.sender == rank:
                sends[transfer.written].append(transfer)
            elif transfer.receiver == rank:  # in the order in which they are sent
                first = min(transfer.needed, needed.get(transfer.sender, transfer.needed))
                needed[transfer.sender] = first
                receives[first].insert(0, transfer)

        stages = [Stage()]
        by_phase = defaultdict(list)
        for phase, op in placed:
            by_phase[phase].append(op)
        for phase in sorted({*by_phase, *receives, *sends}):
            if phase in receives or stages[-1].sends:
                stages.append(Stage(receives.get(phase, [])))
            stages[-1].ops += by_phase.get(phase, [])
            stages[-1].sends = sends.get(phase, [])
        return stages

    def _end_window(self) -> None:
        """Drop the local copies of rows that another process owns."""
        for rank, table in enumerate(self.slot_tables):
            table.end_window()
            table.drop([row for row in table.slot_of if self.owners[row] != rank])


def accessed_rows(op: Op) -> tuple[Sequence[int], int | None]:
    """Return the rows that an operation reads, and the one that it writes."""
    if isinstance(op, LocalSteps):
        return (op.row,), op.row
    if isinstance(op, Grad):
        return (op.at,), op.out
    if isinstance(op, Combine):
        return [row for _, row in op.terms], op.out
    if isinstance(op, Apply):
        return op.rows, op.out
    return op.rows, None


def renumber_rows(op: Op, reads: Sequence[int], out: int) -> Op:
    """Return a copy of the operation that reads the rows `reads` and writes the row `out`."""
    if isinstance(op, LocalSteps):
        return op._replace(row=out)
    if isinstance(op, Grad):
        return op._replace(at=reads[0], out=out)
    if isinstance(op, Combine):
        return Combine(out, tuple([(share, row) for (share, _), row in zip(op.terms, reads, strict=True)]))
    if isinstance(op, Apply):
        return op._replace(out=out, rows=tuple(reads))
    return op._replace(rows=tuple(reads))


def split_steps(op: LocalSteps, phase: int) -> list[tuple[int, Op]]:
    """Split local steps into one operation per step, each with its phase, starting at `phase`."""
    return [(phase + step * WAVE, op._replace(first=op.first + step, steps=1)) for step in range(op.steps)]
