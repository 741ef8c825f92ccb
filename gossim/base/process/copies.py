"""Copies of objects that cannot be imported, such as lambdas and modules, under names that a scenario can store.

The copies live in the memory of this process. A run directory has only their names.
"""

from __future__ import annotations

import pickle
import re
from collections.abc import Callable
from functools import partial
from typing import Any

DIGITS = 16
SUFFIX = re.compile(rf"__[0-9a-f]{{{DIGITS}}}\b")
"""The end of the name of a copy: a digest of its code and of the values that it uses."""


UNKNOWN = "unknown "
"""Prefix of the digest of a value that cannot be pickled. It matches no other digest."""

WITHOUT_CODE = "gossim.objects"
"""The module in the name of a copy that uses none of the user's code."""

COPIES: dict[str, Callable[[], Any]] = {}
"""A function that returns each object, by `module:name`."""


class PartlyNamed:
    """An object of which only the `identity` can affect results, and so only that enters its name and its digests."""

    identity: object


def identity_of(value: Any) -> Any:
    return value.identity if isinstance(value, PartlyNamed) else value


def is_copy(name: str) -> bool:
    return bool(SUFFIX.search(name))


def named_copy(value: Any, label: str, is_data: bool = False) -> str:
    """Copy an object with the current values of all that it uses, and return the copy's `module:label__digest`.

    Other code or other values give another name, so a stored run is never mistaken for theirs. The module is one of
    the user's that the object needs, so that the user's files become part of the run's identity.

    Raises:
        Exception: Any error of pickling these values.
    """
    from .pickles import Snapshot, describe_content  # imports cloudpickle

    digest, modules = describe_content(identity_of(value))
    module = "__main__" if "__main__" in modules else min(modules, default=WITHOUT_CODE)
    name = f"{module}:{label.strip('<>')}__{digest[:DIGITS]}"
    COPIES[name] = Snapshot(value, is_data).load
    return name


def named_state(cls: type, state: dict[str, Any]) -> str:
    """Name the pair of a class and some attributes of its instance."""
    from .pickles import describe_content  # imports cloudpickle

    name = f"{cls.__module__}:{cls.__name__}__{describe_content(state)[0][:DIGITS]}"
    COPIES[name] = lambda: (cls, state)
    return name


def named_reference(value: Any, label: str) -> str:
    """Name an object that cannot be copied. The name says nothing about its content."""
    name = f"{WITHOUT_CODE}:{label}__{len(COPIES):0{DIGITS}x}"
    COPIES[name] = lambda: value
    return name


def define_copies(pickles: dict[str, bytes]) -> None:
    """Register the copies that the parent process has sent."""
    for name, content in pickles.items():
        COPIES[name] = partial(pickle.loads, content)
