"""Content from Python that a scenario stores as one compressed string, in the place of a list or of a file's name."""

from __future__ import annotations

import base64
import zlib

from ...base.errors import InputError

PACKED = "packed:"
"""The start of a packed string. It continues with base64 of zlib of the content."""

MAX_UNPACKED_BYTES = 2**28

DAMAGED = "is damaged: it is not what gossim stored for an array or a graph from Python"


def pack_bytes(content: bytes) -> str:
    return PACKED + base64.b64encode(zlib.compress(content)).decode()


def unpack_bytes(text: str) -> bytes:
    """Return the content of a packed string. Raises InputError."""
    try:
        content = zlib.decompressobj().decompress(base64.b64decode(text[len(PACKED) :]), MAX_UNPACKED_BYTES)
    except (ValueError, zlib.error):
        raise InputError(DAMAGED) from None
    if len(content) == MAX_UNPACKED_BYTES:
        raise InputError(DAMAGED)
    return content
