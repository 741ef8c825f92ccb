"""Measured latency and bandwidth between data centres on four continents, called places.

Source: Erben, Mayer, Jacobsen, arXiv:2306.03163: single TCP connections and pings between the zones of Google Cloud in
Iowa, Belgium, Taiwan and Sydney, in 2023.
"""

from __future__ import annotations

from bisect import bisect_right
from itertools import accumulate

from ...base.validation.fields import Frozen, Index, PositiveQuantity

GBIT_PER_S = (
    (6.8, 0.21, 0.13, 0.12),
    (0.21, 6.8, 0.08, 0.07),
    (0.13, 0.08, 6.8, 0.16),
    (0.12, 0.07, 0.16, 6.8),
)
ROUND_TRIP_MS = (
    (0.66, 103.1, 157.1, 176.1),
    (103.1, 0.66, 253.1, 272.0),
    (157.1, 253.1, 0.66, 131.4),
    (176.1, 272.0, 131.4, 0.66),
)


class Places(Frozen):
    """The number of workers on each continent: `us`, `europe`, `asia` and `australia`.

    The workers in `us` get the lowest indices, followed by those in `europe`, `asia` and `australia`. A server is in
    the same place as worker 0.

    Attributes:
        us: The number of workers in the United States (Iowa).
        europe: The number of workers in Europe (Belgium).
        asia: The number of workers in Asia (Taiwan).
        australia: The number of workers in Australia (Sydney).
    """

    us: Index = 0
    europe: Index = 0
    asia: Index = 0
    australia: Index = 0

    @property
    def workers(self) -> int:
        return self.us + self.europe + self.asia + self.australia

    def of(self, node: int) -> int:
        """Return the index of a node's place."""
        return bisect_right([*accumulate((self.us, self.europe, self.asia))], node % self.workers)


class ByPlace(Frozen):
    """Links whose properties depend on the `places` of the sender and the receiver. `factor` multiplies them."""

    places: Places
    factor: PositiveQuantity = 1.0

    def describe_out_of_range(self, workers: int) -> str | None:
        return f"places has {self.places.workers} workers" if self.places.workers > workers else None

    def unfit(self, workers: int) -> str | None:
        count = self.places.workers
        # One of the nodes may be a server, which `places` does not count.
        return f"places has {count} of {workers} workers" if count < max(1, workers - 1) else None


class PlaceLatency(ByPlace):
    """Latency between places: half of the measured round-trip time."""

    def between(self, sender: int, receiver: int, seed: int) -> float:
        return ROUND_TRIP_MS[self.places.of(sender)][self.places.of(receiver)] / 2000 * self.factor
