"""The bytes per second that each worker can send and receive."""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import cache
from typing import Annotated, Any, NamedTuple, Protocol

from pydantic import Discriminator, Tag

from ..rng import Purpose
from ..schema.fields import AS_TUPLE, Frozen, PositiveQuantity
from .device_trace import Device
from .durations import Distribution, RateDistribution
from .over_time import RateOverTime
from .step_function import StepFunction, constant


class Rates(NamedTuple):
    """Bytes per second that a worker can send, `up`, and receive, `down`; infinite if unlimited."""

    up: float
    down: float


def _kind(value: Any) -> str:
    # These names appear in pydantic's error paths, so they must not be possible keys of the data.
    if isinstance(value, list | tuple):
        return "one per worker"
    if isinstance(value, RateOverTime) or (isinstance(value, dict) and "replay" in value):
        return "measurements"
    if isinstance(value, dict | Distribution):
        return "a distribution"
    return "the same for all"


Rate = Annotated[
    Annotated[PositiveQuantity | None, Tag("the same for all")]
    | Annotated[tuple[PositiveQuantity, ...], AS_TUPLE, Tag("one per worker")]
    | Annotated[RateDistribution, Tag("a distribution")]
    | Annotated[RateOverTime, Tag("measurements")],
    Discriminator(_kind),
]


class UpDown(Frozen):
    """Different bandwidths to send (`up`) and to receive (`down`), in bytes per second.

    Each is a number for all workers, a list with one number per worker, a distribution from which each worker draws
    once, measurements over time (`{replay: wan.csv, column: bytes_per_s}`), or null for unlimited.
    """

    up: Rate
    down: Rate

    def beyond(self, workers: int) -> str | None:
        """Return which setting names a worker outside 0 … workers − 1, in words, or None."""
        return too_many(self, workers)

    def unfit(self, workers: int) -> str | None:
        return too_few(self, workers)


class HasEnds(Protocol):
    """A section that says how much each worker can send and receive."""

    @property
    def up(self) -> Any: ...

    @property
    def down(self) -> Any: ...


def too_many(ends: HasEnds, workers: int) -> str | None:
    """Return which list has more numbers than there are workers, in words, or None."""
    for name, rate in (("up", ends.up), ("down", ends.down)):
        if isinstance(rate, tuple) and len(rate) > workers:
            return f"{name} has {len(rate)} numbers"
        if isinstance(rate, RateOverTime) and (row := rate.beyond(workers)):
            return row
    return None


def too_few(ends: HasEnds, workers: int) -> str | None:
    """Return which list has fewer numbers than there are workers, in words, or None."""
    for name, rate in (("up", ends.up), ("down", ends.down)):
        if isinstance(rate, tuple) and len(rate) < workers:
            return f"{name} has {len(rate)} numbers, and there are {workers} workers"
        if isinstance(rate, RateOverTime) and (rule := rate.unfit(workers)):
            return rule
    return None


def rates_of(bandwidth: float | UpDown | str | None, seed: int, devices: tuple[Device, ...]) -> Callable[[int], Rates]:
    """Return a function from the number of a worker to its rates. `devices` are those of the trace, if `bandwidth` uses
    it.
    """
    if isinstance(bandwidth, str):
        return lambda worker: Rates(devices[worker].upload_bytes_per_s, devices[worker].download_bytes_per_s)
    if isinstance(bandwidth, UpDown):
        both: Any = bandwidth  # none of its rates changes: see `measured_rates`
        return cache(lambda worker: Rates(rate_of(both.up, seed, worker, 0), rate_of(both.down, seed, worker, 1)))
    same = Rates(bandwidth or math.inf, bandwidth or math.inf)
    return lambda worker: same


def measured_rates(
    bandwidth: Any, seed: int, efficiency: float
) -> Callable[[int], tuple[StepFunction, StepFunction]] | None:
    """Return a function from a worker's number to its rates of payload over time, or None if no rate changes.

    It returns the bytes per second that the worker can send and receive.
    """
    both = (bandwidth.up, bandwidth.down) if isinstance(bandwidth, UpDown) else (bandwidth, bandwidth)
    if not any(isinstance(rate, RateOverTime) for rate in both):
        return None

    def one(worker: int, way: int) -> StepFunction:
        rate = both[way]
        found = rate.of_worker(worker) if isinstance(rate, RateOverTime) else constant(rate_of(rate, seed, worker, way))
        return found.times(efficiency)

    return cache(lambda worker: (one(worker, 0), one(worker, 1)))


def payload_rates(rates: Callable[[int], Rates], efficiency: float) -> Callable[[int], Rates]:
    """Return the part of these `rates` that is available for payload, which is `efficiency` of all bytes."""
    if efficiency == 1:
        return rates
    return cache(lambda worker: Rates(*(rate * efficiency for rate in rates(worker))))


def rate_of(rate: Any, seed: int, worker: int, way: int) -> float:
    """Return the rate of one worker, or infinity if it is unlimited.

    Args:
        rate: A rate that does not change: a number, one per worker, a distribution, or None.
        seed: The seed for rates that are drawn.
        worker: The number of the worker.
        way: 0 to send, 1 to receive.
    """
    if isinstance(rate, Distribution):
        return next(rate.draws(seed, Purpose.BANDWIDTH, worker, way))
    if isinstance(rate, tuple):
        return rate[worker]
    return rate or math.inf
