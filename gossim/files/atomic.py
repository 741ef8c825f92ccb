"""Write files completely or not at all."""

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

DRAFT = re.compile(r"\.[a-z_]+-[a-z0-9_]{8}\.(html|json|parquet|pdf|png|svg|yaml)")
"""The names of the temporary files of `atomic_path` in a run or sweep directory. A kill leaves them behind."""

REPLACE_TIMEOUT_S = 3.0 if sys.platform == "win32" else 0.0
"""How long to wait for a reader, such as a virus scanner, to close a file. Only Windows cannot replace an open file."""


@contextmanager
def atomic_path(path: Path, lasting: bool = False) -> Iterator[Path]:
    """Yield a temporary path to write to. It replaces `path` if the `with` block succeeds, and is removed otherwise.

    After a kill, there is either the old file or the new one. After a power cut, the new file could be empty, because
    its name may reach the disk before its content. A `lasting` file is therefore flushed to the disk before it is
    renamed.

    Raises:
        InputError: If `path` is a device or a pipe.
    """
    reject_special_file(path)
    descriptor, name = tempfile.mkstemp(dir=path.parent, prefix=f".{path.stem}-", suffix=path.suffix)
    os.close(descriptor)
    draft = Path(name)
    try:
        yield draft
        draft.chmod(0o666 & ~_umask())
        if lasting:
            to_disk(draft)
        _replace(draft, path)
        if lasting and os.name == "posix":  # other systems cannot open a folder
            to_disk(path.parent)
    finally:
        draft.unlink(missing_ok=True)


def _replace(draft: Path, path: Path) -> None:
    """Rename `draft` to `path`, retrying for up to REPLACE_TIMEOUT_S while access is denied."""
    deadline_s = time.monotonic() + REPLACE_TIMEOUT_S
    while True:
        try:
            draft.replace(path)
            return
        except PermissionError as error:
            if not REPLACE_TIMEOUT_S or path.is_dir():
                raise
            if time.monotonic() > deadline_s:
                reason = f"{path.name} is open in another program or is read-only; close it and try again"
                raise PermissionError(error.errno, reason, str(path)) from None
        time.sleep(0.02)


def to_disk(path: Path) -> None:
    """Flush this file or folder to the disk, so that it survives a power cut."""
    descriptor = os.open(path, os.O_RDWR if sys.platform == "win32" else os.O_RDONLY)  # Windows needs write access
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def drafts(folder: Path) -> list[Path]:
    """List the temporary files in `folder`. They may be deleted if no process is writing there."""
    return [path for path in folder.iterdir() if DRAFT.fullmatch(path.name) and stat.S_ISREG(path.lstat().st_mode)]


def write_text(path: Path, text: str, lasting: bool = False) -> None:
    """Write `text` to `path` atomically, in UTF-8 and with the same line endings on every platform."""
    with atomic_path(path, lasting) as draft:
        draft.write_text(text, encoding="utf-8", newline="\n")


_asking = threading.Lock()


def _umask() -> int:
    with _asking:  # two threads at the same time would leave it at 0
        mask = os.umask(0)
        os.umask(mask)
    return mask
