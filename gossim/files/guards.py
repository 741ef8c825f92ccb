"""Refuse paths before anything is read from them or written to them."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ..errors import InputError


def require_writable(path: Path) -> None:
    """Raise InputError for a path to which nothing can be written.

    pyarrow accepts only UTF-8. If there is no folder `new`, there is no `new/..` either, and to create it would leave
    `new` behind.
    """
    try:
        ok = str(path).encode("utf-8").find(0) < 0
    except UnicodeEncodeError:
        ok = False
    if not ok:
        raise InputError(f"{str(path)!a}: cannot be used: the path must be in UTF-8, without NUL")
    for place, part in enumerate(path.parts):
        if part == ".." and not (before := Path(*path.parts[:place])).exists():
            raise InputError(f"{path}: cannot be used: there is no folder {before}")


def reject_symlinks(*paths: Path) -> None:
    """Raise InputError if one of `paths` is a symbolic link, because files elsewhere would be replaced."""
    for path in paths:
        if path.is_symlink():
            raise InputError(f"{path}: is a symbolic link, which is not followed; remove it")


def reject_special_file(path: Path) -> None:
    """Raise InputError if `path` is a device, a pipe or a socket, which a file with the same name would replace."""
    with path_errors(path):
        if path.exists() and not (path.is_file() or path.is_dir()):
            raise InputError(f"{path}: is not a regular file, and would be replaced by one; name another")


def require_suffix(out: Path, *endings: str) -> None:
    """Raise InputError if `--out` does not end in one of these, so that it replaces no other kind of file."""
    if out.suffix not in endings:
        raise InputError(f"--out {out}: must end in {' or '.join(endings)}")


@contextmanager
def path_errors(path: Path) -> Iterator[None]:
    """Turn an error of the operating system within a `with` block into an InputError that names `path`."""
    try:
        yield
    except OSError as error:
        raise InputError(f"{path}: cannot be used: {error.strerror or error}") from None


def require_regular_file(file: str) -> None:
    """Raise InputError if `file` exists and is not a regular file, because reading it might never end."""
    if os.path.exists(file) and not os.path.isfile(file):
        raise InputError(f"{file}: cannot be read: it is not a regular file")
