"""The trust level that decides whether the modules and files named in a scenario may be used.

A scenario may come from another person, and importing a module that it names executes that module's code.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import NamedTuple


class Trust(NamedTuple):
    """What a scenario is allowed to access.

    Attributes:
        imports: Whether the modules that it names as `package.module:name` may be imported, which runs their code.
        files: Whether the files that it names may be opened.
        downloads: Whether built-in data sets may be downloaded.
    """

    imports: bool = True
    files: bool = True
    downloads: bool = True


OWN = Trust()
"""Full trust: the default, and the level of any scenario that is run."""

_current: ContextVar[Trust] = ContextVar("trust", default=OWN)


def current_trust() -> Trust:
    """Return the trust level of the current context."""
    return _current.get()


@contextmanager
def trusting(trust: Trust) -> Iterator[None]:
    """Apply `trust` to the scenarios that are parsed and the models that are built in the `with` block."""
    token = _current.set(trust)
    try:
        yield
    finally:
        _current.reset(token)


def downloader() -> Callable[..., None] | None:
    """Return the argument of that name for `pooch.retrieve`, which calls it only for a file that is not cached."""

    def refuse(*_: object) -> None:
        raise OSError("this command downloads nothing")

    return None if current_trust().downloads else refuse


IMPORT_HINT = "if you trust it, use --import, or imports=True in Results.open"
"""The hint appended to errors about a module or file that the trust level does not allow."""
