"""One round of an all-reduce: which workers have arrived, with what, and when."""

from __future__ import annotations

import simpy

from ..core.clock import Clock
from ..state.protocols import Member


class AllReduceRound:
    """One round of an all-reduce.

    Attributes:
        entered: The workers that take part.
        arrived: Those that have arrived, each with its row.
        late: Those that arrived too late.
        joining: Recovering workers, which wait for the end of the round.
        closed: Occurs when no further worker can be in time.
        done: Occurs at the end of the round.
        weighted: Whether the mean is weighted by α.
        number: How many rounds came before.
        size_bytes: The size of the vector, if it is not that of a message.
        meanwhile: Those of `arrived` that go on computing.
        closed_at: The tick at which the round closed.
    """

    size_bytes: int | None = None
    closed_at = 0

    def __init__(self, clock: Clock, number: int = 0):
        self.clock = clock
        self.number = number
        self.meanwhile: dict[Member, None] = {}
        self.entered: dict[Member, None] = {}
        self.arrived: dict[Member, int] = {}
        self.late: dict[Member, None] = {}
        self.joining: dict[Member, simpy.Event] = {}
        self.weighted = False
        self.closed, self.done = clock.event(), clock.event()
        self.timed = self.closing = False
        self._last: list[Member] = []  # members that arrived at the last tick
        self._latest = -1

    def bring(self, worker: Member, row: int, weighted: bool) -> None:
        """Record that `worker` has arrived with `row`."""
        self.arrived[worker] = row
        if self._latest != self.clock.now:
            self._latest, self._last = self.clock.now, []
        self._last.append(worker)
        self.weighted = weighted

    def came_now(self) -> list[Member]:
        """Return the workers that have arrived at this very tick, in the order of their numbers."""
        last = self._last if self._latest == self.clock.now else []
        return sorted((worker for worker in last if worker in self.arrived), key=lambda worker: worker.index)

    def forget(self) -> None:
        """Drop the references to the rows, because a timer may keep the round alive for long."""
        self.arrived, self._last = {}, []
