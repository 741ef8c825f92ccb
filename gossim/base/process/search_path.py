"""The folders in which scenarios have their modules.

During a call, they come first on `sys.path`, which helper processes inherit. Between calls, they come last, so that
they do not shadow the modules of the user's script.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

added_folders: set[Path] = set()
"""The folders that are on `sys.path` only because of a scenario."""

_preferred: list[Path] = []
"""The folders of all scenarios so far. The last is searched first."""

_at_front: list[str] = []


def search_first(folder: Path) -> None:
    """Search a folder before all others, in this call and in later ones."""
    if folder not in [Path(entry).resolve() for entry in sys.path]:
        added_folders.add(folder)
        sys.path.append(str(folder))
    with suppress(ValueError):
        _preferred.remove(folder)
    _preferred.append(folder)
    _put_at_front(folder)


def _put_at_front(folder: Path) -> None:
    if Path(sys.path[0]).resolve() != folder:
        sys.path.insert(0, str(folder))
        _at_front.append(str(folder))


@contextmanager
def scenario_folders_first() -> Iterator[None]:
    """Search the folders first within a `with` block, except those that the user has taken off the path."""
    if _preferred:
        on_path = {Path(entry).resolve() for entry in sys.path}
        for folder in filter(on_path.__contains__, _preferred):
            _put_at_front(folder)
    try:
        yield
    finally:
        while _at_front:
            with suppress(ValueError):
                sys.path.remove(_at_front.pop())
