"""The limits on the rate of a transfer: those of the sender, the receiver, the pair, their regions and the window."""

from __future__ import annotations

import math
from collections.abc import Callable, Hashable
from functools import cache
from typing import Annotated, Any, Literal, NamedTuple

from pydantic import Discriminator, Tag

from ...base.units import PER_SECOND
from ...base.validation.fields import PositiveQuantity
from ..device_trace import Device
from ..step_function import StepFunction, bytes_carried, constant, transfer_pieces
from .bandwidth import Rates, UpDown, measured_rates, payload_rates, rate_of, rates_of
from .latency import latency_groups, latency_s
from .over_time import RateOverTime
from .pair_rates import FASTEST, BandwidthMatrix, PlaceBandwidth, RegionBandwidth

End = tuple[str, Any]
"""A link end, that is, a capacity that concurrent transfers share: `("up", worker)`, `("down", worker)`,
`("pair", (sender, receiver))`, `("out", region)` or `("in", region)`.
"""

PAIRED = (BandwidthMatrix, PlaceBandwidth, RegionBandwidth)
"""The bandwidth settings that define a rate for each ordered pair of workers."""


def _union_tag(value: Any) -> str:
    # These names appear in pydantic's error paths, so they must not be possible keys of the data.
    if isinstance(value, dict):
        kinds = {"matrix": "a matrix", "regions": "some regions", "replay": "measurements", "places": "some places"}
        return next((kind for key, kind in kinds.items() if key in value), "a mapping")
    if isinstance(value, BandwidthMatrix):
        return "a matrix"
    if isinstance(value, RegionBandwidth):
        return "some regions"
    if isinstance(value, PlaceBandwidth):
        return "some places"
    if isinstance(value, RateOverTime):
        return "measurements"
    if isinstance(value, UpDown):
        return "a mapping"
    return "a word" if value == "trace" else "a number"


Bandwidth = Annotated[
    Annotated[PositiveQuantity | None, Tag("a number")]
    | Annotated[UpDown, Tag("a mapping")]
    | Annotated[BandwidthMatrix, Tag("a matrix")]
    | Annotated[RegionBandwidth, Tag("some regions")]
    | Annotated[PlaceBandwidth, Tag("some places")]
    | Annotated[Literal["trace"], Tag("a word")]
    | Annotated[RateOverTime, Tag("measurements")],
    Discriminator(_union_tag),
]


class Window(NamedTuple):
    """A TCP window: a connection has at most `size_bytes` in flight, so it carries that much per round trip.

    `latency` is the value of `network.latency_s`, and `seed` the seed for sampling it.
    """

    size_bytes: float
    latency: Any
    seed: int = 0

    def rate(self, sender: int, receiver: int) -> float:
        """Return the largest rate of one connection, in bytes per second."""
        there_s = latency_s(self.latency, sender, receiver, self.seed)
        back_s = latency_s(self.latency, receiver, sender, self.seed)
        round_trip_s = there_s + back_s
        return self.size_bytes / round_trip_s if round_trip_s else math.inf


class LinkRates:
    """The payload rate of each link, in bytes per second.

    Args:
        bandwidth: The value of `network.bandwidth_bytes_per_s`.
        seed: The seed for sampling rates from a distribution.
        devices: The rows of the device trace, if `bandwidth` is `trace`.
        efficiency: The fraction of the bandwidth that is available for payload.
        now: A function that returns the current tick, for time-varying rates.
        window: The TCP window of every connection, if there is one.
    """

    def __init__(
        self,
        bandwidth: Any,
        seed: int = 0,
        devices: tuple[Device, ...] = (),
        efficiency: float = 1.0,
        now: Callable[[], int] = lambda: 0,
        window: Window | None = None,
    ):
        self._has_pair_bandwidths = isinstance(bandwidth, PAIRED)
        self.paired = self._has_pair_bandwidths or window is not None
        """Whether each ordered pair of workers has a limit of its own."""
        self.window_rate: Callable[[int, int], float] = cache(window.rate) if window else lambda *_: math.inf
        """Maps a sender and a receiver to the rate that the window allows their connection."""
        self._latency_group = latency_groups(window.latency if window else 0)

        self._now = now
        self._pairs = bandwidth
        self._efficiency = efficiency
        self._region = bandwidth.region_of() if isinstance(bandwidth, RegionBandwidth) else {}

        self.measured = measured_rates(bandwidth, seed, efficiency)
        """Maps a worker to its time-varying rates; None if all rates are constant."""
        self.worker: Callable[[int], Rates]
        """Maps a worker to its current total upload and download rates."""
        if self.measured is not None:
            changing = self.measured
            self.worker = lambda worker: Rates(*(rate.at(now()) for rate in changing(worker)))
        else:
            rates = _worker_rates(bandwidth, seed) if self._has_pair_bandwidths else rates_of(bandwidth, seed, devices)
            self.worker = payload_rates(rates, efficiency)

        self.has_uplinks = self._has_pair_bandwidths and getattr(bandwidth, "uplink", None) is not None
        """Whether the nodes of a region share a link to the other regions."""
        is_uniform = isinstance(bandwidth, int | float | None) and window is None
        self.same_rate = self.worker(0).up if is_uniform else None
        """The rate of every transfer, if all links have the same one."""

    def pair(self, sender: int, receiver: int) -> float:
        """Return the rate of an ordered pair, or infinity if there are no per-pair limits."""
        return min(self._pair_bandwidth(sender, receiver), self.window_rate(sender, receiver))

    def _pair_bandwidth(self, sender: int, receiver: int) -> float:
        pairs = self._pairs
        if not self._has_pair_bandwidths:
            return math.inf
        if isinstance(pairs, RegionBandwidth):
            together = self._region[sender] == self._region[receiver]
            return (pairs.within if together else pairs.between) * self._efficiency
        return float(pairs.between(sender, receiver)) * self._efficiency

    def group(self, node: int) -> Hashable:
        """Return the group of a node. `pair` and `uplinks` of two different nodes depend only on their groups."""
        return self._bandwidth_group(node), self._latency_group(node)

    def _bandwidth_group(self, node: int) -> int:
        if isinstance(self._pairs, RegionBandwidth):
            return self._region[node]
        if isinstance(self._pairs, PlaceBandwidth):
            return self._pairs.places.of(node)
        return node if self._has_pair_bandwidths else 0

    def uplinks(self, sender: int, receiver: int) -> tuple[End, ...]:
        """Return the region uplinks that a transfer between these workers shares with the rest of their regions."""
        if not self.has_uplinks or self._region[sender] == self._region[receiver]:
            return ()
        return ("out", self._region[sender]), ("in", self._region[receiver])

    def capacity(self, end: End) -> float:
        """Return the total rate of a link end."""
        direction, which = end
        if direction == "up":
            return self.worker(which).up
        if direction == "down":
            return self.worker(which).down
        if direction == "pair":
            return self.pair(*which)
        uplink = self._pairs.uplink_of(which)
        return math.inf if uplink is None else uplink * self._efficiency

    def over_time(self, direction: str, worker: int) -> StepFunction:
        """Return a worker's upload (`up`) or download (`down`) rate as a function of time."""
        if self.measured is not None:
            return self.measured(worker)[direction == "down"]
        return constant(getattr(self.worker(worker), direction))

    def route_over_time(self, sender: int, receiver: int, received: bool = True) -> list[StepFunction]:
        """Return the limits on a transfer as functions of time, if rates are `measured`. See `one` for `received`."""
        limits = [self.over_time("up", sender)]
        if received:
            limits.append(self.over_time("down", receiver))
        if self.paired:
            limits.append(constant(self.pair(sender, receiver)))
        return limits

    def mean(self, sender: int, receiver: int, until: int) -> float:
        """Return the mean rate available to a single transfer between two workers, from tick 0 to `until`."""
        if self.measured is None or not until:
            return self.one(sender, receiver)
        return bytes_carried(self.route_over_time(sender, receiver), until) / until * PER_SECOND

    def mean_worker(self, worker: int, until: int) -> Rates:
        """Return the mean rates of a worker from tick 0 to `until`."""
        if self.measured is None or not until:
            return self.worker(worker)
        return Rates(*(bytes_carried([rate], until) / until * PER_SECOND for rate in self.measured(worker)))

    def one(self, sender: int, receiver: int, received: bool = True) -> float:
        """Return the current rate of a transfer between two workers if there is no other traffic.

        If `received` is false, the message is lost in transit, so the download limits of the receiver and of its region
        do not apply.
        """
        if self.same_rate is not None:
            return self.same_rate
        return min(self.bandwidth(sender, receiver, received), self.window_rate(sender, receiver))

    def bandwidth(self, sender: int, receiver: int, received: bool = True) -> float:
        """Return the rate that `one` would return without the window."""
        widest = min(self.worker(sender).up, self.worker(receiver).down if received else math.inf)
        if not self._has_pair_bandwidths:
            return widest
        uplinks = self.uplinks(sender, receiver)[: None if received else 1]
        return min(widest, self._pair_bandwidth(sender, receiver), *map(self.capacity, uplinks))

    def takes_s(self, sender: int, receiver: int, size_bytes: float, begins: int | None = None) -> float:
        """Return the seconds from first to last byte of a transfer on idle links. It `begins` at a tick, or now."""
        if self.measured is None or not size_bytes:
            return size_bytes / self.one(sender, receiver)
        if begins is None:
            begins = self._now()
        pieces = transfer_pieces(self.route_over_time(sender, receiver), begins, size_bytes)
        return (pieces[-1].ends - begins) / PER_SECOND


def only_workers(rates: Callable[[int], Rates]) -> LinkRates:
    """Return the rates of a network whose only limits are the workers' upload and download rates."""
    links = LinkRates(None)
    links.worker = rates
    links.same_rate = None
    return links


def _worker_rates(pairs: BandwidthMatrix | PlaceBandwidth | RegionBandwidth, seed: int) -> Callable[[int], Rates]:
    if isinstance(pairs, RegionBandwidth):
        sizes = {worker: len(region) for region in pairs.regions for worker in region}
        others = len(sizes)

    def fastest(worker: int) -> tuple[float, float]:
        if not isinstance(pairs, RegionBandwidth):
            return pairs.fastest(worker)
        inside = sizes[worker] > 1
        outside = others > sizes[worker]
        rate = max(pairs.within if inside else 0.0, pairs.between if outside else 0.0)
        return rate, rate

    def worker_rates(worker: int) -> Rates:
        rates_up_down = []
        for direction, rate in enumerate((pairs.up, pairs.down)):
            if isinstance(rate, str) and rate == FASTEST:
                rates_up_down.append(fastest(worker)[direction] or math.inf)  # a single worker has no limit
            else:
                rates_up_down.append(rate_of(rate, seed, worker, direction))
        return Rates(*rates_up_down)

    return cache(worker_rates)
