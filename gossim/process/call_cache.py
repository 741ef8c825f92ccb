"""A cache for the results of user-defined functions that lasts for one top-level call, such as `gossim.run`.

Results are not reused in the next call, because the function's code or a file that it reads may have changed.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import wraps
from typing import Any, TypeVar, cast

Cache = dict[Any, Any]
Result = TypeVar("Result")

_current: ContextVar[Cache | None] = ContextVar("call_cache", default=None)

_last: Cache = {}
"""The cache of the most recent call. It is used between calls, for example to draw the figures of a run."""

_of_own_classes: Cache = {}


def call_cache() -> Cache:
    """Return the cache of the current call, as a dictionary that the caller may add to."""
    cache = _current.get()
    return _last if cache is None else cache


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
    cache: Cache = {}
    token = _current.set(cache)
    try:
        yield
    finally:
        _last = cache
        _current.reset(token)
        for cleanup in cache.pop(at_end_of_call, ()):
            cleanup()


def at_end_of_call(cleanup: Callable[[], object]) -> None:
    """Call a function when the current call ends, also after an exception."""
    call_cache().setdefault(at_end_of_call, []).append(cleanup)


def use_process_wide_cache() -> None:
    """Use a single cache for everything that this process does from now on."""
    _current.set({})


def warn_once(message: str) -> None:
    """Log a warning, unless the current call has already logged it."""
    if ("warned", message) not in call_cache():
        call_cache()["warned", message] = True
        logging.getLogger("gossim").warning(message)
