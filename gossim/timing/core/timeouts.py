"""A worker that waits with a `timeout_s` periodically checks whether its peers are still up."""

from __future__ import annotations

from collections.abc import Iterable

import simpy

from ...base.units import ticks
from .clock import Clock


class TimeoutWatch:
    """The periodic checks of one waiting worker.

    The first check is `timeout_s` after the wait starts. Conceptually, checks repeat with this period, but their
    outcome changes only when an awaited worker goes down, starts another round or loses a message. Only the first check
    after such a change is therefore scheduled. With a timeout of 0, it is at the end of the instant of the change.
    """

    def __init__(self, clock: Clock, timeout_s: float):
        self.clock = clock
        self.begun = clock.now
        self.every = max(1, ticks(timeout_s))
        self.first = 1 if timeout_s else 0  # the multiple of the period at which the checks begin
        self.due = -1
        self._schedule_check(self.first)

    def next(self) -> simpy.Event:
        """Return the event of the next check."""
        self.event = self.clock.event()
        return self.event

    def changed(self) -> None:
        """Schedule a check at the next multiple of the period, which may be the current tick."""
        elapsed = self.clock.now - self.begun
        periods = -(-elapsed // self.every)  # rounded up
        self._schedule_check(max(self.first, periods))

    def _schedule_check(self, multiple: int) -> None:
        tick = self.begun + multiple * self.every
        if tick != self.due:
            self.due = tick
            self.clock.at_last(tick, self._check)

    def _check(self) -> None:
        self.due = -1  # a later change at this same tick triggers another check
        if not self.event.triggered:
            self.event.succeed()


class Watches:
    """The watches of all workers that wait with a timeout, indexed by the workers that they wait for."""

    def __init__(self, clock: Clock):
        self.clock = clock
        self.by_awaited: dict[int, dict[TimeoutWatch, None]] = {}

    def begin(self, awaited: Iterable[int], timeout_s: float) -> TimeoutWatch:
        """Start and return a watch for the `awaited` workers. The caller must remove it with `end`."""
        watch = TimeoutWatch(self.clock, timeout_s)
        for index in awaited:
            self.by_awaited.setdefault(index, {})[watch] = None
        return watch

    def end(self, watch: TimeoutWatch, awaited: Iterable[int]) -> None:
        """Remove a `watch` that was started for the `awaited` workers."""
        for index in awaited:
            del self.by_awaited[index][watch]

    def changed(self, index: int) -> None:
        """Notify the watches that node `index` has gone down or started another round."""
        for watch in self.by_awaited.get(index, ()):
            watch.changed()

    def all_changed(self) -> None:
        for index in self.by_awaited:
            self.changed(index)
