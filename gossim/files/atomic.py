"""Atomic file writes: a file is either replaced completely or left unchanged."""

from __future__ import annotations

import os
import re
import stat
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .guards import reject_special_file

TEMPORARY_NAME = re.compile(r"\.[a-z_]+-[a-z0-9_]{8}\.(html|json|parquet|pdf|png|svg|yaml)")
"""Matches the temporary files that `atomic_path` creates in a run or sweep directory. A killed process leaves them
behind.
"""

REPLACE_TIMEOUT_S = 3.0 if sys.platform == "win32" else 0.0
"""How long to wait for a reader, such as a virus scanner, to close a file. Only Windows cannot replace an open file."""


@contextmanager
def atomic_path(path: Path, lasting: bool = False) -> Iterator[Path]:
    """Yield a temporary path that replaces `path` if the `with` block succeeds, and is removed otherwise.

    If the process is killed, either the old file or the new one remains. After a power failure, however, the new file
    could be empty, because the rename may reach the disk before the content does.

    Args:
        path: The file to write.
        lasting: Whether to flush the content to disk before the rename, so that it survives a power failure.

    Raises:
        InputError: If `path` is a device or a pipe.
    """
    reject_special_file(path)
    descriptor, name = tempfile.mkstemp(dir=path.parent, prefix=f".{path.stem}-", suffix=path.suffix)
    os.close(descriptor)
    temporary = Path(name)
    try:
        yield temporary
        temporary.chmod(0o666 & ~_umask())
        if lasting:
            flush_to_disk(temporary)
        _replace(temporary, path)
        if lasting and os.name == "posix":  # other systems cannot open a directory
            flush_to_disk(path.parent)
    finally:
        temporary.unlink(missing_ok=True)


def _replace(temporary: Path, path: Path) -> None:
    """Rename `temporary` to `path`, retrying for up to REPLACE_TIMEOUT_S while access is denied."""
    deadline_s = time.monotonic() + REPLACE_TIMEOUT_S
    while True:
        try:
            temporary.replace(path)
            return
        except PermissionError as error:
            if not REPLACE_TIMEOUT_S or path.is_dir():
                raise
            if time.monotonic() > deadline_s:
                reason = f"{path.name} is open in another program or is read-only; close it and try again"
                raise PermissionError(error.errno, reason, str(path)) from None
        time.sleep(0.02)


def flush_to_disk(path: Path) -> None:
    """Flush a file or directory to disk, so that it survives a power failure."""
    descriptor = os.open(path, os.O_RDWR if sys.platform == "win32" else os.O_RDONLY)  # Windows needs write access
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def drafts(folder: Path) -> list[Path]:
    """List the temporary files in `folder`. They may be deleted if no process is writing there."""
    return [
        path for path in folder.iterdir() if TEMPORARY_NAME.fullmatch(path.name) and stat.S_ISREG(path.lstat().st_mode)
    ]


def write_text(path: Path, text: str, lasting: bool = False) -> None:
    """Write `text` to `path` atomically, in UTF-8 and with the same line endings on every platform."""
    with atomic_path(path, lasting) as temporary:
        temporary.write_text(text, encoding="utf-8", newline="\n")


_umask_lock = threading.Lock()


def _umask() -> int:
    with _umask_lock:  # concurrent calls could leave the umask at 0
        mask = os.umask(0)
        os.umask(mask)
    return mask
