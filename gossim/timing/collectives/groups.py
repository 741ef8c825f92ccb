"""Random all-reduce groups, as formed by the group generator of the Prague algorithm."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import simpy

from ...base.rng import Purpose, stream
from ...cluster.collectives.standard import Collective
from ..state.context import Context
from ..state.protocols import Member
from .base import Averaging


class Groups:
    """Divides the workers that have no group into random groups, whenever one of them requests a group.

    Requests at the same tick are served together at the end of that tick. A worker that is assigned to a group before
    it asks joins that group once it has finished its steps. Requests take no simulated time.

    Args:
        context: The context of the simulation.
        workers: All workers.
        new: Creates the all-reduce of a group from the indices of its members, the collective and `timeout_s`.
    """

    def __init__(self, context: Context, workers: Sequence[Member], new: Callable[..., Averaging]):
        self.context = context
        self.workers = workers
        self.new = new
        self.of: dict[int, Averaging] = {}  # the group of each worker, by index
        self._failed_in: dict[int, Averaging] = {}  # the group that may still wait for a worker that is down
        self._asking: dict[int, simpy.Event] = {}
        self._divisions = 0
        self.on_assigned: Callable[[Any, Averaging], None] | None = None  # for a worker that has not asked yet

    def ask(
        self, worker: Member, size: int, lead: int | None, collective: Collective, timeout_s: float | None
    ) -> simpy.Event:
        """Return an event whose value is the all-reduce of the worker's group. See `Worker.group`."""
        asked = self.context.clock.event()
        if worker.index in self.of:
            return asked.succeed(self.of[worker.index])
        if not self._asking:
            self.context.clock.at_deadline(0, lambda: self._form_groups(size, lead, collective, timeout_s))
        self._asking[worker.index] = asked
        return asked

    def leave(self, worker: Member) -> None:
        """Remove `worker` from its group."""
        self.of.pop(worker.index, None)

    def crashed(self, worker: Member) -> None:
        """Remove a crashed `worker` from its group, and cancel its pending request."""
        self._asking.pop(worker.index, None)
        group = self.of.pop(worker.index, None)
        if group is not None:
            self._failed_in[worker.index] = group
            group.crashed(worker)

    def stop_waiting_for(self, worker: Member) -> None:
        """Tell the group in which `worker` has failed that the failure is known."""
        group = self._failed_in.pop(worker.index, None)
        if group is not None:
            group.stop_waiting_for(worker)

    def _form_groups(self, size: int, lead: int | None, collective: Collective, timeout_s: float | None) -> None:
        asking = self._asking
        self._asking = {}
        if not asking:
            return  # the worker that asked has failed at this same tick

        min_round = 0
        if lead is not None:
            min_round = max(self.workers[index].round for index in asking) - lead
        idle = [worker.index for worker in self.workers if worker.takes_part and worker.index not in self.of]
        eligible = [index for index in idle if index in asking or self.workers[index].round >= min_round]
        drawn = stream(self.context.seed, Purpose.DIVISION, self._divisions).permutation(eligible).tolist()
        self._divisions += 1

        for start in range(0, len(drawn), size):
            members = sorted(drawn[start : start + size])
            group = self.new(members, collective, timeout_s=timeout_s)
            self.of.update(dict.fromkeys(members, group))
            for index in members:
                if self.on_assigned and index not in asking:
                    self.on_assigned(self.workers[index], group)

        for index, asked in asking.items():
            asked.succeed(self.of[index])
