"""The base class of models that need no data."""

from __future__ import annotations

from typing import ClassVar

from ...base.validation.fields import Count
from ..points import Points
from ._base import ModelSpec


class Formula(ModelSpec):
    """A model whose gradient is a formula of a vector of `dim` parameters.

    Attributes:
        start_key: The model's own key for the starts of the workers, if it has one.
        dim: The number of parameters, which is the length of x.
    """

    needs_data: ClassVar[bool] = False
    start_key: ClassVar[str] = ""
    dim: Count

    def parameters(self, shape: tuple[int, ...], classes: int) -> int:
        return self.dim

    def points(self) -> dict[str, Points | None]:
        """Return the points that each of the model's keys gives to the workers, or None for a key that is not set."""
        return {}

    def has_local_objectives(self) -> bool:
        """Return whether each worker has its own loss, so that the recorded loss depends on which workers there are."""
        return False

    def unfit_workers(self, workers: int) -> tuple[str, str] | None:
        """Return a key that is incompatible with this number of workers, and why, or None if all keys fit."""
        reasons = ((key, points and points.unfit(workers)) for key, points in self.points().items())
        return next(((key, reason) for key, reason in reasons if reason), None)
