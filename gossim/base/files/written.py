"""The record of what gossim has written into a folder, by which it tells its own files from those of the user.

Each line has a digest and a name. A line is appended before its file appears, so that no lock is needed, and a line
that a kill has cut off only keeps a file.
"""

from __future__ import annotations

import hashlib
import os
from contextlib import suppress
from pathlib import Path

from .atomic import RECORD, append_line


def content_digest(content: bytes) -> bytes:
    """Return the SHA-256 of a file's content. CRLF counts as LF, because git and editors convert line endings."""
    return hashlib.sha256(content.replace(b"\r\n", b"\n")).hexdigest().encode()


def is_regular(path: Path) -> bool:
    return path.is_file() and not path.is_symlink()


def recorded_digests(path: Path) -> set[bytes]:
    """Return the digests of all contents that gossim has written under this name."""
    file = path.with_name(RECORD)
    lines = []
    with suppress(OSError):
        if is_regular(file):
            lines = file.read_bytes().splitlines()

    entries = (line.partition(b"  ") for line in lines)
    return {digest for digest, _, name in entries if name == os.fsencode(path.name)}


def is_as_written(file: Path) -> bool:
    """Return whether a file has a content that gossim has written under its name."""
    digests = recorded_digests(file)
    try:
        return bool(digests) and is_regular(file) and content_digest(file.read_bytes()) in digests
    except OSError:
        return False


def record(path: Path, content: bytes) -> None:
    """Record that this content is gossim's under this name. Raises WriteFailed."""
    file = path.with_name(RECORD)
    if os.path.lexists(file) and not is_regular(file):  # a link is not followed, so all files then count as edited
        return

    digest = content_digest(content)
    if digest not in recorded_digests(path):
        append_line(file, digest + b"  " + os.fsencode(path.name))
