"""Conversion between plain data and the types that a custom algorithm may declare for its fields.

A scenario is written and stored as YAML, which has no tuples, sets, enumerations, paths or dataclasses. In strict mode,
pydantic accepts their plain forms only from JSON, so that is how such a field is read.
"""

from __future__ import annotations

import dataclasses
import json
from collections import deque
from collections.abc import Mapping
from functools import cache
from typing import Annotated, Any

from pydantic import BaseModel, SerializerFunctionWrapHandler, TypeAdapter, ValidationError
from pydantic_core import ErrorDetails, PydanticSerializationError, to_json

from .violations import readable_error

_SEQUENCE_ERRORS = {"list_type", "tuple_type", "set_type", "frozen_set_type", "deque_type"}
_CLASS_ERRORS = {"is_instance_of", "dataclass_exact_type", "ordered_dict_type"}


def with_declared_types(section: type[BaseModel], data: Any, error: ValidationError) -> dict[str, Any] | None:
    """Convert the fields that were rejected because they are in plain form.

    Args:
        section: The class that declares the fields.
        data: The data that it rejected.
        error: The error that it raised.

    Returns:
        The data with these fields converted, or None if there are no such fields.

    Raises:
        ValidationError: If such a field is invalid in another way. The error keeps the problems of the other fields.
    """
    if not isinstance(data, dict):
        return None
    problems = error.errors(include_url=False)
    rejected = {problem["loc"][0] for problem in problems if problem["loc"] and _is_about_plain_form(problem)}
    converted = {}
    invalid = {}
    for key in data:
        if key not in rejected or key not in section.model_fields:
            continue
        try:
            (converted[key],) = _reader(section, key).validate_json(to_json([data[key]]))
        except PydanticSerializationError:  # The value is not plain data, so the first error stands.
            continue
        except ValidationError as other:
            invalid[key] = [problem | {"loc": (key, *problem["loc"][1:])} for problem in other.errors()]
    if invalid:
        replaced = [(key,) for key in (*converted, *invalid)]
        remaining: list[Any] = [problem for problem in problems if problem["loc"][:1] not in replaced]
        for of_key in invalid.values():
            remaining += of_key
        raise readable_error(error.title, remaining, section.model_fields, getattr(section, "extra_keys", ()))
    return data | converted if converted else None


def _is_about_plain_form(problem: ErrorDetails) -> bool:
    if problem["type"] in _SEQUENCE_ERRORS:
        return isinstance(problem["input"], list | tuple)
    if problem["loc"][-1] == "[key]":  # JSON turns the keys of a mapping into strings.
        return isinstance(problem["input"], str)
    return problem["type"] in _CLASS_ERRORS


@cache
def _reader(section: type[BaseModel], key: str) -> TypeAdapter[Any]:
    """Return a validator for a list of values of one field, with the settings of its class."""
    field = section.model_fields[key]
    kind: Any = Annotated[field.annotation, *field.metadata] if field.metadata else field.annotation
    # Without the list, pydantic would refuse settings for a dataclass.
    return TypeAdapter(list[kind], config=section.model_config)


def with_sorted_sets(section: BaseModel, dump: SerializerFunctionWrapHandler) -> Any:
    """Serialize a section, and sort the lists that stand for sets.

    The order of a set of strings differs between processes, and a stored scenario must not.
    """
    return _sorted_like(section, dump(section))


def _sorted_like(value: Any, dumped: Any) -> Any:
    """Return `dumped`, the plain form of `value`, with a sorted list wherever `value` has a set."""
    if isinstance(dumped, list) and isinstance(value, list | tuple | deque | set | frozenset):
        if len(dumped) != len(value):  # A custom serializer wrote it.
            return dumped
        items = [_sorted_like(item, plain) for item, plain in zip(value, dumped, strict=True)]
        return sorted(items, key=json.dumps) if isinstance(value, set | frozenset) else items
    if isinstance(dumped, dict) and isinstance(value, Mapping) and len(dumped) == len(value):
        return {key: _sorted_like(item, dumped[key]) for key, item in zip(dumped, value.values(), strict=True)}
    if isinstance(dumped, dict) and (isinstance(value, BaseModel) or dataclasses.is_dataclass(value)):
        return {key: _sorted_like(getattr(value, key, None), plain) for key, plain in dumped.items()}
    return dumped
