"""Bandwidth of ordered pairs of workers, by regions or from a matrix."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import Discriminator, PrivateAttr, Tag, model_validator

from ..readers.column_units import unit_validator
from ..readers.from_file import FromFile, Reading, cache_by_file, try_reading
from ..readers.matrix import Matrix, align_matrix, read_matrix
from ..schema.fields import AS_TUPLE, FileName, Frozen, Indices, PositiveQuantity
from ..schema.unit_names import RATE
from ..schema.violations import broken_at
from .bandwidth import too_few, too_many
from .durations import Distribution, RateDistribution
from .latency import LatencyMatrix, beyond_regions, check_regions, in_no_region
from .places import GBIT_PER_S, ByPlace

FASTEST = "fastest"
"""The value of `up` and `down` that means the rate of the worker's fastest pair."""


def _kind(value: Any) -> str:
    # These names appear in pydantic's error paths, so they must not be possible keys of the data.
    if isinstance(value, str):
        return "a word"
    if isinstance(value, list | tuple):
        return "one per worker"
    return "a distribution" if isinstance(value, dict | Distribution) else "the same for all"


OwnRate = Annotated[
    Annotated[PositiveQuantity | None, Tag("the same for all")]
    | Annotated[tuple[PositiveQuantity, ...], AS_TUPLE, Tag("one per worker")]
    | Annotated[RateDistribution, Tag("a distribution")]
    | Annotated[Literal["fastest"], Tag("a word")],
    Discriminator(_kind),
]
Uplink = Annotated[
    Annotated[PositiveQuantity | None, Tag("the same for all")]
    | Annotated[tuple[PositiveQuantity, ...], AS_TUPLE, Tag("one per worker")],
    Discriminator(_kind),
]


class BandwidthMatrix(FromFile):
    """Bandwidths from a CSV file: row s, column r has the rate from worker s to worker r.

    It is in bytes per second, unless `unit` or the heading of the file names another unit. The diagonal is ignored. If
    the latency is a matrix too, the two are matched by their labels, and workers are in the order of the latencies. An
    arm with fewer workers uses the first rows and columns. `up` and `down` limit what a worker can send and receive in
    total; `fastest` is the highest rate in its row or column of the file.
    """

    matrix: FileName
    unit: Annotated[str, unit_validator(RATE)] | None = None
    up: OwnRate = "fastest"
    down: OwnRate = "fastest"
    _latency: LatencyMatrix | None = PrivateAttr(None)

    def read(self) -> Reading[Matrix]:
        if (latency := self._latency) is None:
            return read_matrix(self.matrix, "B/s", self.unit)
        return _read_aligned(self.matrix, self.unit, latency.read().content.machines, latency.matrix)

    def aligned_with(self, latency: LatencyMatrix | None) -> BandwidthMatrix:
        """Return a copy with the machines in the order of a latency matrix. Raises pydantic's error if they differ."""
        aligned = self.model_copy()
        aligned._latency = latency
        try_reading(aligned, aligned.read)
        return aligned

    def between(self, sender: int, receiver: int) -> float:
        """Return the rate of a pair, in bytes per second."""
        return self.read().content.values[sender][receiver]

    def fastest(self, worker: int) -> tuple[float, float]:
        """Return the highest rates at which a worker sends to, and receives from, any other."""
        rows = self.read().content.values
        others = [other for other in range(len(rows)) if other != worker]
        own = rows[worker]
        return max((own[o] for o in others), default=0.0), max((rows[o][worker] for o in others), default=0.0)

    def beyond(self, workers: int) -> str | None:
        """Return which setting names a worker outside 0 … workers − 1, in words, or None."""
        rows = self.read().content.lines
        if len(rows) > workers:
            return f"{self.matrix}, line {rows[workers]}: is a row of worker {workers}"
        return too_many(self, workers)

    def unfit(self, workers: int) -> str | None:
        size = len(self.read().content.values)
        return f"has {size} rows, and there are {workers} workers" if size < workers else too_few(self, workers)


@cache_by_file
def _read_aligned(file: str, unit: str | None, machines: tuple[str, ...], other_file: str) -> Reading[Matrix]:
    matrix, notes = read_matrix(file, "B/s", unit)
    aligned, more_notes = align_matrix(matrix, file, machines, other_file)
    return Reading(aligned, [*notes, *more_notes])


class RegionBandwidth(Frozen):
    """Groups of workers. Each ordered pair has the bandwidth `within` if both are in the same group, and `between`
    otherwise.

    Every worker is in one region. `uplink` is what all workers of a region together can send to other regions, and
    receive from them: one number, a list with one per region, or null for unlimited. `up` and `down` limit what a
    worker can send and receive in total; `fastest` is the highest rate of its pairs.
    """

    regions: Annotated[tuple[Indices, ...], AS_TUPLE]
    within: PositiveQuantity
    between: PositiveQuantity
    uplink: Uplink = None
    up: OwnRate = "fastest"
    down: OwnRate = "fastest"

    @model_validator(mode="after")
    def _regions_are_whole(self) -> RegionBandwidth:
        check_regions(self.regions)
        if isinstance(self.uplink, tuple) and len(self.uplink) != len(self.regions):
            rule = f"has {len(self.uplink)} numbers, and there are {len(self.regions)} regions"
            raise broken_at(("uplink",), list(self.uplink), rule)
        return self

    def region_of(self) -> dict[int, int]:
        """Return the number of each worker's region."""
        return {worker: number for number, region in enumerate(self.regions) for worker in region}

    def uplink_of(self, region: int) -> float | None:
        """Return what a region can send to others, in bytes per second, or None if it is unlimited."""
        return self.uplink[region] if isinstance(self.uplink, tuple) else self.uplink

    def beyond(self, workers: int) -> str | None:
        """Return which setting names a worker outside 0 … workers − 1, in words, or None."""
        return beyond_regions(self.regions, workers) or too_many(self, workers)

    def unfit(self, workers: int) -> str | None:
        return in_no_region(self.regions, workers) or too_few(self, workers)


class PlaceBandwidth(ByPlace):
    """The measured rate for each pair. `up` and `down` limit what a worker can send and receive in total; `fastest` is
    the rate inside a place.
    """

    up: OwnRate = "fastest"
    down: OwnRate = "fastest"

    def between(self, sender: int, receiver: int) -> float:
        return GBIT_PER_S[self.places.of(sender)][self.places.of(receiver)] * 1.25e8

    def fastest(self, worker: int) -> tuple[float, float]:
        return self.between(worker, worker), self.between(worker, worker)

    def beyond(self, workers: int) -> str | None:
        return super().beyond(workers) or too_many(self, workers)

    def unfit(self, workers: int) -> str | None:
        return super().unfit(workers) or too_few(self, workers)
