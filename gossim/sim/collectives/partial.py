"""A partial all-reduce: the sum of the gradients that are there when it begins, for all members."""

from __future__ import annotations

from collections.abc import Sequence

import simpy

from ...cluster.collectives import Collective
from ...rng import Purpose, stream
from ..state.context import Context
from ..state.protocols import Member
from .timing import CollectiveRun


class PartialMean:
    """Members bring gradients when they have them. A round adds up those that are there and divides by the number of
    all members.

    At the end of a round, all members step along the result, whatever they are doing. Later gradients count in the next
    round. A round begins at the end of a tick if none is running and the worker that starts it has arrived since the
    last one: a random worker for each round with `majority`, otherwise any. So on average half of the members have
    arrived, or one. No worker may fail.
    """

    def __init__(
        self,
        context: Context,
        members: Sequence[Member],
        collective: Collective,
        majority: bool,
        size_bytes: int | None = None,
    ):
        self.context = context
        self.members = members
        self.collective = CollectiveRun(context, collective, 0.0)
        self.majority = majority
        self.size_bytes = size_bytes
        self._gradients: dict[Member, list[int]] = {}
        self._waiting: dict[Member, simpy.Event] = {}
        self._missed: set[Member] = set()  # members that were computing when a round ended
        self._running = self._due = False
        self._number = 0

    def bring(self, worker: Member, row: int) -> simpy.Event:
        """Bring a gradient of `worker`, and give up its row.

        Returns an event that occurs when a round has ended since the worker's last visit.
        """
        worker.drafts.pop(row, None)
        self._gradients.setdefault(worker, []).append(row)
        ended = self.context.clock.event()
        if worker in self._missed:
            self._missed.remove(worker)
            return ended.succeed()
        worker.activity.enter("sending" if self._running else "waiting")
        self._waiting[worker] = ended
        self._schedule_round()
        return ended

    def _schedule_round(self) -> None:
        if not self._running and not self._due:
            self._due = True
            self.context.clock.at_deadline(0, self._begin)

    def _begin(self) -> None:
        self._due = False
        initiator = self._initiator()
        if initiator is not None and initiator not in self._waiting:
            return
        self._running = True
        for worker in self._waiting:
            worker.activity.enter("sending")
        # In the order of the workers, not of arrival, so that rounding does not depend on who was late.
        brought = [(worker, row) for worker in self.members for row in self._gradients.pop(worker, [])]
        program = self.context.program
        mean = program.rows.allocate()
        program.combine(mean, [(1 / len(self.members), row) for _, row in brought])
        for worker, row in brought:
            worker.give_back(row)
        contributors = [worker for worker, _ in brought]
        members = [worker.index for worker in self.members]
        self.collective.begin(members, lambda: self._end(mean, contributors), self.size_bytes, mean=mean)

    def _initiator(self) -> Member | None:
        """Return the worker that starts this round, or None if any may."""
        if not self.majority:
            return None
        drawn = stream(self.context.seed, Purpose.INITIATOR, self._number).integers(len(self.members))
        return self.members[int(drawn)]

    def _end(self, mean: int, contributors: Sequence[Member]) -> None:
        self._running = False
        self._number += 1
        rows = self.context.program.rows
        rows.hold(mean, len(self.members))
        for worker in self.members:
            worker.step(mean, own=False)
        rows.release(mean)
        for worker in contributors:
            worker.count_step()
        waiting, self._waiting = self._waiting, {}
        self._missed |= {worker for worker in self.members if worker not in waiting}
        for ended in waiting.values():
            ended.succeed()
