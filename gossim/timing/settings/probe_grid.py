"""The times at which a run is probed."""

from __future__ import annotations

import math
from typing import NamedTuple

GOLDEN = (math.sqrt(5) - 1) / 2
"""The fractional parts of its multiples are spread evenly, so they fall into step with no period."""

DENSE_START = 64
"""The `thin_after` of the default probes that resolve an early target. Later intervals are at most 3.1% of the time."""


class ProbeGrid(NamedTuple):
    """Probes at multiples of `every_s`, numbered from 0.

    After `thin_after` probes, only every second multiple remains until the time has doubled, then every fourth, and so
    on. The relative resolution then stays the same, and the number of probes grows with the logarithm of the time. The
    interval doubles only while it stays at most `max_every_s`.

    Examples:
        >>> [ProbeGrid(1, thin_after=4).time_s(number) for number in range(10)]
        [0, 1, 2, 3, 4, 6, 8, 12, 16, 24]
        >>> [ProbeGrid(1, thin_after=4, max_every_s=3).time_s(number) for number in range(10)]
        [0, 1, 2, 3, 4, 6, 8, 10, 12, 14]
    """

    every_s: float
    thin_after: int | None = None
    max_every_s: float | None = None

    @property
    def has_dense_start(self) -> bool:
        """Whether the first probes only resolve an early target, so that a curve of the run does not need them."""
        return bool(self.max_every_s) or self.thin_after == DENSE_START

    def time_s(self, number: int) -> float:
        """Return the time of a probe. It is a product and not a sum, so that it has no accumulated rounding error."""
        if self.thin_after is None or number <= self.thin_after:
            return number * self.every_s
        per_doubling = math.ceil(self.thin_after / 2)
        doublings = self._limited(math.ceil((number - self.thin_after) / per_doubling))
        multiple = (number - doublings * per_doubling) * 2**doublings
        return multiple * self.every_s

    def interval_s(self, time_s: float) -> float:
        """Return the interval between the probes that lead up to a time, which is the resolution of that time."""
        return self.every_s * 2 ** self._doublings(time_s)

    def intervals_until(self, time_s: float) -> float:
        """Return the number of intervals from the start to a time. This is the inverse of `time_s`."""
        per_doubling = math.ceil((self.thin_after or 0) / 2)
        return self._doublings(time_s) * per_doubling + time_s / self.interval_s(time_s)

    def span_s(self, start_s: float, probes: int) -> float:
        """Return the time from the first to the last of this many consecutive probes."""
        first = round(self.intervals_until(start_s))
        return self.time_s(first + probes - 1) - self.time_s(first)

    def _doublings(self, time_s: float) -> int:
        if self.thin_after is None or not 0 < time_s < math.inf:
            return 0
        # Rounding keeps a probe at the very end of a doubling from counting for the next one.
        exponent = round(math.log2(time_s / (self.every_s * self.thin_after)), 12)
        return self._limited(max(0, math.ceil(exponent)))

    def _limited(self, doublings: int) -> int:
        if self.max_every_s is None:
            return doublings
        allowed = math.floor(round(math.log2(self.max_every_s / self.every_s), 6))
        return max(0, min(doublings, allowed))
