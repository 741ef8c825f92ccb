"""Notice in a run that workers share state, although their algorithm has passed the search for effects.

The code does not show which object `state.count = 0` refers to, or whether a list is modified.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator, Mapping
from typing import Any

from ...program import Op
from .effects import Effects


class SharedStateError(Exception):
    """The workers share state, so the task must restart without the paths for self-contained algorithms."""


class SharedStateWatch:
    """Watches the objects that all workers can reach for new attributes and modified containers.

    Code that has passed the search cannot delete attributes, so one check finds all assignments since the start.
    `copies` has the task's own containers, by the ids of those in `effects`.
    """

    def __init__(self, effects: Effects, copies: Mapping[int, Any]):
        self._effects = effects
        self._existing = {(id(owner), name) for owner, name in effects.assigned()}
        containers = (copies[id(original)] for original in effects.containers if id(original) in copies)
        self._saved = [(container, copy.copy(container)) for container in containers]

    def check(self) -> None:
        """After any change, delete the new attributes, record the cause, and raise SharedStateError."""
        shared = set()
        for owner, name in self._effects.assigned():
            if (id(owner), name) in self._existing:
                continue
            delattr(owner, name)
            shared.add(f"`{getattr(owner, '__name__', owner)}.{name}`")

        for container, saved in self._saved:
            if _differ(container, saved):
                shared.add(f"a {type(container).__name__} on `self`")

        if shared:
            self._effects.cause = f"the workers share {', '.join(sorted(shared))}"
            raise SharedStateError(self._effects.cause)

    def checked(self, windows: Iterator[list[Op]]) -> Iterator[list[Op]]:
        """Yield the windows of a run, each after a `check`."""
        while True:
            try:
                window = next(windows, None)
            except Exception:  # the shared state may be its cause
                self.check()
                raise
            self.check()
            if window is None:
                return
            yield window


def _differ(container: object, saved: object) -> bool:
    try:
        return container != saved
    except Exception:  # only a new item is compared by value, and a vector has no truth value
        return True
