"""A cache for values that every worker would compute alike, such as the pairs of a round."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from functools import lru_cache
from typing import TypeVar

from ..base.errors import AlgorithmError
from ..base.process.call_cache import call_cache

Result = TypeVar("Result", bound=Hashable)

CACHED_RESULTS = 16


def computed_once(function: Callable[..., Result], *arguments: Hashable) -> Result:
    """Return `function(*arguments)`, which is computed once for all workers.

    The result must depend only on the arguments, and consist of numbers, strings and tuples. No worker can then modify
    it, so unlike `functools.cache`, this does not rule out the faster ways to run an algorithm.
    """
    cache = call_cache()
    if computed_once not in cache:
        cache[computed_once] = lru_cache(CACHED_RESULTS)(_checked_call)
    result: Result = cache[computed_once](function, *arguments)
    return result


def _checked_call(function: Callable[..., Result], *arguments: Hashable) -> Result:
    result = function(*arguments)
    if not _is_immutable(result):
        raise AlgorithmError("`computed_once`: the result must consist of Python's numbers, strings and tuples")
    return result


def _is_immutable(value: object) -> bool:
    if isinstance(value, tuple):
        return all(map(_is_immutable, value))
    return isinstance(value, int | float | str | None)
