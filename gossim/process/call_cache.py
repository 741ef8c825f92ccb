"""What your own functions return is kept for the length of one call, such as `gossim.run`.

They may return something else in the next, because a file that they read, or their code, has changed meanwhile.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

Kept = dict[Any, Any]

_present: ContextVar[Kept | None] = ContextVar("kept", default=None)

_last: Kept = {}
"""What the last call kept. It is used between two calls, for example to draw the figures of a run."""


def call_cache() -> Kept:
    """Return what has been kept so far. The caller adds to it."""
    found = _present.get()
    return _last if found is None else found


@contextmanager
def one_call() -> Iterator[None]:
    """Begin without anything kept, in a `with` block or a decorated function. An inner one belongs to the outer one."""
    global _last
    if _present.get() is not None:
        yield
        return
    own: Kept = {}
    before = _present.set(own)
    try:
        yield
    finally:
        _last = own
        _present.reset(before)


def one_call_until_the_end() -> None:
    """Let everything that this process does from now on belong to one call."""
    _present.set({})
