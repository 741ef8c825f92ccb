"""A lock, so that only one process at a time writes to a directory."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from ..errors import InputError
from .guards import path_errors

LOCK = ".lock"
"""The name of the lock file, which exists while a process writes to the directory.

The lock itself is held by the operating system, so a file left behind by a killed process does not block later runs,
unless the file system has no locks.
"""

LOCKED_MESSAGE = "another gossim is writing here; wait for it to finish or choose another directory with --out"

MARKER_HINT = (
    "; this file system has no locks, so a killed gossim leaves {}: delete that file if no gossim is writing here, on "
    "any host"
)


@contextmanager
def locked(folder: Path, message: str = LOCKED_MESSAGE) -> Iterator[None]:
    """Keep other threads and processes from writing to `folder` until the `with` block ends.

    Raises:
        InputError: With `message` if another thread or process holds the lock, or if the lock cannot be created.
    """
    from filelock import FileLock, SoftFileLock, Timeout

    lock = FileLock(folder / LOCK)
    with path_errors(folder):
        try:
            lock.acquire(timeout=0)
        except Timeout:
            if isinstance(lock, SoftFileLock):  # filelock's fallback, in which the file itself is the lock
                message += MARKER_HINT.format(folder / LOCK)
            raise InputError(f"{folder}: {message}") from None
    try:
        yield
    finally:
        with suppress(OSError):  # Windows cannot delete an open file
            (folder / LOCK).unlink()
        lock.release()
