"""Widen a grid of values for one hyperparameter when the best value lies at its edge."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any

from ...base.formatting import round_significant
from ...scenario.vary import edge

MAX_ROUNDS = 8
"""The maximum number of times that a grid is widened. An optimum beyond that suggests a different problem."""

STEP_TOLERANCE = 0.05
"""The share of its step by which rounding may move a new value."""


def beyond(values: Sequence[Any], best: Any) -> float | None:
    """Return the value to try next if `best` lies at an edge of the grid.

    It repeats the last step towards that edge: as a factor if all values are positive, and otherwise as a difference.
    The result is None if `best` is not at an edge, or if the step gives no new finite value. The caller must check that
    the hyperparameter allows the value.
    """
    side = edge(values, best)
    if side is None:
        return None
    before, last = sorted(values, reverse=side == "lowest")[-2:]
    extrapolated = last * (last / before) if min(values) > 0 else last + (last - before)
    if all(isinstance(value, int) for value in values):
        return round(extrapolated) if round(extrapolated) != last else None
    if not math.isfinite(extrapolated):
        return None

    # Close values, such as 0.99 and 0.999, need more digits.
    candidates = [round_significant(extrapolated, digits) for digits in range(3, 7)]
    allowed_error = STEP_TOLERANCE * abs(extrapolated - last)
    return next((value for value in candidates if abs(value - extrapolated) <= allowed_error), candidates[-1])
