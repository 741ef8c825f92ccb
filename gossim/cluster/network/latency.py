"""The latency of each directed link."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from typing import Annotated, Any

from pydantic import Discriminator, Tag, model_validator

from ...base.rng import Purpose
from ...base.validation.fields import AS_TUPLE, Frozen, Indices, PositiveQuantity, Quantity
from ...base.validation.unit_names import TIME
from ...base.validation.violations import rule_error
from ...readers.from_file import FromFile, Reading
from ...readers.matrices.labels import as_integers
from ...readers.matrices.matrix import Matrix, MatrixChoices
from ...readers.matrices.rows import MatrixSource, read_source, source_name
from ...readers.text.column_units import unit_validator
from ..durations import Distribution, DurationDistribution
from .over_time import LatencyOverTime
from .places import PlaceLatency


class LatencyMatrix(FromFile):
    """A matrix of one-way latencies, with a row for each sender and a column for each receiver.

    The diagonal is ignored. If one arm has fewer workers than the others, it uses the first rows and columns.

    Attributes:
        matrix: A list of rows, or the path of a file that holds a matrix as CSV or the output of ping for your links.
        unit: The unit of the latencies, such as `ms`. If neither this key nor the file gives a unit, seconds are
            assumed.
        factor: The factor by which all latencies are multiplied. By default, they are halved if the file's header
            calls them round-trip times, and otherwise unchanged.
        mirror: Whether a triangle of the matrix that is blank or all zeros is filled in from the other one. By default,
            it is.
    """

    matrix: MatrixSource
    unit: Annotated[str, unit_validator(TIME)] | None = None
    factor: PositiveQuantity | None = None
    mirror: bool | None = None

    @property
    def source(self) -> str:
        """The name of the matrix in messages."""
        return source_name(self.matrix, "s")

    def read(self) -> Reading[Matrix]:
        return read_source(self.matrix, "s", MatrixChoices(self.unit, self.mirror, self.factor is not None))

    def labelled_inputs(self) -> dict[str, tuple[str, ...]]:
        return {self.source: self.read().content.machines}

    def between(self, sender: int, receiver: int, seed: int) -> float:
        return self.read().content.between(sender, receiver) * (self.factor or 1)

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a setting that refers to a worker outside 0 … workers − 1, or return None if all are in range."""
        rows = self.read().content.lines
        return f"{self.source}, line {rows[workers]}: is a row of worker {workers}" if len(rows) > workers else None

    def unfit(self, workers: int) -> str | None:
        return missing_rows(self.read().content, workers)


def missing_rows(matrix: Matrix, workers: int) -> str | None:
    """Explain that a matrix is too small for this number of workers, or return None if it is not."""
    size = len(matrix.values)
    if not 0 < size < workers:
        return None
    rule = f"has {size} rows, and there are {workers} workers"
    if not matrix.machines or as_integers(matrix.machines):
        return rule
    return (
        f"{rule}; if ranks share a host, repeat its row and its column for each rank, or give the log and the matrix "
        "to `gossim advise`, which does that"
    )


class Regions(Frozen):
    """Workers grouped into regions, with the latency `within_s` inside a region and `between_s` between regions.

    Every worker must be in exactly one region. If the arms have different numbers of workers, each arm uses only the
    indices that exist in it.

    Attributes:
        within_s: The one-way latency between two workers of the same region, in seconds.
        between_s: The one-way latency between two workers of different regions, in seconds.
    """

    regions: Annotated[tuple[Indices, ...], AS_TUPLE]
    within_s: Quantity
    between_s: Quantity

    @model_validator(mode="after")
    def _check_regions(self) -> Regions:
        check_regions(self.regions)
        return self

    def between(self, sender: int, receiver: int, seed: int) -> float:
        together = any(sender in region and receiver in region for region in self.regions)
        return self.within_s if together else self.between_s

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a setting that refers to a worker outside 0 … workers − 1, or return None if all are in range."""
        return beyond_regions(self.regions, workers)

    def unfit(self, workers: int) -> str | None:
        return in_no_region(self.regions, workers)


def check_regions(regions: Sequence[Sequence[int]]) -> None:
    """Raise a validation error if a region is empty or a worker is in two regions."""
    if not all(regions):
        raise rule_error("a region has no worker")
    counts = Counter(worker for region in regions for worker in region)
    twice = sorted(worker for worker, count in counts.items() if count > 1)
    if twice:
        raise rule_error(f"worker {twice[0]} is in two regions")


def beyond_regions(regions: Sequence[Sequence[int]], workers: int) -> str | None:
    """Describe the first member of a region that is outside 0 … workers − 1, or return None."""
    first = next((worker for region in regions for worker in region if worker >= workers), None)
    return None if first is None else f"regions has {first}"


def in_no_region(regions: Sequence[Sequence[int]], workers: int) -> str | None:
    """Describe the first worker that is not in any region, or return None."""
    members = {worker for region in regions for worker in region}
    missing = next((worker for worker in range(workers) if worker not in members), None)
    return None if missing is None else f"worker {missing} is in no region"


def latency_s(
    model: float | Distribution | LatencyMatrix | Regions | PlaceLatency, sender: int, receiver: int, seed: int
) -> float:
    """Return the latency of a directed link. A distribution is sampled once per link."""
    if isinstance(model, LatencyMatrix | Regions | PlaceLatency):
        return model.between(sender, receiver, seed)
    if isinstance(model, Distribution):
        return next(model.draws(seed, Purpose.NETWORK, sender, receiver))
    return model


def latency_groups(model: Any) -> Callable[[int], int]:
    """Return a function that maps a node to its group. The latency between two nodes depends only on their groups."""
    if isinstance(model, Regions):
        regions = {node: number for number, region in enumerate(model.regions) for node in region}
        return lambda node: regions.get(node, -1 - node)
    if isinstance(model, PlaceLatency):
        return model.places.of
    is_uniform = isinstance(model, int | float) or (isinstance(model, LatencyOverTime) and not model.differs_by_node)
    return lambda node: 0 if is_uniform else node


def _union_tag(value: Any) -> str:
    # These names appear in pydantic's error paths, so they must not be possible keys of the data.
    if isinstance(value, dict):
        kinds = {"matrix": "a matrix", "regions": "some regions", "replay": "measurements", "places": "some places"}
        return next((kind for key, kind in kinds.items() if key in value), "a distribution")
    if isinstance(value, LatencyMatrix):
        return "a matrix"
    if isinstance(value, PlaceLatency):
        return "some places"
    if isinstance(value, LatencyOverTime):
        return "measurements"
    if isinstance(value, Regions):
        return "some regions"
    return "a distribution" if isinstance(value, Distribution) else "a number"


Latency = Annotated[
    Annotated[Quantity, Tag("a number")]
    | Annotated[DurationDistribution, Tag("a distribution")]
    | Annotated[LatencyMatrix, Tag("a matrix")]
    | Annotated[Regions, Tag("some regions")]
    | Annotated[PlaceLatency, Tag("some places")]
    | Annotated[LatencyOverTime, Tag("measurements")],
    Discriminator(_union_tag),
]
