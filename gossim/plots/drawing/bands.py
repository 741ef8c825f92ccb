"""Error bands around a mean over seeds: the range, the standard error, or the confidence interval."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np

from ..style import current_look

CONFIDENCE = 0.95

Ends = tuple[np.ndarray, np.ndarray]
"""The lower and upper bound at each point, computed from values of shape `(seeds, points)`."""


def lowest_to_highest(values: np.ndarray) -> Ends:
    """Return the minimum and maximum over seeds."""
    return np.min(values, axis=0), np.max(values, axis=0)


def standard_error(values: np.ndarray) -> Ends:
    """Return mean ± s/√n for n values, where s² = Σ(x − mean)²/(n − 1)."""
    return _band_around_mean(values, 1.0)


def confidence_interval(values: np.ndarray) -> Ends:
    """Return Student's t interval, mean ± t_{0.975, n−1} s/√n, which assumes n normally distributed values.

    seaborn's built-in interval uses the bootstrap, which is unreliable with as few as three seeds.
    """
    from scipy import stats  # slow to import, and needed only for this band

    seeds = len(values)
    t_quantile = float(stats.t.ppf((1 + CONFIDENCE) / 2, seeds - 1)) if seeds > 1 else 0.0
    return _band_around_mean(values, t_quantile)


def _band_around_mean(values: np.ndarray, multiplier: float) -> Ends:
    mean = np.mean(values, axis=0)
    half_width = multiplier * np.std(values, ddof=1, axis=0) / np.sqrt(len(values)) if len(values) > 1 else 0.0
    return mean - half_width, mean + half_width


BANDS: dict[str, tuple[Callable[[Any], Ends], str]] = {
    "range": (lowest_to_highest, "lowest to highest of"),
    "sem": (standard_error, "mean ± standard error,"),
    "ci95": (confidence_interval, "95% confidence interval of the mean,"),
}
"""For each kind of band, the function that computes its bounds and the caption that precedes the seed count."""


def center() -> str:
    """Return the name of the statistic of the seeds that a line shows."""
    return "median" if current_look().median else "mean"


def band_function() -> Callable[[Any], Ends]:
    """Return the function that computes the bounds of the currently selected kind of band."""
    function, _ = BANDS[current_look().band]
    return function


def band_caption(seeds: str) -> str:
    """Return the caption of the currently selected kind of band, such as `lowest to highest of 3 seeds`."""
    _, caption = BANDS[current_look().band]
    return f"{caption} {seeds} seeds"
