"""The copy of an algorithm that one task runs, so that no state on `self` passes from one task to the next."""

from __future__ import annotations

import copy
from typing import Any, TypeVar

Algorithm = TypeVar("Algorithm")


def namespaces_of(algorithm: object) -> list[dict[str, Any]]:
    """Return the dictionaries that hold an algorithm's fields, and its private and extra attributes."""
    names = ("__dict__", "__pydantic_private__", "__pydantic_extra__")
    namespaces = (getattr(algorithm, name, None) for name in names)
    return [{} if namespace is None else namespace for namespace in namespaces]


def own_copy(algorithm: Algorithm, copies: dict[int, Any]) -> Algorithm:
    """Return a deep copy. `copies` receives the copy of each object, by the id of the original.

    An attribute that cannot be copied, such as an open file, stays shared.
    """
    duplicate = copy.copy(algorithm)
    copies[id(algorithm)] = duplicate
    for namespace in namespaces_of(duplicate):
        for name, value in namespace.items():
            attempt = dict(copies)
            try:
                namespace[name] = copy.deepcopy(value, attempt)
            except Exception:  # a user's object may raise anything
                continue
            copies |= attempt
    return duplicate
