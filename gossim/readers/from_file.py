"""The base class of scenario sections that name a file, and a cache so that each file is read only once."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from functools import wraps
from typing import Any, Generic, NamedTuple, Self, TypeVar

from pydantic import model_validator

from ..errors import InputError
from ..files import trust
from ..schema.fields import Frozen
from ..schema.violations import broken_at, rule_error
from .text.table import UnitError

T = TypeVar("T")


class Reading(NamedTuple, Generic[T]):
    """The parsed content of a file, and a note for each assumption or ambiguity that may affect the results."""

    content: T
    notes: Sequence[str]


class FromFile(Frozen):
    """A section that is invalid if its file cannot be read. The reader's notes become warnings of the scenario."""

    def read(self) -> Reading[Any]:
        """Return the parsed file. Raises InputError, whose message names the file and line."""
        raise NotImplementedError

    @model_validator(mode="after")
    def _can_be_read(self) -> Self:
        try_reading(self, self.read)
        return self


def try_reading(section: Frozen, read: Callable[[], object]) -> None:
    """Call `read` if files may be opened, and convert an InputError to a validation error of the section or key."""
    if trust.current_trust().files:
        try:
            read()
        except UnitError as error:
            column, rule = error.args
            key = next((key for key, value in section if value == column), None)
            raise (broken_at((key,), column, rule) if key else rule_error(str(error))) from None
        except InputError as error:
            raise rule_error(str(error)) from None


def cache_by_file(read: Callable[..., T]) -> Callable[..., T]:
    """Cache the results of `read(file, ...)` until the file changes."""
    cache: dict[tuple[Any, ...], T] = {}

    @wraps(read)
    def cached(file: str, *args: Any) -> T:
        try:
            stat = os.stat(file)
        except (OSError, ValueError):
            return read(file, *args)
        state = (file, stat.st_dev, stat.st_ino, stat.st_mtime_ns, stat.st_size, args)
        if state not in cache:
            cache[state] = read(file, *args)
        return cache[state]

    return cached
