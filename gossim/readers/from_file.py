"""The base class of scenario sections that name a file, and a cache so that each file is read only once."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import wraps
from typing import Any, Concatenate, Generic, NamedTuple, ParamSpec, Self, TypeVar

from pydantic import model_validator

from ..base.errors import InputError
from ..base.files import trust
from ..base.validation.fields import Frozen
from ..base.validation.violations import broken_at, rule_error
from .matrices.packed import PACKED
from .text.table import UnitError

T = TypeVar("T")
P = ParamSpec("P")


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
            if key:
                raise broken_at((key,), column, rule) from None
            raise rule_error(str(error)) from None
        except InputError as error:
            raise rule_error(str(error)) from None


def within_memory(read: Callable[Concatenate[str, P], T]) -> Callable[Concatenate[str, P], T]:
    """Make `read(file, ...)` raise InputError if the file is within the limits, but too large for the memory."""

    @wraps(read)
    def guarded(file: str, /, *args: P.args, **kwargs: P.kwargs) -> T:
        with suppress(MemoryError):  # leaving this block frees what was read
            return read(file, *args, **kwargs)
        raise InputError(f"{file}: does not fit into the memory; use a smaller file, or allow the process more memory")

    return guarded


def cache_by_file(read: Callable[..., T]) -> Callable[..., T]:
    """Cache the results of `read(file, ...)` until the file changes. Lack of memory becomes an InputError."""
    cache: dict[tuple[Any, ...], T] = {}
    guarded = within_memory(read)

    @wraps(read)
    def cached(file: str, *args: Any) -> T:
        state: tuple[Any, ...] = (file, args)
        if not file.startswith(PACKED):  # which is its own content
            try:
                stat = os.stat(file)
            except (OSError, ValueError):
                return guarded(file, *args)
            state += (stat.st_dev, stat.st_ino, stat.st_mtime_ns, stat.st_size)
        if state not in cache:
            cache[state] = guarded(file, *args)
        return cache[state]

    return cached
