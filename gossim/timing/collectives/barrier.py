"""An all-reduce with a barrier: the collective starts once the members have arrived. It tolerates failures."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Sequence
from typing import cast

import simpy

from ...base.errors import RunError
from ...base.formatting import format_workers
from ...cluster.collectives.standard import Collective
from ..core.clock import Clock
from ..state.context import Context
from ..state.protocols import Member, Place
from .base import Averaging, Contribution, mean_row, share_weights
from .timing import CollectiveRun

PATIENCE = 2
"""A worker that is out of step waits for the others until a round has lasted this many times as long as the last."""


class AllReduceRound:
    """The state of one round of an all-reduce.

    Attributes:
        number: The index of the round, from 0.
        entered: The workers that take part.
        arrived: The workers that have arrived in time, each with its row.
        late: The workers that arrived too late for their rows to count.
        meanwhile: The workers in `arrived` that continue computing during the collective.
        joining: The recovering workers that wait for the round to finish.
        guests: The workers that returned during the round, and have not arrived. It does not wait for them.
        opened_at: The tick from which the round accepts rows.
        steps: The most steps that a worker has taken for it, if it may close without some workers.
        closed: The event that the round stops accepting rows.
        closed_at: The tick at which the round closed.
        done: The event that the round has finished.
        weighted: Whether the mean is weighted by α.
        size_bytes: The size of the vector on the network, or None for the default message size.
        reached: The place in the schedule of the furthest worker that arrived in time.
    """

    size_bytes: int | None = None
    reached: Place | None = None
    closed_at = 0
    steps = 0

    def __init__(self, clock: Clock, number: int = 0):
        self.clock = clock
        self.number = number
        self.opened_at = clock.now

        self.meanwhile: dict[Member, None] = {}
        self.entered: dict[Member, None] = {}
        self.arrived: dict[Member, int] = {}
        self.late: dict[Member, None] = {}
        self.joining: dict[Member, simpy.Event] = {}
        self.guests: dict[Member, None] = {}

        self.weighted = False
        self.closed = clock.event()
        self.done = clock.event()
        self.timer_started = self.closing = False
        self._latest_arrivals: list[Member] = []  # the members that arrived at the tick `_latest_tick`
        self._latest_tick = -1

    def bring(self, worker: Member, row: int, weighted: bool) -> None:
        """Record that `worker` has arrived with `row`."""
        self.arrived[worker] = row
        if self._latest_tick != self.clock.now:
            self._latest_tick = self.clock.now
            self._latest_arrivals = []
        self._latest_arrivals.append(worker)
        self.weighted = weighted

    def arrived_now(self) -> list[Member]:
        """Return the workers that arrived at the current tick, sorted by index."""
        last = self._latest_arrivals if self._latest_tick == self.clock.now else []
        return sorted((worker for worker in last if worker in self.arrived), key=lambda worker: worker.index)

    def forget(self) -> None:
        """Drop the references to the rows, because a pending timeout may keep the round alive for a long time."""
        self.arrived = {}
        self._latest_arrivals = []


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
        """Remove a crashed `worker`, and discard its contribution if the round is still open."""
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
        if row is not None and not round_.closed.triggered:  # otherwise `mean_row` has already returned it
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
        worker.takes_part = True
        worker.is_outdated = False
        joined.succeed()

    @abstractmethod
    def _close_if_complete(self) -> None:
        """Close the current round if no other worker is awaited."""


class AllReduceMean(Membership):
    """An all-reduce in which each member contributes a row, and receives the mean of the rows that were in time.

    A round closes when all but `backup` workers have arrived, or `timeout_s` after the first arrival. The collective
    then runs, and the round finishes with it.

    - If several workers arrive at the tick at which the round closes, a random draw decides which of them are in time
      (`gossim.timing.core.tie_breaking`). A worker that arrives exactly at the timeout is in time.
    - A worker that has missed a whole round, or has recovered, may arrive long before the others. If the all-reduce
      `is_lasting`, that arrival does not start the timeout, because the worker would then close every round alone.
      The timeout starts at the latest when the round has lasted `PATIENCE` times as long as the previous one.
    - Workers that are down when a round times out are not awaited in later rounds. With `heartbeat_timeout_s`, a
      worker is also no longer awaited once its failure is noticed. If it returns during a round, it is a guest of that
      round: its row counts if it is in time, and it receives the mean either way. The next round awaits it again.
    - A recovering worker must `join`. At the end of a round it receives the parameters of the others, and all members
      wait for this transfer.
    - A collective that has started always finishes, even if a worker fails or a partition delays it: the timeout
      applies only to the barrier. Its members are the workers that are up when the round closes.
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
        self._next_round: dict[Member, int] = {}  # the one after each worker's last contribution
        self._out_of_step: set[Member] = set()  # the workers whose arrival does not start the timeout
        self._previous_round_ticks = 0
        self._following: AllReduceRound | None = None  # the next round, if a worker has entered it ahead of time

        self._dropped: set[Member] = set()  # by the failure detector, until they enter a round again
        for worker in members:
            if context.detector.is_known_down(worker.index):
                self._drop(worker)

    def failure_noticed(self, worker: Member) -> None:
        self._drop(worker)
        self._close_if_complete()

    def _drop(self, worker: Member) -> None:
        self._dropped.add(worker)
        self.awaited.pop(worker, None)

    def expect(self, worker: Member) -> None:
        if worker not in self._dropped or worker in self.awaited:
            return
        round_ = self.round
        if round_.opened_at < self.context.clock.now and not round_.closed.triggered:
            round_.guests[worker] = None
        else:
            self.awaited[worker] = None

    def is_guest(self, worker: Member) -> bool:
        return worker in self.round.guests

    def enter(self, worker: Member) -> AllReduceRound:
        """Register `worker` for the current round, and return that round."""
        round_ = self.round
        if worker in self._dropped:
            self.expect(worker)
            self._dropped.remove(worker)
            if round_.closed.triggered:  # its work would be discarded, and would hold up the next round
                round_.guests.pop(worker, None)
                return self._enter_following(worker)

        if worker not in round_.guests:
            self.awaited[worker] = None
        round_.entered[worker] = None

        if self.timeout_s is None:
            return round_
        if round_.opened_at == self.context.clock.now:
            self._out_of_step.discard(worker)
        elif self._next_round.get(worker, 0) < round_.number:
            self._out_of_step.add(worker)
        return round_

    def enter_open_round(self, worker: Member) -> AllReduceRound:
        if not (self.is_lasting and self.timeout_s is not None and self.round.closed.triggered):
            return self.enter(worker)
        return self._enter_following(worker)

    def _enter_following(self, worker: Member) -> AllReduceRound:
        if self._following is None:
            self._following = AllReduceRound(self.context.clock, self.round.number + 1)
        self._following.entered[worker] = None
        self.awaited[worker] = None
        self._out_of_step.add(worker)
        return self._following

    def crashed(self, worker: Member) -> None:
        if self.timeout_s is not None:
            self._out_of_step.add(worker)
        if self._following is not None:
            self._withdraw(self._following, worker)
        super().crashed(worker)

    def bring(self, round_: AllReduceRound, worker: Member, contribution: Contribution) -> simpy.Event:
        """Record the contribution of `worker`. A row that arrives after the round has closed is discarded."""
        row, weighted, size_bytes, meanwhile = contribution
        if self.timeout_s is not None:
            self._next_round[worker] = round_.number + 1
            if round_.timer_started:
                self._out_of_step.discard(worker)

        if round_.closed.triggered:
            self._too_late(round_, worker, row, meanwhile)
            if round_.weighted and round_.done.triggered:
                self._adopt_mean(worker, cast(int, round_.done.value))
            return round_.done

        if meanwhile:
            round_.meanwhile[worker] = None
        else:
            worker.activity.enter("waiting")
        if worker in round_.guests:
            del round_.guests[worker]
            self.awaited[worker] = None

        round_.size_bytes = size_bytes
        worker.drafts.pop(row, None)
        round_.bring(worker, row, weighted)
        self._close_if_complete()
        return round_.done

    def _start_timeout(self, round_: AllReduceRound, timeout_s: float) -> None:
        """Start the timeout, or postpone it if only workers that are out of step have arrived."""
        clock = self.context.clock
        overdue = round_.opened_at + PATIENCE * self._previous_round_ticks
        if self.is_lasting and clock.now < overdue and self._out_of_step.issuperset(round_.arrived):
            in_step = (worker for worker in self.awaited if worker not in self._out_of_step)
            if any(self._next_round.get(worker, 0) == round_.number for worker in in_step):
                clock.at_last(overdue, self._close_if_complete)
                return

        round_.timer_started = True
        clock.at_deadline(timeout_s, lambda: self._on_timeout(round_))

    def wait_for(self, round_: AllReduceRound, worker: Member) -> simpy.Event:
        self._record_overlap(round_, worker)
        round_.meanwhile.pop(worker, None)
        if not round_.done.triggered:
            worker.activity.enter("sending" if round_.closed.triggered else "waiting")
        return round_.done

    def _record_overlap(self, round_: AllReduceRound, worker: Member) -> None:
        """Add to the timeline the interval in which the collective ran while `worker` was computing."""
        if worker in round_.meanwhile and round_.closed.triggered:
            size_bytes = self.context.message_bytes if round_.size_bytes is None else round_.size_bytes
            self.context.timeline.add(
                worker.index, "message", round_.closed_at, self.context.clock.now, size_bytes=size_bytes
            )

    def _too_late(self, round_: AllReduceRound, worker: Member, row: int, meanwhile: bool = False) -> None:
        round_.late[worker] = None
        if worker not in round_.guests:  # the round has not expected an update from a guest
            self.context.updates.discard(worker.index)
        worker._give_back(row)
        if not meanwhile:
            worker.activity.enter("sending")

    def _surplus_arrivals(self, round_: AllReduceRound) -> int:
        """Return the number of arrivals beyond those needed to close the round; negative if some are missing."""
        return len(round_.arrived) + len(self.joining) - (len(self.awaited) - self.backup)

    def _close_if_complete(self) -> None:
        round_ = self.round
        if round_.closed.triggered:
            return
        if self.timeout_s is not None and round_.arrived and not round_.timer_started:
            self._start_timeout(round_, self.timeout_s)

        if round_.arrived and self._surplus_arrivals(round_) >= 0:
            if not (self.backup or round_.guests):
                self._close(round_)
            elif not round_.closing:  # defer, so that all arrivals at this tick have the same chance to be in time
                round_.closing = True
                self.context.clock.at_deadline(0, lambda: self._close_with_tie_break(round_))
        elif self.gone and round_.arrived and self._waits_forever(round_):
            raise RunError(self._deadlock_message(round_))

    def _deadlock_message(self, round_: AllReduceRound) -> str:
        waiting = format_workers(worker.index for worker in round_.arrived)
        missing = format_workers(worker.index for worker in self.gone)
        verb = "waits" if len(round_.arrived) == 1 else "wait"
        return (
            f"at {self.context.clock.now_s:g} s {waiting} {verb} for {missing}, "
            "permanently down: set heartbeat_timeout_s or the algorithm's timeout_s, so that a round can continue "
            "without failed workers"
        )

    def _close_with_tie_break(self, round_: AllReduceRound) -> None:
        """Close a round that became complete at this tick, dropping any surplus arrivals at random."""
        round_.closing = False
        if round_.closed.triggered or not round_.arrived or self._surplus_arrivals(round_) < 0:
            return  # the round timed out, or a worker that had arrived has failed
        self._drop_random_arrivals(round_, self._surplus_arrivals(round_))
        self._close(round_)

    def _drop_random_arrivals(self, round_: AllReduceRound, surplus: int) -> None:
        """Mark `surplus` random workers that arrived at this tick as late, but keep at least one row."""
        tied = round_.arrived_now()
        if surplus <= 0 or not tied:
            return
        surplus = min(surplus, len(tied), len(round_.arrived) - 1)
        for worker in self.context.ties.shuffled(tied)[:surplus]:
            self._too_late(round_, worker, round_.arrived.pop(worker))

    def _waits_forever(self, round_: AllReduceRound) -> bool:
        """Return whether only permanently failed workers are missing, and nothing ends the wait for them."""
        if self.context.detector.patience(self.timeout_s).check_after_s is not None:
            return False
        return len(round_.arrived) + len(self.joining) + len(self.gone) == len(self.awaited)

    def _on_timeout(self, round_: AllReduceRound) -> None:
        if round_.closed.triggered:
            return
        if not round_.arrived:  # every worker that had arrived has failed; the next arrival restarts the timeout
            round_.timer_started = False
            return

        self._drop_random_arrivals(round_, self._surplus_arrivals(round_))
        for worker in [worker for worker in self.awaited if not worker.up]:
            del self.awaited[worker]
        self._close(round_)

    def _close(self, round_: AllReduceRound) -> None:
        """Average the rows that were in time, take in the recovering workers, and start the collective."""
        arrived = sorted(round_.arrived, key=lambda worker: worker.index)
        round_.closed_at = self.context.clock.now
        for worker in arrived:
            if worker not in round_.meanwhile:
                worker.activity.enter("sending")
        mean = mean_row(self.context, round_.arrived, round_.weighted, self.decode)
        round_.closed.succeed()

        self.awaited |= round_.guests
        self._leave_behind_missing(round_)
        round_.joining = self.joining
        self.joining = {}
        donor = arrived[0]
        for worker in round_.joining:
            worker.take_over(donor)

        members = sorted(worker.index for worker in (*round_.entered, *round_.joining))
        then_s = self.collective.transfer_state([worker.index for worker in round_.joining], donor.index)
        self._run(members, then_s, mean)

    def _leave_behind_missing(self, round_: AllReduceRound) -> None:
        """Record that the members without a row in a shared round no longer owe its steps."""
        reached = round_.reached
        if reached is None or not (reached.is_in_step and self.context.shares_rounds):
            return
        for worker in self.awaited:
            if worker not in round_.arrived:
                worker.leave_behind(reached)
        self.context.schedule.reach(reached.counted - 1)

    def _run(self, members: list[int], then_s: Callable[[], float], mean: int) -> None:
        """Run the collective of the round that has just closed."""
        sizes = self.stages or (self.round.size_bytes,)
        self.collective.begin_in_turn(members, lambda: self._finish(mean), sizes, then_s, mean)

    def _finish(self, mean: int) -> None:
        """Open the next round, and hand the mean to the members of the round whose collective has ended."""
        round_ = self.round
        self._previous_round_ticks = self.context.clock.now - round_.opened_at
        self.round = self._following or AllReduceRound(self.context.clock, round_.number + 1)
        self.round.opened_at = self.context.clock.now
        self._following = None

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
            worker._step_with_row(mean, own=False)
            self._admit(worker, joined)
        rows.release(mean)

        round_.done.succeed(mean)
        round_.forget()
        self._elect_if_orphaned()
        if self.round.arrived:
            self._close_if_complete()

    def _distribute(self, round_: AllReduceRound, mean: int) -> None:
        """Finish a weighted round: waiting members adopt the mean, and those that were in time average their α."""
        for worker in round_.entered:
            if worker in round_.arrived or worker in round_.late:
                self._adopt_mean(worker, mean)
        share_weights(worker for worker in round_.arrived if worker in round_.entered)

    def _adopt_mean(self, worker: Member, mean: int) -> None:
        worker._combine(worker.row, (1.0, mean))
        worker._drop(mean)
