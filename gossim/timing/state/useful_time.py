"""The time that a worker has spent on steps that are kept, from which the goodput follows."""

from __future__ import annotations

from collections import deque
from typing import NamedTuple

MAX_UNCOUNTED = 1024
"""The most finished gradients of one worker that can still count as steps. Older ones were discarded."""


class Work(NamedTuple):
    """Some counted `steps` of one worker, and the `ticks` of their gradients and losses."""

    steps: int = 0
    ticks: int = 0

    def plus(self, other: Work) -> Work:
        return Work(self.steps + other.steps, self.ticks + other.ticks)

    def minus(self, other: Work) -> Work:
        return Work(self.steps - other.steps, self.ticks - other.ticks)


NO_WORK = Work()


class UsefulTime:
    """The ticks that a worker has spent on the gradients and losses of steps that have counted, and are kept.

    A step may count long after its gradient, for example on a server, or never. It takes the latest finished gradient
    that no step has taken. Losses, and further gradients on the same batch, belong to the step of the gradient before
    them. Until the worker sends something, only its own parameters hold a step, which can then be erased.

    Attributes:
        erased_steps: The number of counted steps that were erased.
    """

    def __init__(self) -> None:
        self.erased_steps = 0
        self._ticks = 0
        self._unsent = NO_WORK
        self._uncounted: deque[int] = deque(maxlen=MAX_UNCOUNTED)
        self._has_latest_counted = False
        self._early_ticks = 0  # of losses before the first gradient
        self._running: tuple[int, int, bool] | None = None  # the arguments of `begin`, without `now`
        self._losses: deque[tuple[int, int]] = deque()  # the end and the duration of each unfinished loss

    def ticks(self, now: int) -> int:
        self._settle(now)
        return self._ticks

    def unsent(self, now: int) -> Work:
        self._settle(now)
        return self._unsent

    def begin(self, now: int, ends: int, duration: int, has_new_batch: bool) -> None:
        """Record that a gradient will end at the tick `ends`. It replaces an unfinished one."""
        self._settle(now)
        self._running = ends, duration, has_new_batch

    def begin_loss(self, now: int, ends: int, duration: int) -> None:
        """Record that a loss will end at the tick `ends`, after the earlier ones. It abandons a gradient."""
        self._settle(now)
        self._running = None
        self._losses.append((ends, duration))

    def stop(self, now: int) -> None:
        self._settle(now)
        self._running = None
        self._losses.clear()

    def count_step(self, now: int) -> None:
        self._settle(now)
        gradient_ticks = self._uncounted.pop() if self._uncounted else 0
        self.add(Work(1, self._early_ticks + gradient_ticks))
        self._early_ticks = 0

    def add(self, work: Work) -> None:
        """Add steps that have counted."""
        self._ticks += work.ticks
        self._unsent = self._unsent.plus(work)
        self._has_latest_counted = True

    def keep(self, work: Work) -> None:
        """Record that the worker has sent the result of this work."""
        self._unsent = Work(max(0, self._unsent.steps - work.steps), max(0, self._unsent.ticks - work.ticks))

    def take_back(self, work: Work) -> None:
        """Remove work that no other node has used."""
        self._ticks -= work.ticks
        self.erased_steps += work.steps

    def go_back(self, ticks: int) -> None:
        """Return to a checkpoint."""
        self._ticks = ticks
        self._unsent = NO_WORK
        self._early_ticks = 0
        self._uncounted.clear()

    def _settle(self, now: int) -> None:
        while self._losses and self._losses[0][0] <= now:
            _, duration = self._losses.popleft()
            self._add_to_latest(duration)

        if self._running is None:
            return
        ends, duration, has_new_batch = self._running
        if ends > now:
            return

        self._running = None
        if has_new_batch:
            self._uncounted.append(duration)
            self._has_latest_counted = False
        else:
            self._add_to_latest(duration)

    def _add_to_latest(self, duration: int) -> None:
        if self._has_latest_counted:
            self.add(Work(0, duration))
        elif self._uncounted:
            self._uncounted[-1] += duration
        else:
            self._early_ticks += duration
