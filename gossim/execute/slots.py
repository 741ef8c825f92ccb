"""The slots in which each process of a divided run keeps its rows, and the rows that processes send to each other."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from heapq import heappop, heappush

from ..program import INITIAL_ROW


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

    def put(self, row: int, phase: int = 0) -> int:
        """Return the slot of a row. If it has none, assign one that is free after `phase`."""
        if row not in self.slot_of:
            if self._released and self._released[0][0] <= phase:
                self.slot_of[row] = heappop(self._released)[1]
            else:
                if not self.free:
                    self.free.append(self.slots)
                    self.slots += 1
                self.slot_of[row] = self.free.pop()
        return self.slot_of[row]

    def release(self, row: int) -> None:
        """Free the slot of a remote row's copy after the last phase that reads it."""
        del self.received[row]
        heappush(self._released, (self.read.pop(row), self.slot_of.pop(row)))

    def end_window(self) -> None:
        """Free the released slots of remote rows, and clear the bookkeeping of this window."""
        self.free += [slot for _, slot in self._released]
        self.received, self.read, self._released = {}, {}, []

    def drop(self, rows: Sequence[int]) -> None:
        """Free the slots of these rows."""
        self.free += [self.slot_of.pop(row) for row in reversed(rows)]
