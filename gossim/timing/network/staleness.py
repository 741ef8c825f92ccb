"""Message staleness: the number of gradient steps that all workers take between sending and merging a message.

Planned steps are counted after they have finished, so staleness is computed in batches, from the ticks at which steps
finished and messages were sent and merged.

Within a tick, messages are processed before work completes. A worker that waits for a message, merges it and steps
immediately takes that step before any completion at the tick, but after the merge, so the step must not add to the
staleness of the message. Such *early* steps are counted as they happen.
"""

from __future__ import annotations

from collections.abc import Iterable

import numpy as np

from ..core.clock import Clock
from .message import Message, StepPosition
from .traffic import Exchange


class StalenessTracker:
    """Buffers steps and merges, and computes the staleness of messages from them.

    `kept` is the number of buffered steps and merges. `early` is the total number of steps that were taken before any
    work had completed at their tick.
    """

    def __init__(self) -> None:
        self.kept = self.early = 0
        self._tick = -1
        # By worker, the merges at the current tick whose staleness includes the steps of this tick.
        self._merged_now: dict[int, list[Exchange]] = {}

        self._earlier_steps = 0  # the number of regular steps before the buffered ones
        self._single_ends: list[int] = []
        self._planned_ends = np.empty(1024, dtype=np.int64)  # the first `_planned_count` are valid
        self._planned_count = 0
        # For each merge: its counters, the steps before sending if known, and the positions of sending and merging.
        self._merged: list[tuple[Exchange, int | None, StepPosition, StepPosition]] = []

    def now(self, clock: Clock) -> StepPosition:
        """Return the position of the current event in the sequence of all steps."""
        now = clock.now
        tick = now if clock.ended_tick == now else now - 1
        return tick, self.early

    def stepped(self, clock: Clock, worker: int) -> None:
        """Record a step of `worker` that finishes now."""
        if not clock.work_ended():
            self.early += 1
            return
        if self._tick == clock.now:  # its merges at this instant came before the step
            for exchange in self._merged_now.pop(worker, ()):
                exchange.age_steps -= 1
        self.kept += 1
        self._single_ends.append(clock.now)

    def stepped_at(self, ends: np.ndarray, origin: int) -> None:
        """Record planned steps that finished at the ticks `origin + ends`."""
        if len(ends) == 1:  # much faster than an operation on arrays
            self._single_ends.append(origin + int(ends[0]))
            self.kept += 1
            return

        begin = self._planned_count
        end = self._planned_count + len(ends)
        if end > len(self._planned_ends):
            self._planned_ends = np.concatenate([self._planned_ends, np.empty(end, dtype=np.int64)])
        np.add(ends, origin, out=self._planned_ends[begin:end])
        self._planned_count = end
        self.kept += len(ends)

    def merged(self, message: Message, position: StepPosition) -> None:
        """Record that `message` was merged at this position among the steps."""
        assert message.exchange is not None
        self.kept += 1
        if self._tick != position[0]:
            self._tick = position[0]
            self._merged_now.clear()
        if message.after[0] < self._tick:
            self._merged_now.setdefault(message.receiver, []).append(message.exchange)
        self._merged.append((message.exchange, message.sent_steps, message.after, position))

    def unmerged(self, message: Message) -> None:
        """Remove the record of a merge at the current instant."""
        exchange = message.exchange
        assert exchange is not None
        for index in reversed(range(len(self._merged))):
            counters, _, sent, _ = self._merged[index]
            if counters is exchange and sent is message.after:
                del self._merged[index]
                self.kept -= 1
                break

        merges = self._merged_now.get(message.receiver, [])
        matches = [index for index, counters in enumerate(merges) if counters is exchange]
        if matches and message.after[0] < self._tick:
            del merges[matches[-1]]

    def update_staleness(self, in_flight: Iterable[Message]) -> None:
        """Add the staleness of the buffered merges to their counters, and clear the buffers.

        All steps so far must have been recorded, and no further step may finish at the current tick. Each message that
        is still `in_flight` stores the number of steps that were taken before it was sent.
        """
        uncounted = [message for message in in_flight if message.sent_steps is None]
        if self._merged or uncounted:
            self._count_steps(uncounted)

        self._earlier_steps += self._planned_count + len(self._single_ends)
        self.kept = self._planned_count = 0
        self._single_ends.clear()
        self._merged.clear()

    def _count_steps(self, uncounted: list[Message]) -> None:
        ends = np.sort(np.concatenate([self._planned_ends[: self._planned_count], _to_tick_array(self._single_ends)]))

        def steps_by(instants: list[StepPosition]) -> list[int]:
            ticks = _to_tick_array([tick for tick, _ in instants])
            regular_steps = self._earlier_steps + ends.searchsorted(ticks, side="right")
            return [count + early for count, (_, early) in zip(regular_steps.tolist(), instants, strict=True)]

        at_sending = steps_by([sent for _, _, sent, _ in self._merged])
        at_merging = steps_by([merged for _, _, _, merged in self._merged])
        for merge, sent_steps, merged_steps in zip(self._merged, at_sending, at_merging, strict=True):
            exchange, stored_steps, _, _ = merge
            if stored_steps is not None:  # it was sent before the buffers were last cleared
                sent_steps = stored_steps
            exchange.age_steps += merged_steps - sent_steps
            exchange.aged += 1

        for message, steps in zip(uncounted, steps_by([message.after for message in uncounted]), strict=True):
            message.sent_steps = steps


def _to_tick_array(ticks: list[int]) -> np.ndarray:
    """Return `ticks` as an int64 array, or as an array of Python integers if they are too large."""
    return np.array(ticks, dtype=np.int64 if max(ticks, default=0) < 2**62 else object)
