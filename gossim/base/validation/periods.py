"""Periods of an algorithm, which are a number of steps or a number of epochs, as in `period: 10 epochs`."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from fractions import Fraction
from typing import Annotated, Any

from pydantic import BaseModel, GetCoreSchemaHandler, GetJsonSchemaHandler
from pydantic_core import core_schema

from .fields import Count
from .violations import NOT_AN_INTEGER, broken_at, rule_error, truncated_yaml

EPOCHS = r"^\s*(\d{1,18}(?:\.\d{0,18})?|\.\d{1,18})\s*epochs?\s*$"


@dataclass(frozen=True)
class OrEpochs:
    """Type annotation for a count that also accepts a string such as `10 epochs`.

    The string is replaced by an integer before the algorithm runs. If the field counts rounds instead of steps,
    `steps_each` names the field with the number of steps in a round.
    """

    steps_each: str | None = None

    def __get_pydantic_core_schema__(self, kind: Any, handler: GetCoreSchemaHandler) -> core_schema.CoreSchema:
        as_it_is = core_schema.plain_serializer_function_ser_schema(lambda value: value)
        return core_schema.no_info_wrap_validator_function(self.read, handler(kind), serialization=as_it_is)

    def __get_pydantic_json_schema__(self, schema: Any, handler: GetJsonSchemaHandler) -> dict[str, Any]:
        return {"anyOf": [handler(schema), {"type": "string", "pattern": EPOCHS}]}

    @staticmethod
    def read(value: Any, as_count: Any) -> Any:
        if not isinstance(value, str):
            return as_count(value)
        if not _epochs(value):
            raise rule_error("must be an integer, or a positive number of epochs, as in `2 epochs`", NOT_AN_INTEGER)
        return value


def _epochs(text: str) -> Fraction | None:
    match = re.match(EPOCHS, text)
    return Fraction(match[1]) if match else None


def _period_fields(section: type[BaseModel]) -> list[tuple[str, OrEpochs]]:
    fields = section.model_fields.items()
    return [(name, kind) for name, field in fields for kind in field.metadata if isinstance(kind, OrEpochs)]


def reject_keys_for_epochs(section: type[BaseModel], data: Mapping[Any, Any]) -> None:
    """Raise a ValidationError for a key such as `period_epochs`, whose nearest valid key would count steps."""
    for key in data:
        if str(key).endswith("epochs") and key not in section.model_fields and (periods := _period_fields(section)):
            names = [name for name, _ in periods]
            meant = next((name for name in names if name.split("_")[0] in key), names[0])
            raise broken_at((key,), data[key], f"unknown key; write `{meant}: {truncated_yaml(data[key])} epochs`")


def periods_in_epochs(section: Any) -> Iterator[tuple[str, Fraction, str | None]]:
    """Yield the name, the number of epochs and `steps_each` of each field that is given in epochs, rounds last."""
    kinds = [(name, kind) for name, kind in _period_fields(type(section)) if isinstance(getattr(section, name), str)]
    for name, kind in sorted(kinds, key=lambda entry: entry[1].steps_each is not None):
        yield name, _epochs(getattr(section, name)) or Fraction(0), kind.steps_each


def rounds_per_period(section: Any) -> int:
    """Return the length of the period that is given in rounds, or 1 without one. It must not be in epochs."""
    return next((getattr(section, name) for name, kind in _period_fields(type(section)) if kind.steps_each), 1)


Period = Annotated[Count, OrEpochs()]
"""A number of local steps. A scenario may also give it in epochs; a running algorithm always sees an integer."""

Rounds = Annotated[Count, OrEpochs("local_steps")]
"""Like `Period`, for a number of rounds of `local_steps` steps each."""
