"""The clock: that of SimPy, counting whole picoseconds.

Sums of seconds in floating point depend on their order: three times 0.1 s is not 0.3 s. Rounding could separate two
workers that finish together, or a step and the end of the run. Whole numbers avoid this.
"""

from __future__ import annotations

import math
import operator
from collections.abc import Callable
from functools import partial
from heapq import heappush
from typing import Any

import simpy

from ...units import PER_SECOND, ticks

AFTER_MESSAGES = 1.5
"""A priority between SimPy's normal one, that of messages, and `Completion.PRIORITY`."""


class Clock(simpy.Environment):
    """SimPy's environment, with time in ticks. All methods take seconds or ticks, as their arguments say; `now` is in
    ticks.
    """

    def __init__(self) -> None:
        super().__init__()
        self.ended_tick = -1
        self.ended_node: float = -1
        """At `ended_tick`, the work of all nodes up to this one has ended."""
        self.completion_callbacks: list[Callable[[Any], None]] = [self.end]
        """The first callbacks of every `Completion`, created once."""

    now: int = property(operator.attrgetter("_now"))  # type: ignore[assignment]  # a method takes three times as long
    """The current time, in ticks."""

    @property
    def now_s(self) -> float:
        return self._now / PER_SECOND

    def over(self, tick: int, node: int) -> bool:
        """Return whether work of `node` that ends at this tick is over; see `Completion`."""
        return tick < self._now or (tick == self._now == self.ended_tick and node <= self.ended_node)

    def work_ended(self) -> bool:
        """Return whether work of any node has ended at this tick. Until then, only messages have been processed."""
        return self.ended_tick == self._now

    def ended(self, node: float) -> None:
        """End the work that ends now, of all nodes up to this one."""
        self.ended_tick, self.ended_node = self.now, node

    def end(self, completion: Completion) -> None:
        """End a node's work. This is the first callback at its end."""
        self.ended_tick, self.ended_node = self.now, completion.node
        completion.come()

    def wait(self, seconds: float) -> simpy.Timeout:
        """Return an event that occurs after `seconds`."""
        return simpy.Timeout(self, ticks(seconds))

    def until(self, tick: int) -> simpy.Timeout:
        """Return an event at a tick, which must not be in the past."""
        return simpy.Timeout(self, tick - self.now)

    def after(self, seconds: float, callback: Callable[[], Any]) -> None:
        """Call `act` after `seconds`."""
        self.at(self.now + ticks(seconds), callback)

    def at(self, tick: int, callback: Callable[..., Any], *arguments: Any) -> None:
        """Call `act` at a tick, which must not be in the past."""
        assert tick >= self._now
        event: Any = _Call(callback, *arguments)
        heappush(self._queue, (tick, simpy.events.NORMAL, next(self._eid), event))

    def deadline(self, seconds: float = 0.0) -> simpy.Event:
        """Return an event that occurs after `seconds`, after all messages and all ends of work at the same instant.

        So whatever arrives at exactly the tick of a deadline is in time.
        """
        return _Last(self, ticks(seconds), _Last.DEADLINE)

    def at_deadline(self, seconds: float, callback: Callable[[], Any]) -> None:
        """Call `act` at such a deadline."""
        self.at_last(self.now + ticks(seconds), callback)

    def at_last(self, tick: int, callback: Callable[[], Any]) -> None:
        """Call `act` at a tick, which must not be in the past, in the order of a deadline."""
        _Last(self, tick - self.now, _Last.DEADLINE, callback)

    def more_messages(self) -> bool:
        """Return whether more messages may arrive at this tick, before the work that ends at it."""
        return bool(self._queue) and self._queue[0][:2] <= (self._now, simpy.events.NORMAL)

    def after_messages(self, callback: Callable[[], Any]) -> None:
        """Call `act` at this tick, after all messages and before the work that ends at it."""
        event = simpy.Event(self)
        event._ok, event._value = True, None
        event.callbacks = [lambda _: callback()]
        self.schedule(event, AFTER_MESSAGES)  # type: ignore[arg-type]

    def after_all(self, time_s: float, callback: Callable[[], Any]) -> None:
        """Call `act` at `time_s`, after everything else at that instant, or now if `time_s` is in the past."""
        _Last(self, max(0, ticks(time_s) - self.now), _Last.AFTER_ALL, callback)


class _Call(partial[Any]):
    """An event that no process can wait for. It has only what SimPy's loop needs, and costs a third of a timeout."""

    _ok, callbacks = True, (operator.call,)


class Completion(simpy.Event):
    """The end of a node's work at a tick: after the messages of that instant, and in the order of the nodes.

    So the order of events at one instant does not depend on when each was planned, and many steps can be planned at
    once.
    """

    PRIORITY = 2  # SimPy's own events have 0 (urgent) and 1 (normal)
    _ok, _value = True, None  # it cannot fail

    def __init__(self, clock: Clock, tick: int, node: int):
        # Like simpy.Timeout, but without SimPy's constructor, because there is one for every few steps of every worker.
        self.env, self.node = clock, node
        self.callbacks = clock.completion_callbacks.copy()
        clock.schedule(self, self.PRIORITY + node, tick - clock.now)  # type: ignore[arg-type]

    def come(self) -> None:
        """Called when the work completes, before the waiting process resumes."""


class _Last(simpy.Event):
    """After all work that ends at its tick: first the deadlines, then whatever comes after everything else."""

    DEADLINE, AFTER_ALL = 2**61, 2**62

    def __init__(self, clock: Clock, delay: int, priority: int, callback: Callable[[], Any] | None = None):
        super().__init__(clock)
        self._ok, self._value = True, None
        self.callbacks = [lambda _: clock.ended(math.inf)]
        if callback is not None:
            self.callbacks.append(lambda _: callback())
        clock.schedule(self, priority, delay)  # type: ignore[arg-type]
