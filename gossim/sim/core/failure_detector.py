"""Waiting for workers that may never answer: checking, now and then, whether they are still up."""

from __future__ import annotations

from collections.abc import Iterable

import simpy

from ...units import ticks
from .clock import Clock


class TimeoutWatch:
    """The checks of one waiting worker.

    The first is `timeout_s` after it began to wait. Later ones are at the first multiple of it after one of the awaited
    workers has gone down or begun another round, because nothing changes in between.
    """

    def __init__(self, clock: Clock, timeout_s: float):
        self.clock, self.begun, self.every = clock, clock.now, max(1, ticks(timeout_s))
        self.due = -1
        self._schedule_check(1)

    def next(self) -> simpy.Event:
        """Return the event of the next check."""
        self.event = self.clock.event()
        return self.event

    def changed(self) -> None:
        """Plan a check at the first multiple that is not in the past."""
        self._schedule_check(max(1, -(-(self.clock.now - self.begun) // self.every)))

    def _schedule_check(self, multiple: int) -> None:
        tick = self.begun + multiple * self.every
        if tick != self.due:
            self.due = tick
            self.clock.at_last(tick, self._check)

    def _check(self) -> None:
        self.due = -1  # if a worker changes at this tick after the check, there is another check
        if not self.event.triggered:
            self.event.succeed()


class Watches:
    """The watches of all workers that wait with a timeout, by the numbers of those that they wait for."""

    def __init__(self, clock: Clock):
        self.clock = clock
        self.by_awaited: dict[int, dict[TimeoutWatch, None]] = {}

    def begin(self, awaited: Iterable[int], timeout_s: float) -> TimeoutWatch:
        """Return a new watch for these workers. It must be ended with `end`."""
        watch = TimeoutWatch(self.clock, timeout_s)
        for index in awaited:
            self.by_awaited.setdefault(index, {})[watch] = None
        return watch

    def end(self, watch: TimeoutWatch, awaited: Iterable[int]) -> None:
        """Remove `watch`, which began with these workers."""
        for index in awaited:
            del self.by_awaited[index][watch]

    def changed(self, index: int) -> None:
        """Record that node `index` has gone down or begun another round."""
        for watch in self.by_awaited.get(index, ()):
            watch.changed()
