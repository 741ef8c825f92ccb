"""The traits of a worker's methods, from which gossim infers how an algorithm behaves and how to check its calls.

A generator method needs `yield from`, and one whose annotation says that it returns a `simpy.Event` needs `yield`.
Everything else is declared with `@traits(...)` on the method.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Flag, auto
from typing import Any, TypeVar

Method = TypeVar("Method", bound=Callable[..., Any])


class Trait(Flag):
    """A property of a method of the worker."""

    NONE = 0

    INSTANT = auto()
    """It returns nothing and takes no time, although a newcomer may expect that. `yield` before it is an error."""

    CHECKED = auto()
    """Although it needs no `yield`, its rules are checked, and its calls are counted to detect an endless loop."""

    OPTIONAL_EVENT = auto()
    """It returns an event for which the worker need not wait."""

    RESULT = auto()
    """It needs `yield from`, and is called for its result."""

    AVERAGES = auto()
    """It returns the averages of its arguments, and changes nothing else."""

    WAITS_FOR_ROUND = auto()
    """It waits for the neighbours' messages of a round, for at most its argument `timeout_s`."""

    WAITS_FOR_GROUP = auto()
    """It waits for all members of a group."""

    USES_WEIGHTS = auto()
    """It uses the mixing weights of the topology."""

    LOCAL_WORK = auto()
    """It computes or sleeps. An algorithm that averages without any such call takes no steps."""


def traits(declared: Trait) -> Callable[[Method], Method]:
    """Return a decorator that declares the traits of a method."""

    def declare(method: Method) -> Method:
        vars(method)["traits"] = declared
        return method

    return declare


def traits_of(method: object) -> Trait:
    """Return the declared traits of a method."""
    return getattr(method, "traits", Trait.NONE)
