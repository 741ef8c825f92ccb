"""The cache and the state of one top-level call, such as `gossim.run`.

The cache holds only what can be computed again, such as the results of user-defined functions. They are not reused in
the next call, because the function's code or a file that it reads may have changed.
"""

from __future__ import annotations

import logging
import zlib
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import wraps
from typing import Any, TypeVar, cast

from .search_path import scenario_folders_first

Cache = dict[Any, Any]
Result = TypeVar("Result")
State = TypeVar("State")


@dataclass
class _Call:
    cache: Cache = field(default_factory=dict)
    states: dict[type, object] = field(default_factory=dict)
    occasions: set[Hashable] = field(default_factory=set)
    cleanups: list[Callable[[], object]] = field(default_factory=list)
    pool_warnings: Any = None


_current: ContextVar[_Call | None] = ContextVar("call", default=None)

_last = _Call()
"""The most recent call. It is used between calls, for example to draw the figures of a run."""

_of_own_classes: Cache = {}


def _call() -> _Call:
    return _current.get() or _last


def call_cache() -> Cache:
    """Return the cache of the current call, as a dictionary that the caller may add to."""
    return _call().cache


def call_state(kind: type[State]) -> State:
    """Return the current call's only object of a class, which is created on first use."""
    states = _call().states
    if kind not in states:
        states[kind] = kind()
    return cast(State, states[kind])


def is_first_time(occasion: Hashable) -> bool:
    """Return True only the first time that the current call asks about an occasion, such as a warning."""
    occasions = _call().occasions
    is_new = occasion not in occasions
    occasions.add(occasion)
    return is_new


def is_in_call() -> bool:
    return _current.get() is not None


def cache_for_class(kind: type) -> Cache:
    """Return the cache for facts about a class. It outlasts the call only for the classes of gossim.

    In a notebook, a user's class can stay the same object while a function or a global that it uses is redefined.
    """
    return _of_own_classes if kind.__module__.startswith("gossim.") else call_cache()


def cached_for_class(function: Callable[[type], Result]) -> Callable[[type], Result]:
    """Decorate a function of a class, so that its result is kept in `cache_for_class`."""

    @wraps(function)
    def cached(kind: type) -> Result:
        cache = cache_for_class(kind)
        if (function, kind) not in cache:
            cache[function, kind] = function(kind)
        result: Result = cache[function, kind]
        return result

    return cached


def cached_for_object(owner: object, key: Hashable, compute: Callable[[], Result]) -> Result:
    """Compute a fact about one object, such as an arm, only once per call. The object need not be hashable."""
    cache = call_cache()
    if (key, id(owner)) not in cache:
        cache[key, id(owner)] = owner, compute()  # holds the object, so its id is not reused
    return cast(Result, cache[key, id(owner)][1])


@contextmanager
def one_call() -> Iterator[None]:
    """Start with an empty cache for a `with` block or a decorated function. Nested uses share the outermost cache."""
    global _last
    if _current.get() is not None:
        yield
        return
    call = _Call()
    token = _current.set(call)
    try:
        with scenario_folders_first():
            yield
    finally:
        _last = call
        _current.reset(token)
        while call.cleanups:
            cleanup = call.cleanups.pop(0)
            cleanup()


def at_end_of_call(cleanup: Callable[[], object]) -> None:
    """Call a function when the current call ends, also after an exception."""
    _call().cleanups.append(cleanup)


def use_process_wide_cache(pool_warnings: Any = None) -> None:
    """Use a single cache for everything that this process does from now on.

    `pool_warnings` is an array that all processes of a pool share. It has the checksums of their warnings, and 0 in
    its free slots.
    """
    _current.set(_Call(pool_warnings=pool_warnings))


def warn_once(message: str) -> None:
    """Log a warning, unless the current call, or another process of its pool, has already logged it."""
    if is_first_time((warn_once, message)) and _is_first_in_pool(message):
        logging.getLogger("gossim").warning(message)


def _is_first_in_pool(message: str) -> bool:
    shared = _call().pool_warnings
    if shared is None:
        return True

    checksum = zlib.crc32(message.encode(errors="replace"))
    with shared.get_lock():
        checksums = shared[:]
        if checksum not in checksums and 0 in checksums:
            shared[checksums.index(0)] = checksum
    return checksum not in checksums


def log_warnings(warnings: list[str]) -> None:
    """Log warnings to the `gossim` logger. By default, Python prints them on the standard error stream."""
    for warning in warnings:
        logging.getLogger("gossim").warning("%s", warning)
