"""The way back from the numeric plane: values that an algorithm reads, logs or prints.

All three are computed at the end of a window. A read suspends its node until the end of the current instant, and ends
the window there. The node is suspended even if the value is known, so the order of events never depends on windows.
"""

from __future__ import annotations

import math
from array import array
from collections.abc import Callable, Sequence
from typing import Any

import simpy

from ...base.errors import AlgorithmError
from ...base.limits import LOG_NAMES, LOGGED_VALUES
from ...program.expressions import Request
from ..core.clock import Clock
from .values import Reading, Scalar, Vector

Evaluate = Callable[[Sequence[Request]], Sequence[Any]]
"""Returns a float or an array for each request. All operations that were emitted before have been executed."""

MIN_PENDING = 64
PENDING_PER_WORKER = 4
"""A window ends when its readings hold more rows than both of these, in total and per worker."""


class Readings:
    """The values that the nodes of one run wait for.

    Attributes:
        evaluate: Computes values. It is None if no numeric plane follows the run, as in a timing-only simulation.
        due: Whether the window must end now, and be followed by `resolve`.
        wakes: Whether nodes wait for that.
        capacity: The number of rows that readings may hold before they end a window.
    """

    def __init__(self, clock: Clock, workers: int):
        self.clock = clock
        self.evaluate: Evaluate | None = None
        self.due = False
        self.capacity = max(MIN_PENDING, PENDING_PER_WORKER * workers)
        self._pending: list[Reading] = []
        self._held_rows = 0
        self._waiting: list[simpy.Event] = []
        self.wakes = False

    def start(self, value: Vector | Scalar) -> Reading:
        """Return the reading of a value. A scalar that is logged and read is computed once."""
        if isinstance(value, Scalar) and value.reading is not None:
            return value.reading
        reading = Reading(value)
        if isinstance(value, Scalar):
            value.reading = reading

        self._pending.append(reading)
        self._held_rows += len(reading.operands) or 1
        if self._held_rows >= self.capacity:
            self.due = True
        return reading

    def deliver(self, value: Vector | Scalar, then: Callable[[Any], None]) -> None:
        """Call `then` with the numbers of a value as soon as they are known, or never if they cannot be computed."""
        if self.evaluate is None:
            return
        reading = self.start(value)
        if reading.value is None:
            reading.then.append(then)
        else:
            then(reading.value)

    def after_pending(self, then: Callable[[], None]) -> None:
        """Call `then` when all readings that were started are known."""
        if self._pending:
            self._pending[-1].then.append(lambda _: then())
        else:
            then()

    def end_of_instant(self) -> simpy.Event:
        """Return an event that occurs at the end of this instant, when all readings that were started are known."""
        if not self._waiting:
            self.clock.before_deadlines(self._instant_ends)
        event = self.clock.event()
        self._waiting.append(event)
        return event

    def _instant_ends(self) -> None:
        if self._pending:
            self.due = True
            self.wakes = True
        else:
            self._wake()

    def resolve(self) -> None:
        """Compute the pending readings, and resume the nodes that wait. Call this after a window has been executed."""
        pending = self._pending
        self._pending = []
        self._held_rows = 0
        self.due = False

        if pending:
            assert self.evaluate is not None
            values = self.evaluate([reading.request for reading in pending])
            for reading, value in zip(pending, values, strict=True):
                reading.value = value
                reading.operands = ()
                while reading.then:
                    reading.then.pop(0)(value)

        if self.wakes:
            self._wake()

    def _wake(self) -> None:
        waiting = self._waiting
        self._waiting = []
        self.wakes = False
        for event in waiting:
            event.succeed()


class Logs:
    """The values that the nodes have logged, by column. A scalar is NaN until it has been computed."""

    def __init__(self) -> None:
        self._names: dict[str, int] = {}
        self._time_s = array("d")
        self._worker = array("q")
        self._name = array("H")
        self._value = array("d")

    def add(self, time_s: float, worker: int, name: str, value: float = math.nan) -> int:
        """Add a row, and return its position. Raises AlgorithmError if a limit is exceeded."""
        if name not in self._names and len(self._names) >= LOG_NAMES.maximum:
            raise AlgorithmError(LOG_NAMES.exceeded())
        if len(self._value) >= LOGGED_VALUES.maximum:
            raise AlgorithmError(LOGGED_VALUES.exceeded())

        self._time_s.append(time_s)
        self._worker.append(worker)
        self._name.append(self._names.setdefault(name, len(self._names)))
        self._value.append(value)
        return len(self._value) - 1

    def set(self, position: int, value: float) -> None:
        self._value[position] = value

    def columns(self) -> dict[str, list[Any]]:
        """Return the columns `time_s`, `worker`, `name` and `value`."""
        names = list(self._names)
        return {
            "time_s": self._time_s.tolist(),
            "worker": self._worker.tolist(),
            "name": [names[number] for number in self._name],
            "value": self._value.tolist(),
        }
