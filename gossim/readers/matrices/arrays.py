"""Reader for NumPy's `.npy` and `.npz` files, which checks the size of the arrays before it loads them."""

from __future__ import annotations

import math
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from tokenize import TokenError
from typing import IO

import numpy as np

from ...base.errors import InputError
from ...base.files.guards import require_regular_file
from ...base.limits import ARRAY_NUMBERS, ARRAYS_IN_FILE


@contextmanager
def array_errors(file: str, writers: str) -> Iterator[None]:
    """Convert the errors of loading a file to an InputError, which names the functions that write valid files."""
    require_regular_file(file)
    try:
        yield
    except InputError:
        raise
    except OSError as error:
        raise InputError(f"{file}: cannot be read: {error.strerror or error}") from None
    except (ValueError, EOFError, LookupError, OverflowError, TokenError, zipfile.BadZipFile, zlib.error):
        raise InputError(f"{file}: is not a file of numbers from {writers}, or is incomplete") from None


def array_names(file: str) -> list[str] | None:
    """Return the names of the arrays in an `.npz` file, or None if the file has one array without a name."""
    with open(file, "rb") as stream:
        if stream.read(2) != b"PK":
            return None
    with zipfile.ZipFile(file) as archive:
        ARRAYS_IN_FILE.require(len(archive.namelist()), file)
        return [member.removesuffix(".npy") for member in archive.namelist()]


def require_array_size(file: str, names: list[str] | None) -> None:
    """Raise InputError if the headers of the named arrays, or of the only one, state too many numbers in all."""
    if names is None:
        with open(file, "rb") as stream:
            ARRAY_NUMBERS.require(_stated_numbers(stream), file)
        return

    numbers = 0
    with zipfile.ZipFile(file) as archive:
        for name in names:
            with archive.open(f"{name}.npy") as member:
                numbers += _stated_numbers(member)
    ARRAY_NUMBERS.require(numbers, file)


def load_arrays(file: str, names: list[str] | None) -> list[np.ndarray]:
    """Load the named arrays of an `.npz` file or, if `names` is None, the array of an `.npy` file."""
    require_array_size(file, names)
    if names is None:
        return [np.load(file, allow_pickle=False)]
    with np.load(file, allow_pickle=False) as archive:
        return [archive[name] for name in names]


def _stated_numbers(stream: IO[bytes]) -> int:
    """Return the size that the header of an array states. An item of more than 8 bytes counts as several numbers."""
    version = np.lib.format.read_magic(stream)
    read_header = np.lib.format.read_array_header_1_0 if version == (1, 0) else np.lib.format.read_array_header_2_0
    shape, _, dtype = read_header(stream)
    return math.prod(shape) * math.ceil(dtype.itemsize / 8)
