"""An all-reduce with a barrier: first all members arrive, then the collective runs."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Sequence
from typing import cast

import simpy

from ...cluster.collectives import Collective
from ...errors import RunError, format_workers
from ..core.clock import Clock
from ..state.context import Context
from ..state.protocols import Member
from .base import Averaging, Contribution, mean_row, share_weights
from .timing import CollectiveRun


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
        self.timer_started = self.closing = False
        self._last: list[Member] = []  # members that arrived at the last tick
        self._latest = -1

    def bring(self, worker: Member, row: int, weighted: bool) -> None:
        """Record that `worker` has arrived with `row`."""
        self.arrived[worker] = row
        if self._latest != self.clock.now:
            self._latest, self._last = self.clock.now, []
        self._last.append(worker)
        self.weighted = weighted

    def arrived_now(self) -> list[Member]:
        """Return the workers that have arrived at this very tick, in the order of their numbers."""
        last = self._last if self._latest == self.clock.now else []
        return sorted((worker for worker in last if worker in self.arrived), key=lambda worker: worker.index)

    def forget(self) -> None:
        """Drop the references to the rows, because a timer may keep the round alive for long."""
        self.arrived, self._last = {}, []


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
        self._elect_if_orphaned()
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
        self._elect_if_orphaned()
        self._close_if_complete()

    def _is_orphaned(self) -> bool:
        return bool(self.joining) and not self.settled and not self.round.closed.triggered

    def _elect_if_orphaned(self) -> None:
        """Let the first joining worker continue with what it has, if all workers that it could ask are gone.

        If several were first, one is drawn at the end of this instant.
        """
        if self._is_orphaned():
            self.context.clock.at_deadline(0, self._elect_leader)

    def _elect_leader(self) -> None:
        if self._is_orphaned():
            earliest = min(self._joined[worker] for worker in self.joining)
            tied = [worker for worker in self.joining if self._joined[worker] == earliest]
            first, *_ = self.context.ties.shuffled(sorted(tied, key=lambda worker: worker.index))
            first.begin_alone()
            self._admit(first, self.joining.pop(first))

    def _admit(self, worker: Member, joined: simpy.Event) -> None:
        self.settled[worker] = None
        worker.takes_part = True
        joined.succeed()

    @abstractmethod
    def _close_if_complete(self) -> None:
        """Close the current round if no other worker is awaited."""


class AllReduceMean(Membership):
    """Every member brings a row, such as a gradient, and gets the mean of the rows that were in time.

    A round closes when all workers but `backup` have arrived, or `timeout_s` after the first one. It ends after the
    time of the collective.

    - If several workers arrive at the tick at which the round closes, a random draw decides which of them are in time
      (`sim.core.tie_breaking`). A worker that arrives at exactly the tick of the timeout is in time.
    - Workers that are down when a round times out are not waited for any more.
    - A worker that recovers has to `join`. At the end of a round it gets the parameters of the others, which all wait
      for this message.
    - A collective that has begun is finished, even if a worker fails or a partition delays it: the timeout is only for
      the wait before it. Its members are the workers that are up when the round closes.
    """

    def __init__(
        self,
        context: Context,
        members: Sequence[Member],
        collective: Collective,
        backup: int = 0,
        reduction_s_per_byte: float = 0.0,
        timeout_s: float | None = None,
    ):
        super().__init__(context, members)
        self.collective = CollectiveRun(context, collective, reduction_s_per_byte)
        self.backup = backup
        self.timeout_s = timeout_s

    def enter(self, worker: Member) -> AllReduceRound:
        """Return the round for which `worker` begins its work now."""
        self.awaited[worker] = None
        self.round.entered[worker] = None
        return self.round

    def bring(self, round_: AllReduceRound, worker: Member, contribution: Contribution) -> simpy.Event:
        """Note what `worker` brings. A row that comes after the round has closed is not used."""
        row, weighted, size_bytes, meanwhile = contribution
        if round_.closed.triggered:
            self._too_late(round_, worker, row, meanwhile)
            if round_.weighted and round_.done.triggered:
                self._adopt_mean(worker, cast(int, round_.done.value))
            return round_.done
        if meanwhile:
            round_.meanwhile[worker] = None
        else:
            worker.activity.enter("waiting")
        round_.size_bytes = size_bytes
        worker.drafts.pop(row, None)
        round_.bring(worker, row, weighted)
        if self.timeout_s is not None and not round_.timer_started:
            round_.timer_started = True
            self.context.clock.at_deadline(self.timeout_s, lambda: self._on_timeout(round_))
        self._close_if_complete()
        return round_.done

    def wait_for(self, round_: AllReduceRound, worker: Member) -> simpy.Event:
        self._record_overlap(round_, worker)
        round_.meanwhile.pop(worker, None)
        if not round_.done.triggered:
            worker.activity.enter("sending" if round_.closed.triggered else "waiting")
        return round_.done

    def _record_overlap(self, round_: AllReduceRound, worker: Member) -> None:
        """Record that the collective was running while `worker` computed."""
        if worker in round_.meanwhile and round_.closed.triggered:
            size_bytes = self.context.message_bytes if round_.size_bytes is None else round_.size_bytes
            self.context.timeline.add(
                worker.index, "message", round_.closed_at, self.context.clock.now, size_bytes=size_bytes
            )

    def _too_late(self, round_: AllReduceRound, worker: Member, row: int, meanwhile: bool = False) -> None:
        round_.late[worker] = None
        worker.give_back(row)
        if not meanwhile:
            worker.activity.enter("sending")

    def _surplus(self, round_: AllReduceRound) -> int:
        """Return how many workers more than needed have arrived; negative if some are missing."""
        return len(round_.arrived) + len(self.joining) - (len(self.awaited) - self.backup)

    def _close_if_complete(self) -> None:
        round_ = self.round
        if round_.closed.triggered:
            return
        if round_.arrived and self._surplus(round_) >= 0:
            if not self.backup:
                self._close(round_)
            elif not round_.closing:  # others that arrive at this tick have the same right to be in time
                round_.closing = True
                self.context.clock.at_deadline(0, lambda: self._close_with_tie_break(round_))
        elif self.timeout_s is None and round_.arrived and self._only_permanent_failures_missing(round_):
            waiting, missing = (
                format_workers(worker.index for worker in workers) for workers in (round_.arrived, self.gone)
            )
            raise RunError(
                f"at {self.context.clock.now_s:g} s {waiting} wait{'s' * (len(round_.arrived) == 1)} for {missing}, "
                "down for good: give the algorithm a timeout_s after which a round goes on without"
            )

    def _close_with_tie_break(self, round_: AllReduceRound) -> None:
        """Close the round, for which enough workers have arrived at this tick. If there are too many, some of the last
        are dropped at random.
        """
        round_.closing = False
        if round_.closed.triggered or not round_.arrived or self._surplus(round_) < 0:
            return  # the round timed out, or a worker that had arrived has failed
        self._drop_random_arrivals(round_, self._surplus(round_))
        self._close(round_)

    def _drop_random_arrivals(self, round_: AllReduceRound, surplus: int) -> None:
        """Drop `surplus` random workers of those that arrived at this tick. At least one of all arrived workers is
        left.
        """
        tied = round_.arrived_now()
        if surplus <= 0 or not tied:
            return
        surplus = min(surplus, len(tied), len(round_.arrived) - 1)
        for worker in self.context.ties.shuffled(tied)[:surplus]:
            self._too_late(round_, worker, round_.arrived.pop(worker))

    def _only_permanent_failures_missing(self, round_: AllReduceRound) -> bool:
        return bool(self.gone) and len(round_.arrived) + len(self.joining) + len(self.gone) == len(self.awaited)

    def _on_timeout(self, round_: AllReduceRound) -> None:
        if round_.closed.triggered:
            return
        if not round_.arrived:  # all that had arrived have failed; the next arrival starts the timeout again
            round_.timer_started = False
            return
        self._drop_random_arrivals(round_, self._surplus(round_))
        for worker in [worker for worker in self.awaited if not worker.up]:
            del self.awaited[worker]
        self._close(round_)

    def _close(self, round_: AllReduceRound) -> None:
        arrived = sorted(round_.arrived, key=lambda worker: worker.index)
        round_.closed_at = self.context.clock.now
        for worker in arrived:
            if worker not in round_.meanwhile:
                worker.activity.enter("sending")
        mean = mean_row(self.context, round_.arrived, round_.weighted, self.decode)
        round_.closed.succeed()
        round_.joining, self.joining = self.joining, {}
        for worker in round_.joining:
            worker.take_over(arrived[0])
        members = sorted(worker.index for worker in (*round_.entered, *round_.joining))
        then_s = self.collective.transfer_state([worker.index for worker in round_.joining], arrived[0].index)
        self._run(members, then_s, mean)

    def _run(self, members: list[int], then_s: Callable[[], float], mean: int) -> None:
        """Run the collective of the round that has just closed."""
        self.collective.begin(members, lambda: self._finish(mean), self.round.size_bytes, then_s=then_s, mean=mean)

    def _finish(self, mean: int) -> None:
        round_, self.round = self.round, AllReduceRound(self.context.clock, self.round.number + 1)
        for worker in round_.meanwhile:
            self._record_overlap(round_, worker)
        round_.meanwhile = {}
        rows = self.context.program.rows
        rows.hold(mean, len(round_.entered) + len(round_.joining))
        for worker in round_.entered:
            worker.drafts[mean] = None
        if round_.weighted:
            self._distribute(round_, mean)
        for worker, joined in round_.joining.items():
            worker.drafts[mean] = None
            worker.step(mean, own=False)
            self._admit(worker, joined)
        rows.release(mean)
        round_.done.succeed(mean)
        round_.forget()
        self._elect_if_orphaned()

    def _distribute(self, round_: AllReduceRound, mean: int) -> None:
        """Give the mean of a weighted round to the waiting members, and the mean α to those that were in time."""
        for worker in round_.entered:
            if worker in round_.arrived or worker in round_.late:
                self._adopt_mean(worker, mean)
        share_weights(worker for worker in round_.arrived if worker in round_.entered)

    def _adopt_mean(self, worker: Member, mean: int) -> None:
        worker.combine(worker.row, (1.0, mean))
        worker.drop(mean)
