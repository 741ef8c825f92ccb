"""Per-worker upload and download bandwidth."""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import cache
from typing import Annotated, Any, NamedTuple, Protocol

from pydantic import Discriminator, Tag

from ...base.rng import Purpose
from ...base.validation.fields import AS_TUPLE, Frozen, PositiveQuantity
from ..device_trace import Device
from ..durations import Distribution, RateDistribution
from ..step_function import StepFunction, constant
from .over_time import RateOverTime


class Rates(NamedTuple):
    """The upload (`up`) and download (`down`) rates of a worker in bytes per second; infinite if unlimited."""

    up: float
    down: float


def _union_tag(value: Any) -> str:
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
    Discriminator(_union_tag),
]


class UpDown(Frozen):
    """Separate upload (`up`) and download (`down`) bandwidths, in bytes per second.

    You can give each of them in one of five forms:

    - one number for all workers;
    - a list with one number per worker;
    - a distribution that is sampled once per worker;
    - measurements over time, as in `{replay: wan.csv, column: bytes_per_s}`;
    - null, for unlimited bandwidth.

    Attributes:
        up: The rate at which a worker can send, in bytes per second: a number, a list with one per worker, a
            distribution, measurements over time, or null for no limit.
        down: The rate at which a worker can receive, in bytes per second: a number, a list with one per worker, a
            distribution, measurements over time, or null for no limit.
    """

    up: Rate
    down: Rate

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a setting that refers to a worker outside 0 … workers − 1, or return None if all are in range."""
        return surplus_rates(self, workers)

    def unfit(self, workers: int) -> str | None:
        return missing_rates(self, workers)


class HasUpDown(Protocol):
    """A scenario section with upload and download rates."""

    @property
    def up(self) -> Any: ...

    @property
    def down(self) -> Any: ...


def surplus_rates(section: HasUpDown, workers: int) -> str | None:
    """Describe an `up` or `down` setting that has entries for more than `workers` workers, or return None."""
    for name, rate in (("up", section.up), ("down", section.down)):
        if isinstance(rate, tuple) and len(rate) > workers:
            return f"{name} has {len(rate)} numbers"
        if isinstance(rate, RateOverTime) and (row := rate.describe_out_of_range(workers)):
            return row
    return None


def missing_rates(section: HasUpDown, workers: int) -> str | None:
    """Describe an `up` or `down` setting that lacks entries for some of the workers, or return None."""
    for name, rate in (("up", section.up), ("down", section.down)):
        if isinstance(rate, tuple) and len(rate) < workers:
            return f"{name} has {len(rate)} numbers, and there are {workers} workers"
        if isinstance(rate, RateOverTime) and (rule := rate.unfit(workers)):
            return rule
    return None


def rates_of(bandwidth: float | UpDown | str | None, seed: int, devices: tuple[Device, ...]) -> Callable[[int], Rates]:
    """Return a function that maps a worker's index to its rates.

    `devices` are the rows of the device trace. They are used only if `bandwidth` is `trace`.
    """
    if isinstance(bandwidth, str):
        return lambda worker: Rates(devices[worker].upload_bytes_per_s, devices[worker].download_bytes_per_s)
    if isinstance(bandwidth, UpDown):
        both: Any = bandwidth  # its rates are constant; time-varying rates are handled by `measured_rates`
        return cache(lambda worker: Rates(rate_of(both.up, seed, worker, 0), rate_of(both.down, seed, worker, 1)))
    same = Rates(bandwidth or math.inf, bandwidth or math.inf)
    return lambda worker: same


def measured_rates(
    bandwidth: Any, seed: int, efficiency: float
) -> Callable[[int], tuple[StepFunction, StepFunction]] | None:
    """Return a function that maps a worker's index to its time-varying rates, or None if all rates are constant.

    The function returns the upload and the download rate, in payload bytes per second.
    """
    both = (bandwidth.up, bandwidth.down) if isinstance(bandwidth, UpDown) else (bandwidth, bandwidth)
    if not any(isinstance(rate, RateOverTime) for rate in both):
        return None

    def one(worker: int, direction: int) -> StepFunction:
        rate = both[direction]
        over_time = (
            rate.of_worker(worker, seed)
            if isinstance(rate, RateOverTime)
            else constant(rate_of(rate, seed, worker, direction))
        )
        return over_time.times(efficiency)

    return cache(lambda worker: (one(worker, 0), one(worker, 1)))


def payload_rates(rates: Callable[[int], Rates], efficiency: float) -> Callable[[int], Rates]:
    """Scale `rates` by `efficiency`, the fraction of the bandwidth that is available for payload."""
    if efficiency == 1:
        return rates
    return cache(lambda worker: Rates(*(rate * efficiency for rate in rates(worker))))


def rate_of(rate: Any, seed: int, worker: int, direction: int) -> float:
    """Return the rate of one worker, or infinity if it is unlimited.

    Args:
        rate: A constant rate: a number, a tuple with one number per worker, a distribution, or None.
        seed: The seed for sampling from a distribution.
        worker: The index of the worker.
        direction: 0 for upload, 1 for download.
    """
    if isinstance(rate, Distribution):
        return next(rate.draws(seed, Purpose.BANDWIDTH, worker, direction))
    if isinstance(rate, tuple):
        return rate[worker]
    return rate or math.inf
