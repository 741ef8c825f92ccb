"""A custom objective: a function of the parameter vector that needs no data."""

from __future__ import annotations

import inspect
from typing import Annotated, Any, ClassVar, Literal

from pydantic import ConfigDict, model_validator

from ...base.errors import InputError
from ...base.rng import Purpose
from ...base.validation.fields import must
from ...base.validation.violations import broken_at
from ..imported import import_named
from ..points import AnyPoints, Points
from ._formula import Formula

OFFERED = ("worker", "workers", "seed", "training")
"""The arguments that the function receives if it has parameters with these names."""


class Objective(Formula):
    """Your own objective function, which depends only on the parameters x and needs no data.

    The function receives x as a tensor of shape `(dim,)`, and returns a scalar tensor, which autograd differentiates.
    Any further keys that you add to the model are passed as keyword arguments. The function can also declare any of
    these arguments, which gossim then supplies:

    - `worker` is the worker's index, and `workers` is the number of workers.
    - `seed` is the run's seed.
    - `training` is true when gossim computes a gradient, and false when it evaluates the loss.

    The function may draw noise from the global generators of torch and NumPy, which are seeded for each worker and
    step. Evaluations record the mean of the workers' losses. They always use the same random numbers, so that they are
    comparable over time. The batch size has no effect.

    Attributes:
        loss: The function, as `package.module:function`, that maps the parameters x to a scalar loss.
        start: The initial parameters x⁰: one point, or one point per worker. Points can be given inline, read from a
            file or drawn from a distribution. The default is 0.
        gradient_norm: Whether each evaluation also records the norm of the full gradient. The results store it in the
            column `test_gradient_norm`.
    """

    known: ClassVar[bool] = False
    start_key: ClassVar[str] = "start"
    model_config = ConfigDict(extra="allow")
    __pydantic_extra__: dict[str, Any]
    name: Literal["objective"] = "objective"
    loss: Annotated[str, must("package.module:function", lambda name: ":" in name)]
    start: AnyPoints | None = None
    gradient_norm: bool = False

    @property
    def measures(self) -> tuple[str, ...]:  # type: ignore[override]
        if self.gradient_norm:
            return ("train_loss", "test_loss", "test_gradient_norm")
        return ("train_loss", "test_loss")

    @model_validator(mode="after")
    def _reject_offered_names(self) -> Objective:
        for key, value in self.__pydantic_extra__.items():
            if key in OFFERED:
                raise broken_at((key,), value, "is passed to the function by gossim; give this parameter another name")
        return self

    def imported(self) -> Any:
        """Import the function. Raises InputError if the import fails or is not allowed."""
        return import_named("problem.model.loss", self.loss)

    def has_local_objectives(self) -> bool:
        try:
            parameters = inspect.signature(self.imported()).parameters
        except (InputError, TypeError, ValueError):  # it may not be imported, or the run reports what is wrong with it
            return False
        return "worker" in parameters or "workers" in parameters

    def points(self) -> dict[str, Points | None]:
        return {"start": None if self.start is None else Points(self.start, self.dim, Purpose.START)}
