"""Values of several seeds, of which some are missing because a task missed its target or diverged."""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike


class Times(NamedTuple):
    """The times that an arm needs to reach a target.

    Attributes:
        seconds: The time in each seed. NaN or infinity marks a missed target.
        resolution_s: The step in which the times were measured, which is the interval between probes.
        missed_until_s: The censoring time: all runs that did not reach the target lasted at least this long.
    """

    seconds: ArrayLike
    resolution_s: float = 0.0
    missed_until_s: float = math.inf


@np.errstate(over="ignore", invalid="ignore")
def median(values: ArrayLike) -> float:
    """Return the median, counting NaN as infinity. It is infinite if at least half of the values are missing."""
    filled = missing_as_infinite(values)
    return float(np.median(filled)) if filled.size else math.inf


def missing_as_infinite(values: ArrayLike) -> np.ndarray:
    numbers = np.asarray(values, dtype=float)
    return np.where(np.isnan(numbers), math.inf, numbers)
