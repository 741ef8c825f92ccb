"""Rules that aggregate the vectors of several workers, and limit the influence of each single one."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, ClassVar, Literal, NamedTuple

from ..base.validation.chosen import ChosenBy
from ..base.validation.fields import Count, Frozen, PositiveQuantity
from ..program import Program
from ..timing.collectives.base import Decode

Terms = Sequence[tuple[float, int]]
"""The vectors to aggregate, as pairs of a weight and a row. The weights sum to 1."""


class TrimmedMeanFunction(NamedTuple):
    """The mean of the arguments in each coordinate, without the `trim` smallest and the `trim` largest."""

    trim: int


class ClippedMeanFunction(NamedTuple):
    """c + Σ_j weight_j · clip(v_j − c), for the arguments (c, v_1, v_2, …). `clip` limits the norm to `radius`."""

    radius: float
    weights: tuple[float, ...]


class Aggregate(Frozen):
    """A rule that turns the vectors of several workers into one.

    Attributes:
        is_robust: Whether it is not linear, so that vectors cannot be summed in transit.
        is_weighted: Whether it uses the weights of the vectors.
    """

    is_robust: ClassVar[bool] = True
    is_weighted: ClassVar[bool] = True
    name: str

    def write(self, program: Program, out: int, terms: Terms, centre: int) -> None:
        """Set the row `out` to the aggregate. The row `centre` holds a vector that the receiver trusts."""
        raise NotImplementedError

    def keeps_any_of(self, vectors: int) -> bool:
        """Return whether the rule can be applied as stated to this many vectors."""
        return True

    def reduction(self, program: Program, workers: int) -> Decode | None:
        """Return the function with which an all-reduce replaces each mean by the aggregate, or None to keep it."""
        return RobustReduction(self, program) if self.is_robust and workers > 1 else None


class Mean(Aggregate):
    """The weighted mean. A single faulty worker can move it anywhere."""

    is_robust: ClassVar[bool] = False
    name: Literal["mean"] = "mean"


class Median(Aggregate):
    """The median in each coordinate, without weights. For an even number of vectors, it averages the middle two values.

    Source: Yin et al. 2018, arXiv:1803.01498.
    """

    is_weighted: ClassVar[bool] = False
    name: Literal["median"] = "median"

    def write(self, program: Program, out: int, terms: Terms, centre: int) -> None:
        program.apply(out, TrimmedMeanFunction((len(terms) - 1) // 2), [row for _, row in terms])


class TrimmedMean(Aggregate):
    """In each coordinate, drop the smallest and the largest values, and take the unweighted mean of the rest.

    If there are at most 2 · `trim` vectors, the median is taken instead.
    Source: Yin et al. 2018, arXiv:1803.01498.

    Attributes:
        trim: The number of values that are dropped at each end, in each coordinate.
    """

    is_weighted: ClassVar[bool] = False
    name: Literal["trimmed_mean"] = "trimmed_mean"
    trim: Count = 1

    def write(self, program: Program, out: int, terms: Terms, centre: int) -> None:
        program.apply(out, TrimmedMeanFunction(min(self.trim, (len(terms) - 1) // 2)), [row for _, row in terms])

    def keeps_any_of(self, vectors: int) -> bool:
        return vectors > 2 * self.trim


class Clipping(Aggregate):
    """Limit each vector's distance from a centre c, and then take the weighted mean.

    For vectors v_j with weights w_j, the result is c + Σ_j w_j · clip(v_j − c). The function clip scales a vector down
    to the norm `radius` if it is longer.

    In `dpsgd`, c is the worker's own x, and the weights come from the mixing matrix W. This method is called
    ClippedGossip. In `allreduce`, c is the result of the previous round, starting from 0. This method is called
    centered clipping. A vector that is not finite contributes nothing.
    Source: He, Karimireddy, Jaggi 2022, arXiv:2202.01545; Karimireddy, He, Jaggi 2021, arXiv:2012.10333.

    Attributes:
        radius: The maximum Euclidean norm of each difference v_j − c.
    """

    name: Literal["clipping"] = "clipping"
    radius: PositiveQuantity

    def write(self, program: Program, out: int, terms: Terms, centre: int) -> None:
        others = [(weight, row) for weight, row in terms if row != centre]
        function = ClippedMeanFunction(self.radius, tuple(weight for weight, _ in others))
        program.apply(out, function, [centre, *(row for _, row in others)])


AGGREGATES: dict[str, type[Aggregate]] = {
    "mean": Mean,
    "median": Median,
    "trimmed_mean": TrimmedMean,
    "clipping": Clipping,
}
"""The aggregation rules, by the name used in scenarios."""

AnyAggregate = Annotated[Aggregate, ChosenBy("name", AGGREGATES)]


class RobustReduction:
    """The `decode` of an all-reduce, which replaces each mean by a robust aggregate, and keeps the latest as centre."""

    def __init__(self, aggregate: Aggregate, program: Program):
        self.aggregate = aggregate
        self.centre = program.rows.allocate()
        program.combine(self.centre, [])

    def __call__(self, program: Program, mean: int, terms: Terms) -> None:
        self.aggregate.write(program, mean, terms, self.centre)
        program.combine(self.centre, [(1.0, mean)])
