"""Checks that reject unusable paths before anything is read or written."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ..errors import InputError


def require_writable(path: Path) -> None:
    """Raise InputError if `path` cannot be used for output.

    The path must be valid UTF-8, which pyarrow requires. It must not contain `new/..` for a missing directory `new`,
    because creating such a path would leave `new` behind.
    """
    try:
        ok = str(path).encode("utf-8").find(0) < 0
    except UnicodeEncodeError:
        ok = False
    if not ok:
        raise InputError(f"{str(path)!a}: cannot be used: the path must be in UTF-8, without NUL")
    for index, part in enumerate(path.parts):
        if part == ".." and not (parent := Path(*path.parts[:index])).exists():
            raise InputError(f"{path}: cannot be used: there is no folder {parent}")


def reject_symlinks(*paths: Path) -> None:
    """Raise InputError if any path is a symbolic link, because writing through it would replace files elsewhere."""
    for path in paths:
        if path.is_symlink():
            raise InputError(f"{path}: is a symbolic link, which is not followed; remove it")


def reject_special_file(path: Path) -> None:
    """Raise InputError if `path` is a device, a pipe or a socket, which an atomic write would replace."""
    with path_errors(path):
        if path.exists() and not (path.is_file() or path.is_dir()):
            raise InputError(f"{path}: is not a regular file, and would be replaced by one; choose another path")


def require_suffix(out: Path, *suffixes: str) -> None:
    """Raise InputError unless the `--out` path has one of these suffixes, so that no other file type is overwritten."""
    if out.suffix not in suffixes:
        raise InputError(f"--out {out}: must end in {' or '.join(suffixes)}")


@contextmanager
def path_errors(path: Path) -> Iterator[None]:
    """Convert an OSError raised in the `with` block into an InputError that names `path`."""
    try:
        yield
    except OSError as error:
        raise InputError(f"{path}: cannot be used: {error.strerror or error}") from None


def require_regular_file(file: str) -> None:
    """Raise InputError if `file` exists but is not a regular file, because reading it might block forever."""
    if os.path.exists(file) and not os.path.isfile(file):
        raise InputError(f"{file}: cannot be read: it is not a regular file")
