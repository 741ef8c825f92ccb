"""Choose probes that are evenly spaced in time. A growing grid has most of its probes early on."""

from __future__ import annotations

import math

import numpy as np

SHOWN_PROBES = 80
"""The most probes that a figure shows as cells or as bands. More would be too narrow to see, and slow to draw."""


def evenly_spaced(times_s: np.ndarray, most: int | None = None) -> np.ndarray:
    """Return the indices of the probes at the longest interval, and that of the last probe.

    With `most`, the interval is the smallest multiple that leaves about that many probes.
    """
    interval_s = np.diff(times_s).max(initial=0) or 1.0
    if most:
        interval_s *= max(1, math.ceil(round(times_s[-1] / interval_s / most, 6)))
    _, firsts = np.unique(np.floor(times_s / interval_s + 1e-3), return_index=True)
    return np.union1d(firsts, [len(times_s) - 1])
