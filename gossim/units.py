"""Conversion of seconds to clock ticks (picoseconds), and formatting of numbers and byte counts."""

from __future__ import annotations

import math

from .errors import RunError

PER_SECOND = 10**12
"""Ticks per second."""


def ticks(seconds: float) -> int:
    """Convert seconds to an integer number of picoseconds, rounded to the nearest.

    Raises:
        RunError: If `seconds` is negative, infinite or not a number.
    """
    if not 0 <= seconds * PER_SECOND < math.inf:
        raise RunError(f"{seconds} s is not a duration")
    return round(seconds * PER_SECOND)


def format_3_digits(number: float) -> str:
    """Format a number with three significant digits."""
    return f"{float(f'{number:.3g}'):,.12g}"


BYTE_UNITS = {"PB": 1e15, "TB": 1e12, "GB": 1e9, "MB": 1e6, "kB": 1e3}
"""Bytes in each unit, the largest first."""


def byte_unit(largest: float) -> tuple[str, float]:
    """Choose the unit for a column of a table whose largest value is `largest` bytes.

    Returns:
        The unit, and the factor from bytes to it. The unit is MB if the largest value is less than a kB.
    """
    unit = next((unit for unit, size in BYTE_UNITS.items() if largest >= size), "MB")
    return unit, 1 / BYTE_UNITS[unit]


def readable_bytes(size: float) -> str:
    """Format a number of bytes: 1.2 GB, 5.6 TB, or 300 bytes."""
    if size < 1e3:
        return f"{size:.3g} bytes"
    unit, factor = byte_unit(size)
    shown = size * factor
    return f"{shown:.1f} {unit}" if shown < 1e5 else f"{shown:.2g} {unit}"
