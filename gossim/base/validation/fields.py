"""Types for the values in a scenario. They are immutable, strict and finite, and each carries a readable rule."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection
from functools import cache
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Self, Union, get_args

from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Discriminator,
    GetCoreSchemaHandler,
    GetJsonSchemaHandler,
    ModelWrapValidatorHandler,
    Tag,
    ValidationError,
    model_validator,
)
from pydantic_core import core_schema

from ..errors import InputError, did_you_mean
from ..limits import FRAGMENTS
from .bounds import Bounds
from .plain_data import with_declared_types
from .quantities import in_unit_of, unit_of_key
from .violations import broken_at, readable_error, rule_error


class Frozen(BaseModel):
    """Base class of immutable scenario sections. It rejects unknown keys, wrong types and non-finite numbers."""

    model_config = ConfigDict(
        frozen=True,
        extra="forbid",
        strict=True,
        allow_inf_nan=False,
        ser_json_inf_nan="constants",  # an argument of a custom function may be infinite, and must not become None
        protected_namespaces=(),
        defer_build=True,  # there are about a hundred classes, and a scenario uses sixteen
    )

    extra_keys: ClassVar[tuple[str, ...]] = ()
    """Keys that are valid although they are not fields, because they are parsed separately. Used to suggest names."""

    if not TYPE_CHECKING:  # as in pydantic, so that type checkers still reject assignments

        def __setattr__(self, name: str, value: Any) -> None:
            try:
                super().__setattr__(name, value)
            except ValidationError as error:
                kind = error.errors()[0]["type"]
                raise broken_at((name,), value, self._why_frozen(name), kind) from None

    def _why_frozen(self, name: str) -> str:
        return (
            f"{type(self).__name__}.{name}: is frozen; `override` returns a changed scenario, given the full path of "
            "each key, as in `scenario = scenario.override({'workers': 16, 'optimizer.learning_rate': 0.1})`"
        )

    @model_validator(mode="wrap")
    @classmethod
    def _validate_with_readable_errors(cls, data: Any, handler: ModelWrapValidatorHandler[Self]) -> Self:
        try:
            data = _without_units(cls, data)
            try:
                return handler(data)
            except ValidationError as error:
                converted = with_declared_types(cls, data, error)
                if converted is None:
                    raise
            return handler(converted)
        except ValidationError as error:
            problems = error.errors(include_url=False)
            raise readable_error(error.title, problems, cls.model_fields, cls.extra_keys) from None


def _without_units(section: type[Frozen], data: Any) -> Any:
    """Convert the values with units in a section's data, such as `5 ms`, to plain numbers."""
    for key in _keys_with_units(section) if isinstance(data, dict) else ():
        if isinstance(data.get(key), str | list | dict):
            try:
                data = {**data, key: in_unit_of(key, data[key])}
            except InputError as error:
                raise broken_at((key,), data[key], str(error)) from None
    return data


@cache
def _keys_with_units(section: type[Frozen]) -> list[str]:
    """Return the keys that have a unit, except those that accept any string, as a custom algorithm's keys may."""
    kinds = {key: (field.annotation, *get_args(field.annotation)) for key, field in section.model_fields.items()}
    return [key for key in kinds if unit_of_key(key) and str not in kinds[key] and Any not in kinds[key]]


class Must:
    """Type annotation that rejects a value for which `holds` is false, with the message "must be `rule`"."""

    def __init__(self, rule: str, holds: Callable[[Any], bool]):
        self.rule = rule
        self.holds = holds

    def __get_pydantic_core_schema__(self, kind: Any, handler: GetCoreSchemaHandler) -> core_schema.CoreSchema:
        return core_schema.no_info_after_validator_function(self.check, handler(kind))

    def check(self, value: Any) -> Any:
        if not self.holds(value):
            raise rule_error(f"must be {self.rule}")
        return value


def must(rule: str, holds: Callable[[Any], bool]) -> Must:
    return Must(rule, holds)


class OneOf:
    """Type annotation for a string in `names`. Any other is reported as an unknown `kind`, with the nearest name."""

    def __init__(self, kind: str, names: Collection[str]):
        self.kind = kind
        self.names = names

    def __get_pydantic_core_schema__(self, kind: Any, handler: GetCoreSchemaHandler) -> core_schema.CoreSchema:
        return core_schema.no_info_after_validator_function(self.check, handler(kind))

    def __get_pydantic_json_schema__(self, schema: Any, handler: GetJsonSchemaHandler) -> dict[str, Any]:
        return {**handler(schema), "enum": list(self.names)}

    def check(self, value: str) -> str:
        if value not in self.names:
            raise rule_error(f"unknown {self.kind}{did_you_mean(value, self.names)}")
        return value


def named(kind: str, names: Collection[str]) -> OneOf:
    return OneOf(kind, names)


def tagged(*words: str) -> Discriminator:
    """Return a union discriminator with the tags `a number`, `a mapping` and, for the given `words`, `a word`."""

    def tag(value: Any) -> str:
        # These names appear in pydantic's error paths, so they must not be possible keys of the data.
        if isinstance(value, dict | BaseModel):
            return "a mapping"
        return "a word" if isinstance(value, str) and value in words else "a number"

    return Discriminator(tag)


FileName = Annotated[str, AfterValidator(os.path.expanduser)]

Probability = Annotated[float, Bounds("in [0, 1]", ge=0, le=1)]
SomeProbability = Annotated[float, Bounds("in (0, 1]", gt=0, le=1)]
Fraction01 = Annotated[float, Bounds("in [0, 1)", ge=0, lt=1)]
LARGEST_NUMBER = 1e100
"""The maximum time, rate or factor. The clock counts picoseconds, and products of larger numbers would overflow."""
SMALLEST_NUMBER = 1e-100
"""The minimum positive time, rate or factor. Durations computed from a smaller rate would also overflow."""
_NOT_HUGE = Bounds("at most 1e100", le=LARGEST_NUMBER)
_NOT_TINY = Bounds(">= 1e-100", ge=SMALLEST_NUMBER)
Positive = Annotated[float, Bounds("> 0", gt=0)]
NonNegative = Annotated[float, Bounds(">= 0", ge=0)]
PositiveQuantity = Annotated[Positive, _NOT_TINY, _NOT_HUGE]
Quantity = Annotated[NonNegative, _NOT_HUGE]
"""A non-negative time, rate or factor."""
_A_NANOSECOND = Bounds(">= 1e-9, a nanosecond", ge=1e-9)
Lasting = Annotated[float, _A_NANOSECOND, _NOT_HUGE]
Timeout = Annotated[PositiveQuantity, _A_NANOSECOND]
_A_TICK = Bounds(">= 1e-12, a picosecond, the resolution of the clock", ge=1e-12)
AtLeastATick = Annotated[PositiveQuantity, _A_TICK]
LARGEST = 2**62
_BOUNDED = Bounds("at most 2**62", le=LARGEST)

LARGEST_EXACT = 2.0**53
"""A float represents every integer up to this value exactly."""


def _to_integer(value: Any) -> Any:
    """Convert an integral float such as `1e3` to an int, and return anything else unchanged."""
    return int(value) if type(value) is float and value.is_integer() and abs(value) <= LARGEST_EXACT else value


AS_INTEGER = BeforeValidator(_to_integer)
"""Accepts integral floats for an integer. List it after the bounds, so that pydantic combines them with the type."""
Count = Annotated[int, Bounds("an integer >= 1", ge=1), _BOUNDED, AS_INTEGER]
Fragments = Annotated[
    int, Bounds(f"an integer from 1 to {FRAGMENTS.maximum:,}", ge=1, le=FRAGMENTS.maximum), AS_INTEGER
]
Index = Annotated[int, Bounds("an integer >= 0", ge=0), _BOUNDED, AS_INTEGER]

# YAML has only lists, and sections must be immutable. This converts them at once, and thus spares a second validation.
AS_TUPLE = BeforeValidator(lambda value: tuple(value) if isinstance(value, list) else value)
Counts = Annotated[tuple[Count, ...], AS_TUPLE]
Indices = Annotated[tuple[Index, ...], AS_TUPLE]


FOR_ALL = "one for all"
FOR_EACH = "one for each"
"""Tags of the cases of `scalar_or_per_worker`. They appear in pydantic's error paths, so they must not be keys."""


def scalar_or_per_worker(number: Any, word: Any = None) -> Any:
    """Return a type that accepts one `number` for all workers, a list with one per worker, or the Literal `word`."""

    def tag(value: Any) -> str:
        if isinstance(value, str) and value in get_args(word):
            return "a word"
        return FOR_EACH if isinstance(value, list | tuple) else FOR_ALL

    per_worker = Annotated[tuple[number, ...], AS_TUPLE, Tag(FOR_EACH)]
    cases: list[Any] = [Annotated[number, Tag(FOR_ALL)], per_worker]
    if word:
        cases.append(Annotated[word, Tag("a word")])
    return Annotated[Union[tuple(cases)], Discriminator(tag)]  # noqa: UP007


GroupSize = Annotated[int, Bounds("an integer >= 2", ge=2), AS_INTEGER]
