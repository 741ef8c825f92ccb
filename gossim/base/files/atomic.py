"""All changes to output directories. A file is either replaced completely or left unchanged.

Every function here raises `WriteFailed` if the file system refuses a change. Callers write the file that marks their
work as complete last, and invalidate it first, so that a command can be repeated after a failure at any point.
"""

from __future__ import annotations

import os
import re
import shutil
import stat
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from ..errors import RunError
from .guards import reject_special_file

OF_FILE_MANAGERS = (".DS_Store", "._.DS_Store", ".localized", ".directory", "Thumbs.db", "desktop.ini")

RECORD = ".gossim-written"
"""The file in which `gossim.base.files.written` records what gossim has written into a folder."""

TEMPORARY_NAME = re.compile(
    r"\..+-[a-z0-9_]{8}\.(csv|html|json|parquet|part|pdf|png|safetensors|svg|tex|yaml)|\.advice-[a-z0-9_]{8}\.txt"
)
"""Matches the temporary files that `atomic_path` creates in an output directory, which a killed process leaves."""

REPLACE_TIMEOUT_S = 3.0 if sys.platform == "win32" else 0.0
"""How long to wait for a reader, such as a virus scanner, to close a file. Only Windows cannot replace an open file."""


class WriteFailed(OSError, RunError):
    """A file or folder cannot be changed, for example because the disk is full.

    Code that can do without the file catches it as an OSError. Otherwise it ends the command like any RunError.
    """

    def __init__(self, path: Path, verb: str, number: int | None, reason: str):
        RunError.__init__(self, f"{path}: cannot be {verb}: {reason}")
        self.errno = number
        self.strerror = reason
        self.filename = str(path)
        self.verb = verb

    def __str__(self) -> str:
        return str(self.args[0])

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.filename, self.verb, self.errno, self.strerror)


@contextmanager
def _changing(path: Path, verb: str) -> Iterator[None]:
    """Convert an OSError raised in the `with` block into a WriteFailed that names `path`."""
    try:
        yield
    except WriteFailed:
        raise
    except OSError as error:
        raise WriteFailed(path, verb, error.errno, error.strerror or str(error)) from None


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
        WriteFailed: If the file cannot be written, including any OSError in the `with` block.
    """
    reject_special_file(path)
    with _changing(path, "written"):
        descriptor, name = tempfile.mkstemp(dir=path.parent, prefix=f".{path.stem}-", suffix=path.suffix)
        os.close(descriptor)
        temporary = Path(name)
        try:
            yield temporary
            temporary.chmod(0o666 & ~_umask())
            if lasting:
                flush_to_disk(temporary)
            _replace(temporary, path)
        except BaseException:
            with suppress(OSError):  # the first error names the cause
                temporary.unlink()
            raise
        if lasting and os.name == "posix":  # other systems cannot open a directory
            flush_to_disk(path.parent)


@contextmanager
def atomic_folder(path: Path) -> Iterator[Path]:
    """Yield an unused path at which to build a folder, which replaces `path` if the `with` block succeeds.

    The caller must hold the lock of the directory, because the temporary path is always the same.
    """
    temporary = path.with_name(f".{path.name}.draft")
    make_folder(path.parent)
    delete(temporary)
    with _changing(path, "written"):
        try:
            yield temporary
            temporary.mkdir(exist_ok=True)
            delete(path)
            _replace(temporary, path)
        except BaseException:
            shutil.rmtree(temporary, ignore_errors=True)
            raise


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


def contents(folder: Path) -> set[Path]:
    """Return what a folder holds, apart from temporary files, its record and the hidden files of file managers."""
    return {path for path in folder.iterdir() if path.name not in (*OF_FILE_MANAGERS, RECORD)} - set(drafts(folder))


def visible_contents(folder: Path) -> set[Path]:
    """Like `contents`, without any name that begins with a dot. The folder need not exist."""
    return {path for path in folder.glob("[!.]*") if path.name not in OF_FILE_MANAGERS}


def drafts(folder: Path) -> list[Path]:
    """List the temporary files in `folder`. They may be deleted if no process is writing there."""
    return [
        path for path in folder.iterdir() if TEMPORARY_NAME.fullmatch(path.name) and stat.S_ISREG(path.lstat().st_mode)
    ]


def delete_drafts(*folders: Path) -> None:
    """Delete the temporary files in those of these folders that exist. No process may be writing there."""
    for folder in folders:
        with _changing(folder, "written"):
            if folder.is_dir():
                delete(*drafts(folder))


def delete(*paths: Path) -> None:
    """Delete those of these files and folders that exist, in order. Links are deleted, but not their targets."""
    for path in paths:
        with _changing(path, "deleted"):
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            elif os.path.lexists(path):
                path.unlink()


def rename(path: Path, target: Path) -> None:
    """Move a file or a folder to a path that does not exist."""
    with _changing(path, "moved"):
        path.rename(target)


def link(path: Path, target: Path) -> None:
    """Give a file a second name, or copy it if the file system cannot. Files are only replaced, never modified."""
    make_folder(target.parent)
    delete(target)
    try:
        os.link(path.resolve(), target)
    except OSError:
        copy(path, target)


def copy(path: Path, target: Path) -> None:
    """Copy a file atomically."""
    with atomic_path(target) as temporary:
        shutil.copyfile(path, temporary)


def make_folder(path: Path) -> None:
    """Create a folder and its parents, unless they exist."""
    with _changing(path, "created"):
        path.mkdir(parents=True, exist_ok=True)


def write_text(path: Path, text: str, lasting: bool = False) -> None:
    """Write `text` to `path` atomically, in UTF-8 and with the same line endings on every platform."""
    with atomic_path(path, lasting) as temporary:
        temporary.write_text(text, encoding="utf-8", newline="\n")


def append_line(path: Path, line: bytes) -> None:
    """Append a line to a file, which is created if necessary. A line that an earlier failure has cut off is ended."""
    with _changing(path, "written"), path.open("a+b") as file:
        file.seek(max(0, file.tell() - 1))
        start = b"" if file.read() in (b"", b"\n") else b"\n"
        file.write(start + line + b"\n")


_umask_lock = threading.Lock()


def _umask() -> int:
    with _umask_lock:  # concurrent calls could leave the umask at 0
        mask = os.umask(0)
        os.umask(mask)
    return mask
