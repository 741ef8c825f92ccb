"""The slots in which each process of a divided run keeps its rows, and the rows that processes send to each other."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from heapq import heappop, heappush

from ..program import INITIAL_ROW


@dataclass
class Parcel:
    """Rows that one process sends to another in one message, after phase `written` and before phase `needed`.

    `taken` lists their slots in the sender's parameter buffer, and `put` their slots in the receiver's.
    """

    sender: int
    receiver: int
    written: int
    needed: int
    taken: list[int] = field(default_factory=list)
    put: list[int] = field(default_factory=list)


class ParameterBuffer:
    """Maps the rows of one process to the slots of its parameter buffer.

    A freed slot is reused in the next window, or already in the current one if it held a copy of a remote row.

    Attributes:
        came: The transfer of each remote row that arrived in this window and has not changed since.
        read: The last phase that reads each of these rows.
    """

    def __init__(self) -> None:
        self.slot_of = {INITIAL_ROW: 0}
        self.slots = 1
        self.came: dict[int, Parcel] = {}
        self.read: dict[int, int] = {}
        self.free: list[int] = []
        self._spent: list[tuple[int, int]] = []

    def put(self, row: int, phase: int = 0) -> int:
        """Return the slot of a row. If it has none, assign one that is free after `phase`."""
        if row not in self.slot_of:
            if self._spent and self._spent[0][0] <= phase:
                self.slot_of[row] = heappop(self._spent)[1]
            else:
                if not self.free:
                    self.free.append(self.slots)
                    self.slots += 1
                self.slot_of[row] = self.free.pop()
        return self.slot_of[row]

    def spend(self, row: int) -> None:
        """Free the slot of a remote row's copy after the last phase that reads it."""
        del self.came[row]
        heappush(self._spent, (self.read.pop(row), self.slot_of.pop(row)))

    def end_window(self) -> None:
        """Free the released slots of remote rows, and clear the bookkeeping of this window."""
        self.free += [slot for _, slot in self._spent]
        self.came, self.read, self._spent = {}, {}, []

    def drop(self, rows: Sequence[int]) -> None:
        """Free the slots of these rows."""
        self.free += [self.slot_of.pop(row) for row in reversed(rows)]
