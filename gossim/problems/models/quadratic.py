"""A quadratic whose gradients are known in closed form."""

from __future__ import annotations

from typing import Annotated, ClassVar, Literal

import numpy as np
from pydantic import model_validator

from ...base.files import trust
from ...base.rng import Purpose
from ...base.validation.bounds import Bounds
from ...base.validation.fields import Count, NonNegative
from ...base.validation.violations import broken_at
from ..points import AnyPoints, Drawn, Points, Spaced, array_of, shape_of
from ._formula import Formula

ROUNDING = 1e-6
"""The error, relative to its largest entry, up to which a Hessian counts as symmetric and positive semidefinite."""


class Quadratic(Formula):
    """The quadratic loss ½ (x − x⋆)ᵀ A (x − x⋆), with its minimum of 0 at x⋆ = `optimum`.

    The stochastic gradient is A(x − x⋆) + `gradient_noise` · z/√batch_size, where z is standard normal. Each worker can
    have its own matrix A and its own optimum. The reported loss is then the mean of the workers' losses, shifted so
    that it is 0 at the global optimum.

    Attributes:
        dim: The number of parameters. If you give vectors or matrices in the other keys, their size is the default.
        condition_number: The ratio of the largest to the smallest eigenvalue of A. If you set neither `spectrum` nor
            `hessian`, A is diagonal, with entries spaced geometrically from 1 to this number.
        gradient_noise: The standard deviation of the noise in each coordinate of a gradient, for a batch size of 1.
        spectrum: The diagonal of A. Give one list for all workers, a separate list for each worker, or `{file: ...}`.
        hessian: The full matrix A. Give one matrix for all workers, a list with a matrix for each worker, or `{file:
            ...}`.
        optimum: The minimizer x⋆: one point, or one point per worker. Points can be given inline, read from a file or
            drawn from a distribution. The default is (1, …, 1).
        start: The initial parameters x⁰: one point, or one point per worker. Points can be given inline, read from a
            file or drawn from a distribution. The default is 0.
        gradient_norm: Whether each evaluation also records the norm of the full gradient. The results store it in the
            column `test_gradient_norm`.
    """

    start_key: ClassVar[str] = "start"
    name: Literal["quadratic"] = "quadratic"
    dim: Count = 10
    condition_number: Annotated[float, Bounds(">= 1", ge=1)] = 10.0
    gradient_noise: NonNegative = 0.0
    spectrum: AnyPoints | None = None
    hessian: AnyPoints | None = None
    optimum: AnyPoints | None = None
    start: AnyPoints | None = None
    gradient_norm: bool = False

    @property
    def measures(self) -> tuple[str, ...]:  # type: ignore[override]
        if self.gradient_norm:
            return ("train_loss", "test_loss", "test_gradient_norm")
        return ("train_loss", "test_loss")

    @model_validator(mode="after")
    def _check_curvature(self) -> Quadratic:
        given = [key for key in ("spectrum", "hessian") if getattr(self, key) is not None]
        if len(given) + (self.condition_number != 10) > 1:
            shown = self.model_dump(mode="json")[given[-1]]
            raise broken_at((given[-1],), shown, "give only one of condition_number, spectrum and hessian")
        if given and trust.current_trust().files and (rule := self._unfit_curvature(getattr(self, given[0]))):
            raise broken_at((given[0],), self.model_dump(mode="json")[given[0]], rule)
        shapes = [shape_of(self.spectrum), shape_of(self.hessian)]
        shapes += [shape for source in (self.optimum, self.start) if len(shape := shape_of(source)) == 2]
        size = next((shape[-1] for shape in shapes if shape), None)
        return self.model_copy(update={"dim": size}) if size and "dim" not in self.model_fields_set else self

    def _unfit_curvature(self, source: AnyPoints) -> str | None:
        if isinstance(source, Drawn | Spaced):
            return "must be a list, or {file: ...}"
        values = array_of(source)
        if self.hessian is None:
            return None if values.min() >= 0 else "must be >= 0, because the loss would have no minimum"
        if values.ndim not in (2, 3) or values.shape[-1] != values.shape[-2]:
            return f"must be a square matrix, or one per worker, but has the shape {values.shape}"
        tolerance = ROUNDING * np.abs(values).max()
        if np.abs(values - values.swapaxes(-1, -2)).max() > tolerance:
            return "must be symmetric; for a loss ‖Bx − b‖², it is 2BᵀB"
        least = np.linalg.eigvalsh(values).min()
        if least < -tolerance:
            return f"has the eigenvalue {least:.3g}, so the loss has no minimum"
        return None

    def points(self) -> dict[str, Points | None]:
        purposes = {"spectrum": Purpose.OPTIMUM, "optimum": Purpose.OPTIMUM, "start": Purpose.START}
        return {
            key: None if (source := getattr(self, key)) is None else Points(source, self.dim, purpose)
            for key, purpose in purposes.items()
        }

    def has_local_objectives(self) -> bool:
        points = self.points()
        differ = any(each is not None and each.differ for each in (points["spectrum"], points["optimum"]))
        return differ or len(shape_of(self.hessian)) == 3

    def unfit_workers(self, workers: int) -> tuple[str, str] | None:
        shape = shape_of(self.hessian)
        if shape and shape[-1] != self.dim:
            return "hessian", f"has {shape[-1]:,} rows, but dim is {self.dim:,}"
        if len(shape) == 3 and shape[0] != workers:
            return "hessian", f"must have one matrix for each of {workers:,} workers, but has {shape[0]:,}"
        return super().unfit_workers(workers)
