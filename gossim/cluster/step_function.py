"""Piecewise-constant functions of time, and transfers at piecewise-constant rates."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from ..base.units import PER_SECOND, ticks


class StepFunction(NamedTuple):
    """A function whose value is `values[k]` from tick `since[k]` until the next step.

    The function repeats every `period` ticks. If `period` is None, `since[0]` is 0, and the last value applies forever.
    At tick 0 of a run, `offset` ticks of the function have already passed.
    """

    since: tuple[int, ...]
    values: tuple[float, ...]
    period: int | None = None
    offset: int = 0

    def _within(self, tick: int) -> int:
        return (tick + self.offset) % self.period if self.period else tick + self.offset

    def at(self, tick: int) -> float:
        """Return the value at a tick."""
        return self.values[bisect_right(self.since, self._within(tick)) - 1]

    def until(self, tick: int) -> int | None:
        """Return the tick of the first step after `tick`, or None if there are no more steps."""
        within = self._within(tick)
        index = bisect_right(self.since, within)
        if index < len(self.since):
            return tick - within + self.since[index]
        return tick - within + self.period if self.period else None

    def times(self, factor: float) -> StepFunction:
        """Return the function with all values multiplied by `factor`."""
        return self._replace(values=tuple(value * factor for value in self.values))


def constant(value: float) -> StepFunction:
    """Return a constant function."""
    return StepFunction((0,), (value,))


def next_step(functions: Sequence[StepFunction], tick: int) -> int | None:
    """Return the tick of the next step of any of these functions, or None."""
    return min((until for function in functions if (until := function.until(tick)) is not None), default=None)


def bytes_carried(rates: Sequence[StepFunction], end: int) -> float:
    """Return the bytes transferred from tick 0 to `end` at the pointwise minimum of `rates`, in bytes per second."""
    steps = [_steps(rate, end) for rate in rates]
    since = np.unique(np.concatenate([[0], *(starts for starts, _ in steps)]))
    since = since[(since >= 0) & (since < end)]
    minimum = np.min([values[np.searchsorted(starts, since, side="right") - 1] for starts, values in steps], axis=0)
    return float(minimum @ np.diff(since, append=end)) / PER_SECOND


def _steps(function: StepFunction, end: int) -> tuple[np.ndarray, np.ndarray]:
    """Return the start tick and the value of each step, up to at least `end`."""
    since = np.array(function.since, dtype=float) - function.offset
    values = np.array(function.values)
    if function.period is None:
        return since, values
    times = (end + function.offset) // function.period + 1
    return (since + function.period * np.arange(times)[:, None]).ravel(), np.tile(values, times)


class Piece(NamedTuple):
    """An interval of a transfer, from tick `begins` to tick `ends`, with a constant `rate` in bytes per tick."""

    begins: int
    ends: int
    rate: float


def transfer_pieces(rates: Sequence[StepFunction], begins: int, size_bytes: float) -> list[Piece]:
    """Split a transfer that starts at tick `begins` into intervals of constant rate.

    The transfer runs at the pointwise minimum of `rates`, which are in bytes per second.
    """
    pieces: list[Piece] = []
    now = begins
    left = size_bytes
    while True:
        rate = min(rate.at(now) for rate in rates) / PER_SECOND
        until = next_step(rates, now)
        ends = now + ticks(left / rate / PER_SECOND)
        if until is None or ends <= until:
            return [*pieces, Piece(now, ends, rate)]
        pieces.append(Piece(now, until, rate))
        left -= rate * (until - now)
        now = until
