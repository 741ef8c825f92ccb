"""What the page asks an engine to run."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import BaseModel, ConfigDict, Field, ValidationError

from ..base.errors import InputError
from ..base.limits import LAB_CLICKS, LAB_WORKERS
from ..scenario.shared import MAX_SEED

Seconds = Annotated[float, Field(ge=0, le=1e6)]


class Click(BaseModel):
    """An intervention: a worker is slow or stopped, or the link between two is cut. It lasts until `until_s`."""

    model_config = ConfigDict(extra="forbid")
    kind: Literal["slow", "stop", "cut"]
    workers: list[Annotated[int, Field(ge=0, lt=LAB_WORKERS.maximum)]] = Field(min_length=1, max_length=2)
    from_s: Seconds
    until_s: Seconds | None = None


class Request(BaseModel):
    """One run of a lesson's scenario.

    Attributes:
        lesson: The name of the lesson.
        arm: The name of the arm. By default the first.
        seed: The seed. By default the scenario's first.
        values: The value of each control that is not at its default, by key.
        clicks: The interventions.
    """

    model_config = ConfigDict(extra="forbid")
    lesson: str
    arm: str | None = None
    seed: Annotated[int, Field(ge=0, le=MAX_SEED)] | None = None
    values: dict[str, str] = {}
    clicks: list[Click] = Field(default=[], max_length=LAB_CLICKS.maximum)

    @classmethod
    def parse(cls, data: Any) -> Request:
        """Validate a mapping. Raises InputError with the first key that is wrong."""
        try:
            return cls.model_validate(data)
        except ValidationError as error:
            first = error.errors()[0]
            raise InputError(f"{'.'.join(map(str, first['loc'])) or 'request'}: {first['msg']}") from None
