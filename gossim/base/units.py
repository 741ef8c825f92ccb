"""Conversion of seconds to clock ticks (picoseconds)."""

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
    picoseconds = seconds * PER_SECOND
    if not 0 <= picoseconds < math.inf:
        raise RunError(f"{seconds} s is not a duration")
    return round(picoseconds)
