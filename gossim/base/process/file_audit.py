"""Observe which of the user's files this process imports, and which files their code reads.

Python cannot say which modules use one that is already imported, so all of the user's modules count, except the script.
The audit hook is installed when gossim is imported, because a script imports its algorithm before it starts a run.
Python cannot remove the hook, so it stays until the process ends.
"""

from __future__ import annotations

import hashlib
import os
import sys
from contextlib import suppress
from functools import cache
from stat import S_ISREG
from types import FrameType, ModuleType
from typing import Any, NamedTuple

from .user_code import GOSSIM_FOLDER, is_users_file

EDITED = ", edited since its import"
"""Suffix of the digest of a file that has changed since it was imported, so that the earlier code is still running."""

SCRIPTS = ("__main__", "__mp_main__")

_DATA_READERS = os.path.join(GOSSIM_FOLDER, "problems", "data", "")


class _Read(NamedTuple):
    """The digest of a file when a module read it. The module's `spec` changes when it is reloaded."""

    digest: str | None
    module: str
    spec: object


_imported: dict[str, str | None] = {}
_read: dict[str, _Read] = {}
_written: set[str] = set()
_library_modules: dict[str, ModuleType] = {}  # there are thousands, which need to be examined only once


def file_digest(file: str) -> str | None:
    """Return the SHA-256 of a regular file, or None if it cannot be read."""
    with suppress(OSError, ValueError):  # the latter for a name that no file can have
        stat = os.stat(file)
        if S_ISREG(stat.st_mode):
            return _digest(file, (stat.st_dev, stat.st_ino, stat.st_mtime_ns, stat.st_size))
    return None


@cache
def _digest(file: str, version: tuple[int, ...]) -> str:
    with open(file, "rb") as content:
        return hashlib.file_digest(content, "sha256").hexdigest()


def imported_digest(file: str) -> str | None:
    """Return the digest that the file of an imported module had at its import, with EDITED if it has changed since."""
    current = file_digest(file)
    original = _imported.setdefault(file, current)
    return original if original == current else f"{original}{EDITED}"


def imported_files() -> dict[str, str | None]:
    """Return the `imported_digest` of each of the user's modules, by absolute path."""
    files = []
    for name, module in sys.modules.copy().items():
        if _library_modules.get(name) is not module and name not in SCRIPTS and issubclass(type(module), ModuleType):
            file = object.__getattribute__(module, "__dict__").get("__file__")  # `getattr` would load a lazy module
            if isinstance(file, str) and is_users_file(file):
                files.append(os.path.abspath(file))
            elif file:
                _library_modules[name] = module
    return {file: imported_digest(file) for file in files}


def observed_files() -> dict[str, str]:
    """Return the digests of all files as they were loaded. A file that was opened by a relative path keeps it."""
    digests = {}
    for file, read in _read.copy().items():
        if _spec_of(read.module) is read.spec and os.path.abspath(file) not in _written:
            digests[file] = read.digest
    digests |= imported_files()
    return {file: digest for file, digest in digests.items() if digest and os.path.isfile(file)}


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event not in {"open", "exec"}:
        return
    with suppress(OSError, TypeError, ValueError, AttributeError):  # such as a file descriptor in place of a path
        if event == "open":
            _note_access(os.fsdecode(arguments[0]), sys._getframe(1), bool(arguments[2] & (os.O_WRONLY | os.O_CREAT)))
            return
        file = arguments[0].co_filename
        if is_users_file(file) or file in _imported:
            _imported[os.path.abspath(file)] = file_digest(file)
            _note_access(file, sys._getframe(1), writes=False)


def _note_access(file: str, frame: FrameType, writes: bool) -> None:
    module = _accessing_module(frame) if is_users_file(file) else None
    if module is None:
        return
    if writes:
        _written.add(os.path.abspath(file))
    else:
        _read[os.path.normpath(file)] = _Read(file_digest(file), module, _spec_of(module))


def _accessing_module(frame: FrameType | None) -> str | None:
    """Return the user's module for which a frame works, if that module is being imported or was called by gossim."""
    module = None
    while frame:
        code = frame.f_code
        name = frame.f_globals.get("__name__", "")
        if code.co_filename.startswith(_DATA_READERS):  # data may have millions of files, and are hashed by samples
            return None
        if code.co_filename.startswith(GOSSIM_FOLDER):
            return module
        if is_users_file(code.co_filename):
            module = name
        if code.co_name == "<module>" and name not in SCRIPTS and _spec_of(name):
            return module
        frame = frame.f_back
    return None


def _spec_of(module: str) -> object:
    return getattr(sys.modules.get(module), "__spec__", None)


sys.addaudithook(_audit)
