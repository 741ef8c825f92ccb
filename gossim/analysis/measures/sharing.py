"""Let the screen, the figures and the report of one command share what is computed from its results.

A program may edit the tables of its `Results`, so nothing is ever remembered on the object that it holds.
"""

from __future__ import annotations

import copy
from collections.abc import Callable
from functools import wraps
from typing import Concatenate, ParamSpec, TypeVar, cast

Data = TypeVar("Data")
Arguments = ParamSpec("Arguments")
Value = TypeVar("Value")

_MEMO = "_memo"


def sharing(results: Data) -> Data:
    """Return a shallow copy of some results, for which each `shared` function computes only once.

    Copies of that copy, such as one with thinned probes, also get the values of the whole results.
    """
    if _MEMO in vars(results):
        return results
    return sharing_anew(results)


def sharing_anew(results: Data) -> Data:
    """Like `sharing`, for a changed copy that must not get the values of the whole results."""
    original = copy.copy(results)
    vars(original)[_MEMO] = (original, {})
    return original


def shared(function: Callable[Concatenate[Data, Arguments], Value]) -> Callable[Concatenate[Data, Arguments], Value]:
    """Decorate a function of results. Its callers must not change the value that it returns."""

    @wraps(function)
    def remembering(results: Data, /, *args: Arguments.args, **kwargs: Arguments.kwargs) -> Value:
        if _MEMO not in vars(results):
            return function(results, *args, **kwargs)
        original, values = vars(results)[_MEMO]
        call = (function, args, *kwargs.items())
        if call not in values:
            values[call] = function(original, *args, **kwargs)
        return cast(Value, values[call])

    return remembering
