"""Choose probes that are evenly spaced in time. A growing grid has most of its probes early on."""

from __future__ import annotations

import math

import numpy as np
import pandas as pd

from ...scenario.scenario import Scenario
from ...timing.settings.measure_names import MEAN_DISTANCE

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


def without_dense_start(scenario: Scenario, probes: pd.DataFrame) -> pd.DataFrame:
    """Keep only evenly spaced probes of each arm whose grid `has_dense_start`, and the last probe of each task.

    The sampled mean distance of a remaining probe then covers the time since the previous remaining one.
    """
    intervals_s = {}
    for name, end_s in probes.groupby("arm")["time_s"].max().items():
        grid = scenario.arms[str(name)].probe.grid
        if grid.has_dense_start:
            intervals_s[name] = grid.interval_s(end_s)
    if not intervals_s:
        return probes

    probes = probes.reset_index(drop=True)
    tasks = [probes["arm"], probes["seed"]]
    multiples = probes["time_s"] / probes["arm"].map(intervals_s).astype(float)
    is_between = (multiples - multiples.round()).abs() > 1e-6
    is_kept = ~(is_between & probes.duplicated(["arm", "seed"], keep="last"))

    if MEAN_DISTANCE in probes and scenario.can_sample_distance:
        lengths_s = probes["time_s"].groupby(tasks).diff().where(probes[MEAN_DISTANCE].notna())
        intervals = [*tasks, is_kept.groupby(tasks).cumsum() - is_kept]
        areas = (lengths_s * probes[MEAN_DISTANCE]).groupby(intervals).transform("sum")
        means = areas / lengths_s.groupby(intervals).transform("sum")
        probes[MEAN_DISTANCE] = means.where(multiples.notna(), probes[MEAN_DISTANCE])
    return probes[is_kept]
