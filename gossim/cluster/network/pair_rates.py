"""Bandwidth between ordered pairs of workers, from a matrix, by region or by place."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import Discriminator, PrivateAttr, Tag, model_validator

from ...base.validation.fields import AS_TUPLE, Frozen, Indices, PositiveQuantity
from ...base.validation.unit_names import RATE
from ...base.validation.violations import broken_at
from ...readers.from_file import FromFile, Reading, cache_by_file, try_reading
from ...readers.matrices.matrix import Matrix, MatrixChoices, align_matrix, matrix_name, read_matrix
from ...readers.matrices.rows import MatrixSource, read_source, source_name
from ...readers.text.column_units import unit_validator
from ..durations import Distribution, RateDistribution
from .bandwidth import missing_rates, surplus_rates
from .latency import LatencyMatrix, beyond_regions, check_regions, in_no_region, missing_rows
from .places import GBIT_PER_S, ByPlace

FASTEST = "fastest"
"""The value of `up` or `down` that sets the limit to the worker's highest rate to or from any peer."""


def _union_tag(value: Any) -> str:
    # These names appear in pydantic's error paths, so they must not be possible keys of the data.
    if isinstance(value, str):
        return "a word"
    if isinstance(value, list | tuple):
        return "one per worker"
    return "a distribution" if isinstance(value, dict | Distribution) else "the same for all"


WorkerRate = Annotated[
    Annotated[PositiveQuantity | None, Tag("the same for all")]
    | Annotated[tuple[PositiveQuantity, ...], AS_TUPLE, Tag("one per worker")]
    | Annotated[RateDistribution, Tag("a distribution")]
    | Annotated[Literal["fastest"], Tag("a word")],
    Discriminator(_union_tag),
]
Uplink = Annotated[
    Annotated[PositiveQuantity | None, Tag("the same for all")]
    | Annotated[tuple[PositiveQuantity, ...], AS_TUPLE, Tag("one per worker")],
    Discriminator(_union_tag),
]


class BandwidthMatrix(FromFile):
    """A matrix of bandwidths, with a row for each sender and a column for each receiver.

    The diagonal is ignored. If the latencies also come from a matrix, gossim matches the two matrices by the machine
    names in their headers. The latency matrix determines the order of the workers. If one arm has fewer workers than
    the others, it uses the first rows and columns.

    Attributes:
        matrix: A list of rows, or the path of a file that holds a matrix as CSV or the output of iperf3 for your links.
        unit: The unit of the bandwidths, such as `Mbit/s`. If neither this key nor the file gives a unit, bytes per
            second are assumed.
        factor: The factor by which all bandwidths in the file are multiplied. Null leaves them unchanged.
        mirror: Whether to complete a triangular matrix by symmetry. By default, this happens if one triangle is blank
            or all zeros.
        up: The limit on a worker's total upload rate, in bytes per second: a number, a list with one per worker, a
            distribution, or null for no limit. `fastest` is the highest rate in the worker's row.
        down: The limit on a worker's total download rate, in bytes per second: a number, a list with one per worker, a
            distribution, or null for no limit. `fastest` is the highest rate in the worker's column.
    """

    matrix: MatrixSource
    unit: Annotated[str, unit_validator(RATE)] | None = None
    factor: PositiveQuantity | None = None
    mirror: bool | None = None
    up: WorkerRate = "fastest"
    down: WorkerRate = "fastest"
    _latency: LatencyMatrix | None = PrivateAttr(None)

    @property
    def source(self) -> str:
        """The name of the matrix in messages."""
        return source_name(self.matrix, "B/s")

    def read(self) -> Reading[Matrix]:
        choices = MatrixChoices(self.unit, self.mirror, self.factor is not None)
        latency = self._latency
        if latency is None or not isinstance(self.matrix, str):  # rows have no labels
            return read_source(self.matrix, "B/s", choices)
        return _read_aligned(self.matrix, choices, latency.read().content.machines, latency.source)

    def labelled_inputs(self) -> dict[str, tuple[str, ...]]:
        return {self.source: self.read().content.machines}

    def aligned_with(self, latency: LatencyMatrix | None) -> BandwidthMatrix:
        """Return a copy ordered like the `latency` matrix. Raises a validation error if their labels conflict."""
        aligned = self.model_copy()
        aligned._latency = latency
        try_reading(aligned, aligned.read)
        return aligned

    def between(self, sender: int, receiver: int) -> float:
        """Return the rate of a pair, in bytes per second."""
        return self.read().content.between(sender, receiver) * (self.factor or 1)

    def fastest(self, worker: int) -> tuple[float, float]:
        """Return a worker's highest rate to any peer and its highest rate from any peer."""
        matrix = self.read().content
        others = [other for other in range(len(matrix.values)) if other != worker]
        up = max((matrix.values[worker][other] for other in others), default=matrix.uniform or 0.0)
        down = max((matrix.values[other][worker] for other in others), default=matrix.uniform or 0.0)
        return up * (self.factor or 1), down * (self.factor or 1)

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a setting that refers to a worker outside 0 … workers − 1, or return None if all are in range."""
        rows = self.read().content.lines
        if len(rows) > workers:
            return f"{self.source}, line {rows[workers]}: is a row of worker {workers}"
        return surplus_rates(self, workers)

    def unfit(self, workers: int) -> str | None:
        return missing_rows(self.read().content, workers) or missing_rates(self, workers)


@cache_by_file
def _read_aligned(file: str, choices: MatrixChoices, machines: tuple[str, ...], other_file: str) -> Reading[Matrix]:
    matrix, notes = read_matrix(file, "B/s", choices)
    aligned, more_notes = align_matrix(matrix, matrix_name(file, "B/s"), machines, other_file)
    return Reading(aligned, [*notes, *more_notes])


class RegionBandwidth(Frozen):
    """Workers grouped into regions. The bandwidth of a link depends on whether its two workers are in the same region.

    Every worker must be in exactly one region.

    Attributes:
        within: The bandwidth between two workers of the same region, in bytes per second.
        between: The bandwidth between two workers of different regions, in bytes per second.
        uplink: The total bandwidth from a region to all other regions, in bytes per second. The same limit applies
            separately to incoming traffic. Give one number, a list with a number for each region, or null for no limit.
        up: The limit on a worker's total upload rate, in bytes per second: a number, a list with one per worker, a
            distribution, or null for no limit. With `fastest`, the limit equals the bandwidth of the worker's fastest
            outgoing link.
        down: The limit on a worker's total download rate, in bytes per second: a number, a list with one per worker, a
            distribution, or null for no limit. With `fastest`, the limit equals the bandwidth of the worker's fastest
            incoming link.
    """

    regions: Annotated[tuple[Indices, ...], AS_TUPLE]
    within: PositiveQuantity
    between: PositiveQuantity
    uplink: Uplink = None
    up: WorkerRate = "fastest"
    down: WorkerRate = "fastest"

    @model_validator(mode="after")
    def _check_regions_and_uplinks(self) -> RegionBandwidth:
        check_regions(self.regions)
        if isinstance(self.uplink, tuple) and len(self.uplink) != len(self.regions):
            rule = f"has {len(self.uplink)} numbers, and there are {len(self.regions)} regions"
            raise broken_at(("uplink",), list(self.uplink), rule)
        return self

    def region_of(self) -> dict[int, int]:
        """Return a mapping from each worker to the index of its region."""
        return {worker: number for number, region in enumerate(self.regions) for worker in region}

    def uplink_of(self, region: int) -> float | None:
        """Return the uplink rate of a region in bytes per second, or None if it is unlimited."""
        return self.uplink[region] if isinstance(self.uplink, tuple) else self.uplink

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a setting that refers to a worker outside 0 … workers − 1, or return None if all are in range."""
        return beyond_regions(self.regions, workers) or surplus_rates(self, workers)

    def unfit(self, workers: int) -> str | None:
        return in_no_region(self.regions, workers) or missing_rates(self, workers)


class PlaceBandwidth(ByPlace):
    """Per-pair bandwidth from published measurements between the workers' places.

    `up` and `down` limit a worker's total upload and download rates; `fastest` means the rate within a place.
    """

    up: WorkerRate = "fastest"
    down: WorkerRate = "fastest"

    def between(self, sender: int, receiver: int) -> float:
        return GBIT_PER_S[self.places.of(sender)][self.places.of(receiver)] * 1.25e8 * self.factor

    def fastest(self, worker: int) -> tuple[float, float]:
        return self.between(worker, worker), self.between(worker, worker)

    def describe_out_of_range(self, workers: int) -> str | None:
        return super().describe_out_of_range(workers) or surplus_rates(self, workers)

    def unfit(self, workers: int) -> str | None:
        return super().unfit(workers) or missing_rates(self, workers)
