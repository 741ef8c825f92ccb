"""Let the screen, the figures and the report of one command share what is computed from its results.

A program may edit the tables of its `Results`, so nothing is ever remembered on the object that it holds.
"""

from __future__ import annotations

import copy
from collections.abc import Callable
from functools import wraps
from typing import TypeVar, cast

Data = TypeVar("Data")
Value = TypeVar("Value")

_MEMO = "_memo"


def sharing(results: Data) -> Data:
    """Return a shallow copy of some results, for which each `shared` function computes only once.

    Copies of that copy, such as one with thinned probes, also get the values of the whole results.
    """
    if _MEMO in vars(results):
        return results
    original = copy.copy(results)
    vars(original)[_MEMO] = (original, {})
    return original


def shared(function: Callable[[Data], Value]) -> Callable[[Data], Value]:
    """Decorate a function of results. Its callers must not change the value that it returns."""

    @wraps(function)
    def remembering(results: Data) -> Value:
        if _MEMO not in vars(results):
            return function(results)
        original, values = vars(results)[_MEMO]
        if function not in values:
            values[function] = function(original)
        return cast(Value, values[function])

    return remembering
