"""Which workers take part in an all-reduce if workers fail and recover."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence

import simpy

from ..state.context import Context
from ..state.protocols import Member
from .base import Averaging
from .round import AllReduceRound


class Membership(Averaging):
    """An all-reduce that continues without workers that are down, and takes them in again at the end of a round.

    `awaited` has the workers that a round waits for. `round` is the current round.
    """

    def __init__(self, context: Context, members: Sequence[Member]):
        self.context = context
        self.awaited = dict.fromkeys(members)  # in order, as a set
        self.settled = dict(self.awaited)  # workers that are up and have the common x, if there is one
        self.gone = {worker for worker in self.awaited if worker.gone}
        self.joining: dict[Member, simpy.Event] = {}
        self._joined: dict[Member, int] = {}  # the tick at which it recovered
        self.round = AllReduceRound(context.clock)

    def includes(self, worker: Member) -> bool:
        """Return whether `worker` takes part without having to `join`."""
        return worker in self.settled

    def join(self, worker: Member) -> simpy.Event:
        """Return an event for a recovering `worker`. It occurs when the worker has the parameters of the others.

        If there are no others, its own parameters become the common ones.
        """
        worker.activity.enter("waiting")
        self.awaited[worker] = None
        self.joining[worker] = event = self.context.clock.event()
        self._joined[worker] = self.context.clock.now
        self._found()
        self._close_if_complete()
        return event

    def crashed(self, worker: Member) -> None:
        """Drop what `worker`, which is down, has brought to an open round."""
        if worker.gone and worker in self.awaited:
            self.gone.add(worker)
        self.settled.pop(worker, None)
        self.joining.pop(worker, None)
        self.round.entered.pop(worker, None)
        self.round.joining.pop(worker, None)
        self.round.meanwhile.pop(worker, None)
        self.round.late.pop(worker, None)
        row = self.round.arrived.pop(worker, None)
        if row is not None and not self.round.closed.triggered:  # otherwise it was given back
            self.context.program.rows.release(row)
        self._found()
        self._close_if_complete()

    def _is_orphaned(self) -> bool:
        return bool(self.joining) and not self.settled and not self.round.closed.triggered

    def _found(self) -> None:
        """Let the first joining worker continue with what it has, if all workers that it could ask are gone.

        If several were first, one is drawn at the end of this instant.
        """
        if self._is_orphaned():
            self.context.clock.at_deadline(0, self._found_by_lot)

    def _found_by_lot(self) -> None:
        if self._is_orphaned():
            earliest = min(self._joined[worker] for worker in self.joining)
            tied = [worker for worker in self.joining if self._joined[worker] == earliest]
            first, *_ = self.context.ties.shuffled(sorted(tied, key=lambda worker: worker.index))
            first.begin_alone()
            self._settle(first, self.joining.pop(first))

    def _settle(self, worker: Member, joined: simpy.Event) -> None:
        self.settled[worker] = None
        worker.takes_part = True
        joined.succeed()

    @abstractmethod
    def _close_if_complete(self) -> None:
        """Close the current round if no other worker is awaited."""
