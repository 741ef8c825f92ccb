"""Plain averaging: the workers hold values, and there is nothing to learn."""

from __future__ import annotations

from typing import ClassVar, Literal

from pydantic import model_validator

from ...base.rng import Purpose
from ...base.validation.fields import Count
from ..points import AnyPoints, Points, shape_of
from ._formula import Formula


class Average(Formula):
    """Distributed averaging: each worker starts with its own value, and all should arrive at the mean of these values.

    There is no loss, no data and no optimizer. A step takes `compute.time_s` and changes nothing, so only communication
    moves the values. With the algorithm `dpsgd`, each round multiplies the workers' values by the mixing matrix.

    Attributes:
        values: The initial values, as a list with a number or a vector for each worker. Alternatively, read them with
            `{file: ...}`, space them evenly with `{linspace: [first, last]}`, or draw them from a SciPy distribution
            such as `{distribution: norm}`.
        dim: The length of each worker's vector. If `values` contains vectors, their length is the default.
    """

    measures: ClassVar[tuple[str, ...]] = ()
    learns: ClassVar[bool] = False
    start_key: ClassVar[str] = "values"
    name: Literal["average"] = "average"
    dim: Count = 1
    values: AnyPoints

    @model_validator(mode="after")
    def _infer_dim(self) -> Average:
        shape = shape_of(self.values)
        is_implied = len(shape) == 2 and "dim" not in self.model_fields_set
        return self.model_copy(update={"dim": shape[1]}) if is_implied else self

    def points(self) -> dict[str, Points | None]:
        return {"values": Points(self.values, self.dim, Purpose.START)}

    def unfit_workers(self, workers: int) -> tuple[str, str] | None:
        points = Points(self.values, self.dim)
        if workers > 1 and not points.differ:
            each = "number" if self.dim == 1 else f"list of {self.dim:,} numbers"
            return "values", f"must have one {each} for each of {workers:,} workers{points.missing_hint(workers)}"
        return super().unfit_workers(workers)
