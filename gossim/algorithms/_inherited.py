"""The keys that a custom algorithm inherits from gossim. A later version may have more of them than a stored run."""

from __future__ import annotations

import inspect
from collections.abc import Iterable
from contextlib import suppress
from typing import Annotated, Any

from pydantic import TypeAdapter, ValidationError

from ..process.call_cache import call_cache
from ._base import Algorithm


def is_inherited(cls: type, key: str) -> bool:
    """Return whether a class has a field only because a base class of gossim declares it."""
    owner = next((base for base in cls.__mro__ if key in inspect.get_annotations(base)), cls)
    return owner.__module__.startswith("gossim.")


def expect_in_stored_work(algorithms: Iterable[Algorithm]) -> None:
    """Let the current call read stored algorithms of these names with today's keys, although it imports nothing."""
    for algorithm in algorithms:
        call_cache()[expect_in_stored_work, algorithm.name] = type(algorithm)


def with_current_keys(stored: dict[str, Any]) -> dict[str, Any]:
    """Return the keys of a stored algorithm as this version would store them, if the call expects its class."""
    cls = call_cache().get((expect_in_stored_work, stored["name"]))
    if cls is None:
        return stored

    current = {}
    for key, field in cls.model_fields.items():
        if key in stored:
            current[key] = stored[key]

        is_always_stored = key != "name" and not field.exclude_if
        has_value = key in stored or not field.is_required()
        if not (is_inherited(cls, key) and is_always_stored and has_value):
            continue

        # A section such as `compression` may have gained keys too.
        annotation: Any = Annotated[field.annotation, field]
        adapter = TypeAdapter(annotation)
        with suppress(ValidationError):  # it then differs from the request
            value = adapter.validate_python(stored.get(key, field.get_default(call_default_factory=True)))
            current[key] = adapter.dump_python(value, mode="json")
    return current | {key: value for key, value in stored.items() if key not in current}
