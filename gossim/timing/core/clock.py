"""The simulation clock: a SimPy environment that counts time in integer picoseconds, called *ticks*.

Floating-point sums depend on their order: adding 0.1 s three times does not give 0.3 s. Rounding could separate two
workers that finish together, or a step and the end of the run. Integer ticks avoid this.

Events at the same tick are processed in this order: messages, `after_messages` callbacks, completions of work in the
order of the nodes, reads of values, deadlines, and `after_all` callbacks.
"""

from __future__ import annotations

import math
import operator
from collections.abc import Callable, Generator
from functools import partial
from heapq import heapify, heappush
from typing import Any

import simpy

from ...base.units import PER_SECOND, ticks

AFTER_MESSAGES = 1.5
"""The priority between that of messages (SimPy's normal priority) and `Completion.PRIORITY`."""


class Clock(simpy.Environment):
    """A SimPy environment whose time, `now`, is in ticks. Argument names say whether they are ticks or seconds."""

    def __init__(self) -> None:
        super().__init__()
        self.ended_tick = -1
        self.ended_node: float = -1
        """At `ended_tick`, the work of all nodes up to and including this index has completed."""
        self.completion_callbacks: list[Callable[[Any], None]] = [self.end]
        """The initial callback list of every `Completion`. It is created once and copied, for speed."""

    now: int = property(operator.attrgetter("_now"))  # type: ignore[assignment]  # 3x faster than a Python getter
    """The current time, in ticks."""

    @property
    def now_s(self) -> float:
        return self._now / PER_SECOND

    def over(self, tick: int, node: int) -> bool:
        """Return whether work of `node` that finishes at `tick` has already completed; see `Completion`."""
        return tick < self._now or (tick == self._now == self.ended_tick and node <= self.ended_node)

    def work_ended(self) -> bool:
        """Return whether any work has completed at the current tick. Before that, only messages are processed."""
        return self.ended_tick == self._now

    def ended(self, node: float) -> None:
        """Mark the work that finishes at the current tick as completed, for all nodes up to and including `node`."""
        self.ended_tick = self.now
        self.ended_node = node

    def end(self, completion: Completion) -> None:
        """Mark a node's work as completed. This is the first callback of its `Completion`."""
        self.ended_tick = self.now
        self.ended_node = completion.node
        completion.on_complete()

    def process_of(self, node: int, generator: Generator[simpy.Event, Any, Any]) -> simpy.Process:
        """Start a process that runs the code of a node."""
        process = self.process(generator)
        process.node = node  # type: ignore[attr-defined]
        return process

    def active_node(self) -> int:
        """Return the node whose process is running, or −1 outside such a process, as in a plain request handler."""
        return getattr(self.active_process, "node", -1)

    def wait(self, seconds: float) -> simpy.Timeout:
        """Return an event that occurs after `seconds`."""
        return simpy.Timeout(self, ticks(seconds))

    def until(self, tick: int) -> simpy.Timeout:
        """Return an event that occurs at `tick`, which must not be in the past."""
        return simpy.Timeout(self, tick - self.now)

    def after(self, seconds: float, callback: Callable[[], Any]) -> None:
        """Call `callback` after `seconds`."""
        self.at(self.now + ticks(seconds), callback)

    def at(self, tick: int, callback: Callable[..., Any], *arguments: Any) -> None:
        """Call `callback(*arguments)` at `tick`, which must not be in the past."""
        assert tick >= self._now
        event: Any = _Call(callback, *arguments)
        heappush(self._queue, (tick, simpy.events.NORMAL, next(self._eid), event))

    def deadline(self, seconds: float = 0.0) -> simpy.Event:
        """Return an event that occurs after `seconds`, following all messages and completions at that tick.

        Anything that arrives exactly at a deadline is therefore in time.
        """
        return _Last(self, ticks(seconds), _Last.DEADLINE)

    def at_deadline(self, seconds: float, callback: Callable[[], Any]) -> None:
        """Call `callback` after `seconds`, following all messages and completions at that tick."""
        self.at_last(self.now + ticks(seconds), callback)

    def at_last(self, tick: int, callback: Callable[[], Any]) -> None:
        """Call `callback` at `tick`, which must not be in the past, following all messages and completions."""
        _Last(self, tick - self.now, _Last.DEADLINE, callback)

    def before_deadlines(self, callback: Callable[[], Any]) -> None:
        """Call `callback` at the current tick, after all messages and completions, and before any deadline."""
        _Last(self, 0, _Last.BEFORE_DEADLINES, callback)

    def more_messages(self) -> bool:
        """Return whether more messages may arrive at the current tick, before work completes at it."""
        return bool(self._queue) and self._queue[0][:2] <= (self._now, simpy.events.NORMAL)

    def after_messages(self, callback: Callable[[], Any]) -> None:
        """Call `callback` at the current tick, after all messages and before any work completes."""
        event = simpy.Event(self)
        event._ok = True
        event._value = None
        event.callbacks = [lambda _: callback()]
        self.schedule(event, AFTER_MESSAGES)  # type: ignore[arg-type]

    def after_all(self, time_s: float, callback: Callable[[], Any]) -> None:
        """Call `callback` at `time_s`, or now if that is in the past, after all other events at that tick."""
        _Last(self, max(0, ticks(time_s) - self.now), _Last.AFTER_ALL, callback)

    def after_instant(self, tick: int, callback: Callable[[], Any]) -> None:
        """Call `callback` at `tick`, which must not be in the past, after all other events at that tick."""
        _Last(self, tick - self.now, _Last.AFTER_ALL, callback)

    def after_next_instant(self, callback: Callable[[], Any]) -> None:
        """Call `callback` at the tick of the next event, after all other events at that tick."""
        self.after_instant(int(self.peek()), callback)

    def passes_time_next(self) -> bool:
        """Return whether the next tick has only `after_all` callbacks, such as probes, and other events follow."""
        is_after_all = (priority == _Last.AFTER_ALL for _, priority, *_ in self._queue)
        return next(is_after_all, False) and not all(is_after_all)

    def has_only_observers(self) -> bool:
        """Return whether no event is pending, except `after_all` callbacks such as probes."""
        return all(priority == _Last.AFTER_ALL for _, priority, *_ in self._queue)

    def last_deadline(self) -> int:
        """Return the tick of the latest pending deadline, or 0 if no deadline is pending."""
        return int(max((tick for tick, priority, *_ in self._queue if priority == _Last.DEADLINE), default=0))

    def cancel_completions(self, nodes: set[int]) -> None:
        """Remove the pending completions of these nodes, so that their work never finishes."""
        priorities = {Completion.PRIORITY + node for node in nodes}
        self._queue[:] = [entry for entry in self._queue if entry[1] not in priorities]
        heapify(self._queue)


class _Call(partial[Any]):
    """A minimal event that calls a function. No process can wait for it, and it costs a third of a timeout."""

    _ok = True
    callbacks = (operator.call,)


class Completion(simpy.Event):
    """The event that a node finishes a piece of work.

    Completions at one tick are processed after its messages, in the order of the nodes. This order does not depend on
    when each was scheduled, so several steps can be planned at once without changing the result.
    """

    PRIORITY = 2  # SimPy's built-in priorities are 0 (urgent) and 1 (normal)
    _ok = True  # it cannot fail
    _value = None

    def __init__(self, clock: Clock, tick: int, node: int):
        # Like simpy.Timeout, but skips SimPy's constructor for speed: every worker creates one every few steps.
        self.env = clock
        self.node = node
        self.callbacks = clock.completion_callbacks.copy()
        clock.schedule(self, self.PRIORITY + node, tick - clock.now)  # type: ignore[arg-type]

    def on_complete(self) -> None:
        """Called when the work completes, before the waiting process resumes."""


class _Last(simpy.Event):
    """An event that follows all completions at its tick. Among these events, the lower priority comes first."""

    BEFORE_DEADLINES = 2**60
    DEADLINE = 2**61
    AFTER_ALL = 2**62

    def __init__(self, clock: Clock, delay: int, priority: int, callback: Callable[[], Any] | None = None):
        super().__init__(clock)
        self._ok = True
        self._value = None
        self.callbacks = [lambda _: clock.ended(math.inf)]
        if callback is not None:
            self.callbacks.append(lambda _: callback())
        clock.schedule(self, priority, delay)  # type: ignore[arg-type]
