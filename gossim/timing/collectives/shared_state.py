"""The state that an algorithm keeps equal on all members of a group. A member that has missed a mean receives it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from ..state.context import Context
from ..state.protocols import Member
from ..vectors.values import Vector
from .round import AllReduceRound
from .state_transfer import StateTransfer

LOST = -1


@dataclass
class _Copy:
    """The state of one member.

    Attributes:
        items: Its vectors and optimizers. The algorithm has the same list.
        ready_for: The round whose mean it can use next, or LOST if it was created after a crash.
        since: The tick at which it was created.
    """

    items: list[Any]
    ready_for: int
    since: int


class SharedState:
    """Brings the members of an all-reduce up to date before they use the mean of a round.

    The state does not change during a round, so its transfer overlaps with the round's local steps. It has the size of
    this many parameter `vectors`.
    """

    def __init__(self, context: Context, vectors: int):
        self._context = context
        self._vectors = vectors
        self._copies: dict[Member, _Copy] = {}
        self._donor: Member | None = None  # of the current round
        self._billed: list[Member] = []  # the receivers of its transfer

    def register(self, worker: Member, items: list[Any]) -> None:
        ready_for = LOST if worker.crashes else 0
        self._copies[worker] = _Copy(items, ready_for, self._context.clock.now)

    def forget(self, worker: Member) -> None:
        self._copies.pop(worker, None)

    def transfer(self, round_: AllReduceRound) -> StateTransfer | None:
        """Return the transfer that the collective of a closed round must wait for, if any member needs one."""
        self._billed = self._receivers(round_)
        if not self._billed:
            return None
        began = max(round_.opened_at, *(self._copies[worker].since for worker in self._billed))
        return self._transfer_to(self._billed, began)

    def restore(self, round_: AllReduceRound) -> None:
        """Copy the donor's state at the end of a round."""
        receivers = self._receivers(round_)
        for worker in receivers:
            assert self._donor is not None
            _copy_items(self._copies[self._donor].items, self._copies[worker].items)

        # A worker that has entered during the collective gets the state as it gets the mean: without a delay.
        if latecomers := [worker for worker in receivers if worker not in self._billed]:
            self._transfer_to(latecomers).finish()

        for worker in self._members(round_):
            self._copies[worker].ready_for = round_.number + 1
        self._donor = None
        self._billed = []

    def _members(self, round_: AllReduceRound) -> list[Member]:
        return sorted((worker for worker in round_.entered if worker in self._copies), key=lambda worker: worker.index)

    def _receivers(self, round_: AllReduceRound) -> list[Member]:
        """Return the members that need the state, and choose the donor among those that have the newest."""
        ready_for = {worker: self._copies[worker].ready_for for worker in self._members(round_)}
        behind = [worker for worker, number in ready_for.items() if number != round_.number]
        if not behind:
            return []

        newest = max(ready_for.values())
        candidates = [worker for worker, number in ready_for.items() if number == newest]
        if self._donor not in candidates:
            in_time = [worker for worker in candidates if worker in round_.arrived]
            self._donor, *_ = self._context.donors.shuffled(in_time or candidates)
        return [worker for worker in behind if worker is not self._donor]

    def _transfer_to(self, receivers: list[Member], began: int | None = None) -> StateTransfer:
        assert self._donor is not None
        indices = [worker.index for worker in receivers]
        return StateTransfer(self._context, self._donor.index, indices, self._vectors, began)


def _copy_items(source: list[Any], target: list[Any]) -> None:
    for number, item in enumerate(source):
        if isinstance(item, Vector):
            target[number] = item
        else:
            target[number]._take_over(item)
