"""Arrays in an uncompressed `.npz` file, mapped into memory, so that only what is read takes memory.

`numpy.load(mmap_mode="r")` maps `.npy` files, but ignores the option for `.npz`.
"""

from __future__ import annotations

import math
import zipfile

import numpy as np

PIECE_BYTES = 2**24
LOCAL_HEADER_BYTES = 30
"""The size of a zip member's header before its name and extra field, whose lengths are in the last four bytes."""
_HEADERS = {(1, 0): np.lib.format.read_array_header_1_0, (2, 0): np.lib.format.read_array_header_2_0}


def shape_of(file: str, name: str) -> tuple[int, ...]:
    """Read the shape of an array from its header. Return `()` if it is missing or has an unknown format."""
    with zipfile.ZipFile(file) as archive:
        if f"{name}.npy" not in archive.NameToInfo:
            return ()
        with archive.open(f"{name}.npy") as content:
            read_header = _HEADERS.get(np.lib.format.read_magic(content))
            return read_header(content)[0] if read_header else ()


def map_array(file: str, name: str) -> np.memmap | None:
    """Memory-map an array of an `.npz` file read-only. `numpy.load` ignores `mmap_mode` for `.npz` files.

    Returns:
        The array, or None if it cannot be mapped because it is compressed, empty or in an unknown format.

    Raises:
        zipfile.BadZipFile: If its checksum is wrong.
    """
    with zipfile.ZipFile(file) as archive:
        member = archive.NameToInfo.get(f"{name}.npy")
        if member is None or member.compress_type != zipfile.ZIP_STORED:
            return None
        with archive.open(member) as content:
            while content.read(PIECE_BYTES):
                pass  # zipfile verifies the checksum at the end of the member
    with open(file, "rb") as content:
        content.seek(member.header_offset)
        header = content.read(LOCAL_HEADER_BYTES)
        begin = content.tell() + sum(int.from_bytes(header[place : place + 2], "little") for place in (26, 28))
        content.seek(begin)
        read_header = _HEADERS.get(np.lib.format.read_magic(content))
        if read_header is None:
            return None
        shape, by_columns, dtype = read_header(content)
        offset = content.tell()
    if dtype.hasobject or not shape or 0 in shape:
        return None
    if offset + math.prod(shape) * dtype.itemsize > begin + member.file_size:
        return None
    return np.memmap(file, dtype, "r", offset, shape, "F" if by_columns else "C")
