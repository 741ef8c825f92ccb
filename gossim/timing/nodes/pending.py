"""The results of calls with `wait=False`, which a later `yield from` waits for."""

from __future__ import annotations

from collections.abc import Generator
from typing import Any

import simpy

from ...base.errors import AlgorithmError
from ..vectors.leases import Lease
from ..vectors.values import Vector


class Computation:
    """The compute time of a pending gradient, which `ends` at a tick unless the worker starts other work before."""

    __slots__ = ("ended", "ends", "is_abandoned")

    def __init__(self, ends: int, ended: simpy.Event):
        self.ends = ends
        self.ended = ended
        self.is_abandoned = False


class PendingGradient:
    """A gradient that is being computed. `yield from` waits for it, and returns it.

    To wait for it or for another event, write `yield computing | w.news()`, and then test `is_done`. A worker computes
    one thing at a time, so it abandons this gradient if it starts another one before.
    """

    __slots__ = ("_computation", "_counts", "_gradient", "_worker", "event")

    def __init__(self, worker: Any, gradient: Lease, event: simpy.Event, computation: Computation, counts: bool):
        self._worker = worker
        self._gradient = gradient
        self._computation = computation
        self._counts = counts
        self.event = event

    @property
    def is_done(self) -> bool:
        """Whether the gradient is finished."""
        return self.event.processed

    @property
    def is_due(self) -> bool:
        """Whether the gradient is finished, or finishes at this instant. A timer of that instant occurs before it."""
        return bool(self._computation.ends <= self._worker.context.clock.now)

    def __or__(self, other: simpy.Event) -> simpy.Event:
        return self.event | other

    def __iter__(self) -> Generator[simpy.Event, Any, Vector]:
        yield self.event
        if self._computation.is_abandoned:
            raise AlgorithmError(
                "this gradient was abandoned, because the worker started other work before it was finished: "
                "a worker computes one gradient at a time"
            )
        if self._counts:
            self._counts = False
            self._worker.count_step()
        return Vector.stored_in(self._gradient)


class PendingAverage:
    """An average whose values have been sent. `yield from` waits for it once, and returns it.

    After its last gradient of a phase, a worker does not send until it asks for the result. If it begins a gradient
    first, it leaves the phase, and the messages would belong to a round that never ends.
    """

    __slots__ = ("_averaging", "_is_sent")

    def __init__(self, averaging: Generator[Any, Any, Any], sends_now: bool):
        if sends_now:
            next(averaging)  # it pauses once the values have been sent
        self._is_sent = sends_now
        self._averaging: Generator[Any, Any, Any] | None = averaging

    def __iter__(self) -> Generator[simpy.Event, Any, Any]:
        averaging = self._averaging
        if averaging is None:
            raise AlgorithmError("the result of this average has already been taken: store it in a variable")
        self._averaging = None
        if not self._is_sent:
            next(averaging)
        return averaging
