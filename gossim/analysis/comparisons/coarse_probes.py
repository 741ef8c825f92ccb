"""Decide whether the probes are too coarse for a time to the target."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import NamedTuple

import pandas as pd

from ...base.formatting import round_significant
from ...scenario.scenario import Scenario
from ...timing.settings import Settings
from ..measures.averaging import AVERAGING_TIME
from ..measures.censored import median
from ..measures.summary import TIME_TO_TARGET
from .significance import ROUNDING

FEWEST_INTERVALS = 6
"""A time of at most this many intervals says as much about the probes as about the arm."""

MIN_STEPS = 1.5
"""With fewer steps of a worker between two probes, finer ones would show little more."""

SUGGESTED_PROBES = 32


class CoarseProbes(NamedTuple):
    """An `arm`, the `interval_s` of its probes at the target, and an interval `better_s` that resolves its time."""

    arm: Settings
    interval_s: float
    better_s: float


def coarse_probes(
    scenario: Scenario, tasks: pd.DataFrame, time: str, arms: Iterable[str] | None = None
) -> CoarseProbes | None:
    """Return the probes of the fastest of some arms, by default of all, if it reaches the target within few probes.

    `tasks` has the columns of `per_seed`, and `time` is the one that decides.
    """
    arrival = AVERAGING_TIME if time == AVERAGING_TIME else TIME_TO_TARGET
    if arrival not in tasks:
        return None
    by_arm = {arm: tasks[tasks["arm"] == arm] for arm in arms or tasks["arm"].unique()}
    times_s = {arm: median(rows[arrival].to_numpy(dtype=float)) for arm, rows in by_arm.items()}
    reached = [arm for arm, time_s in times_s.items() if 0 < time_s < math.inf]
    if not reached:
        return None

    fastest = min(reached, key=times_s.__getitem__)
    steps_per_s = max(by_arm[arm]["steps_per_s"].max() / scenario.arms[arm].workers for arm in reached)
    step_s = 1 / steps_per_s if steps_per_s > 0 else 0.0
    return coarse_time(scenario, scenario.arms[fastest], times_s[fastest], step_s)


def coarse_time(scenario: Scenario, arm: Settings, time_s: float, step_s: float) -> CoarseProbes | None:
    """Like `coarse_probes`, for an arm's time to the target and the duration of a worker's step."""
    interval_s = arm.probe.grid.interval_s(time_s)
    if not 0 < time_s <= FEWEST_INTERVALS * interval_s * (1 + ROUNDING) or interval_s < MIN_STEPS * step_s:
        return None

    every_s = max(step_s, (time_s - interval_s) / SUGGESTED_PROBES) or interval_s / SUGGESTED_PROBES
    return CoarseProbes(arm, interval_s, round_significant(every_s, 1))
