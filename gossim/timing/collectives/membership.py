"""Who takes part in an all-reduce while workers fail, recover and finish."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence

import simpy

from ..state.context import Context
from ..state.protocols import Member
from .base import Averaging
from .round import AllReduceRound


class Membership(Averaging):
    """The base of an all-reduce that continues without failed workers, and readmits them when a round finishes.

    `awaited` holds the workers that a round waits for, and `round` is the current round.
    """

    def __init__(self, context: Context, members: Sequence[Member]):
        self.context = context
        self.awaited = dict.fromkeys(members)  # an ordered set
        self.settled = dict(self.awaited)  # workers that are up and in sync with the others
        if context.brings_back:  # some may have failed before this all-reduce existed
            self.settled = {worker: None for worker in members if worker.takes_part and not worker.is_outdated}
        self.gone = {worker for worker in self.awaited if worker.gone}
        self.joining: dict[Member, simpy.Event] = {}
        self._joined_at: dict[Member, int] = {}  # the tick at which each worker asked to join
        self.round = AllReduceRound(context.clock)

    def includes(self, worker: Member) -> bool:
        """Return whether `worker` is a current member, so that it does not need to `join`."""
        return worker in self.settled

    def join(self, worker: Member) -> simpy.Event:
        """Readmit a recovering `worker`. Returns an event that occurs once it has the parameters of the others.

        If no other worker is left, its local parameters become the shared ones.
        """
        worker.activity.enter("waiting")
        self.round.guests.pop(worker, None)
        self.awaited[worker] = None
        self.joining[worker] = event = self.context.clock.event()
        self._joined_at[worker] = self.context.clock.now
        self._elect_if_orphaned()
        self._close_if_complete()
        return event

    def crashed(self, worker: Member) -> None:
        """Remove a crashed `worker`, and discard its contribution unless the mean already has it."""
        if worker.gone and worker in self.awaited:
            self.gone.add(worker)
        self.settled.pop(worker, None)
        self.joining.pop(worker, None)
        self._withdraw(self.round, worker)
        self._elect_if_orphaned()
        self._close_if_complete()

    def _withdraw(self, round_: AllReduceRound, worker: Member) -> None:
        round_.entered.pop(worker, None)
        round_.joining.pop(worker, None)
        round_.meanwhile.pop(worker, None)
        round_.late.pop(worker, None)
        round_.guests.pop(worker, None)

        row = round_.arrived.pop(worker, None)
        if row is not None and round_.mean is None:  # otherwise `mean_row` has already returned it
            self.context.program.rows.release(row)

    def leave(self, worker: Member) -> None:
        self.awaited.pop(worker, None)
        self.settled.pop(worker, None)
        self.round.guests.pop(worker, None)
        if not self.round.closed.triggered and worker not in self.round.arrived:
            self.round.entered.pop(worker, None)
        self._elect_if_orphaned()
        self._close_if_complete()

    def _is_orphaned(self) -> bool:
        return bool(self.joining) and not self.settled and not self.round.closed.triggered

    def _elect_if_orphaned(self) -> None:
        """If no member is left to provide parameters, let the earliest joining worker continue with what it has.

        A tie is broken at random at the end of the current tick.
        """
        if self._is_orphaned():
            self.context.clock.at_deadline(0, self._elect_leader)

    def _elect_leader(self) -> None:
        if self._is_orphaned():
            earliest = min(self._joined_at[worker] for worker in self.joining)
            tied = [worker for worker in self.joining if self._joined_at[worker] == earliest]
            first, *_ = self.context.ties.shuffled(sorted(tied, key=lambda worker: worker.index))
            first.begin_alone()
            self._admit(first, self.joining.pop(first))

    def _admit(self, worker: Member, joined: simpy.Event) -> None:
        self.settled[worker] = None
        worker.set_taking_part(True)
        worker.is_outdated = False
        joined.succeed()

    @abstractmethod
    def _close_if_complete(self) -> None:
        """Close the current round if no other worker is awaited."""
