"""Sections of a scenario that name a file, which is read once."""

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
from .table import UnitError

T = TypeVar("T")


class Reading(NamedTuple, Generic[T]):
    """What a file says, and a sentence for each assumption or doubt that may change a number."""

    content: T
    notes: Sequence[str]


class FromFile(Frozen):
    """A section that is refused if its file cannot be read. The notes of the reading are warnings of the scenario."""

    def read(self) -> Reading[Any]:
        """Return what the file says. Raises InputError, which names file and line."""
        raise NotImplementedError

    @model_validator(mode="after")
    def _can_be_read(self) -> Self:
        try_reading(self, self.read)
        return self


def try_reading(section: Frozen, read: Callable[[], object]) -> None:
    """Call `read` if files may be opened, and raise its InputError as pydantic's error about the section or its key."""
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
    """Call `read(file, ...)` only once, unless the file has changed since."""
    known: dict[tuple[Any, ...], T] = {}

    @wraps(read)
    def again(file: str, *more: Any) -> T:
        try:
            stat = os.stat(file)
        except (OSError, ValueError):
            return read(file, *more)
        state = (file, stat.st_dev, stat.st_ino, stat.st_mtime_ns, stat.st_size, more)
        if state not in known:
            known[state] = read(file, *more)
        return known[state]

    return again
