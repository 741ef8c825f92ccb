"""How many steps all workers together took while a message was in flight.

This is computed afterwards, from the times at which steps ended and messages were sent and merged, because planned
steps are counted late. At one instant, messages come before work that ends. A worker that waits for a message, merges
it and steps at once has therefore not taken that step while the message was in flight. Such `early` steps are counted
when they happen.
"""

from __future__ import annotations

from collections.abc import Iterable

import numpy as np

from ..core.clock import Clock
from .message import Message, StepPosition
from .traffic import Exchange


class StalenessTracker:
    """The steps and merges from which the ages of messages are computed.

    `kept` is the number of those that are not processed yet. `early` is the number of steps that were taken before any
    work had ended at their instant.
    """

    def __init__(self) -> None:
        self.kept = self.early = 0
        self._tick = -1
        self._merged_now: dict[int, list[Exchange]] = {}  # merges at the current tick, by worker
        self._before = 0  # steps that ended before the stored ones
        self._single: list[int] = []
        self._planned = np.empty(1024, dtype=np.int64)  # ends of planned steps; the first `_count` are set:
        self._count = 0
        self._merged: list[
            tuple[Exchange, int | None, StepPosition, StepPosition]
        ] = []  # steps before it was sent, when sent, when merged

    def now(self, clock: Clock) -> StepPosition:
        """Return the number of steps before the current event."""
        now = clock.now
        return now if clock.ended_tick == now else now - 1, self.early

    def stepped(self, clock: Clock, worker: int) -> None:
        """Count a step of this worker, which ends now."""
        if not clock.work_ended():
            self.early += 1
            return
        if self._tick == clock.now:  # its merges at this instant came before the step
            for exchange in self._merged_now.pop(worker, ()):
                exchange.age_steps -= 1
        self.kept += 1
        self._single.append(clock.now)

    def stepped_at(self, ends: np.ndarray, origin: int) -> None:
        """Record that steps have ended at these ticks after the `origin`."""
        begin, end = self._count, self._count + len(ends)
        if end > len(self._planned):
            self._planned = np.concatenate([self._planned, np.empty(end, dtype=np.int64)])
        np.add(ends, origin, out=self._planned[begin:end])
        self._count = end
        self.kept += len(ends)

    def merged(self, message: Message, by_then: StepPosition) -> None:
        """Record that `message` was merged after these steps."""
        assert message.exchange is not None
        self.kept += 1
        if self._tick != by_then[0]:
            self._tick = by_then[0]
            self._merged_now.clear()
        self._merged_now.setdefault(message.receiver, []).append(message.exchange)
        self._merged.append((message.exchange, message.sent_steps, message.after, by_then))

    def reckon(self, in_flight: Iterable[Message]) -> None:
        """Add up the ages of merged messages. All steps up to now must be counted, and this instant must be over.

        Messages that are still `in_flight` keep the number of steps that were taken before they were sent.
        """
        ends = np.sort(np.concatenate([self._planned[: self._count], _ticks(self._single)]))

        def steps_by(instants: list[StepPosition]) -> list[int]:
            late = self._before + ends.searchsorted(_ticks([tick for tick, _ in instants]), side="right")
            return [count + early for count, (_, early) in zip(late.tolist(), instants, strict=True)]

        since = steps_by([sent for _, _, sent, _ in self._merged])
        until = steps_by([merged for _, _, _, merged in self._merged])
        for (exchange, before, _, _), after, by_then in zip(self._merged, since, until, strict=True):
            exchange.age_steps += by_then - (after if before is None else before)
            exchange.aged += 1
        uncounted = [message for message in in_flight if message.sent_steps is None]
        for message, steps in zip(uncounted, steps_by([message.after for message in uncounted]), strict=True):
            message.sent_steps = steps
        self._before += len(ends)
        self.kept = self._count = 0
        self._single.clear()
        self._merged.clear()


def _ticks(ticks: list[int]) -> np.ndarray:
    """Return ticks as an array. If they are too large for other types, it has Python integers."""
    return np.array(ticks, dtype=np.int64 if max(ticks, default=0) < 2**62 else object)
