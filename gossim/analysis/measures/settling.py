"""Find the time after which nothing more happens in plain averaging. Its figures end there."""

from __future__ import annotations

import math
from collections.abc import Collection

import numpy as np
import pandas as pd

from ...tables.run_data import RunData
from .averaging import REMAINING, only_averages, time_from
from .disturbances import disturbances_in
from .floors import floors_of
from .records import Floor
from .sharing import shared
from .solution import ROUNDING_STEPS
from .target import is_met

VALUES_FACTOR = 2
"""The workers' values are shown until this multiple of the longest averaging time."""

MARGIN = 1.15
"""Errors and distances are shown until this multiple of the time at which the last arm reaches its floor."""

FLOOR_FACTOR = 10
"""A squared error has reached its floor within this factor of the highest value in the last tenth of its task."""


def values_end_s(results: RunData, arms: Collection[str]) -> float:
    """Return the time until which a figure shows the workers' values in the first seed. It may be infinite."""
    times_s = []
    for arm in arms:
        probes = results.of_run("probes", arm, results.scenario.seed, ["time_s", "mean_error", "consensus_variance"])
        times_s.append(_settling_time_s(probes) if len(probes) else math.inf)
    return max(VALUES_FACTOR * max(times_s), _disturbed_until_s(results, arms)) or math.inf


@shared
def errors_end_s(results: RunData) -> float:
    """Return the time until which a figure shows errors and distances. It is infinite if one still changes."""
    scenario = results.scenario
    if not only_averages(scenario) or any(entry["status"] != "complete" for entry in results.manifest["runs"]):
        return math.inf

    floors = floors_of(results)
    columns = ["arm", "seed", "time_s", "mean_error", "consensus_variance", "consensus_distance"]
    times_s = [0.0]
    for (arm, _), probes in pd.concat(results.pieces("probes", columns)).groupby(["arm", "seed"]):
        times_s.append(_floor_time_s(probes, floors.get(arm, {}).get("consensus_variance")))
        if scenario.target and scenario.target.measure in probes:
            met = probes[is_met(probes[scenario.target.measure], scenario.target.goal, higher=False)]
            times_s += list(met["time_s"].head(scenario.target.hold_probes))
    return max(MARGIN * max(times_s), _disturbed_until_s(results, scenario.arms)) or math.inf


def _settling_time_s(probes: pd.DataFrame) -> float:
    """Return the averaging time or, after a miss, the time from which the workers stay at one wrong value."""
    times_s = probes["time_s"].to_numpy()
    errors = np.sqrt(probes["mean_error"].to_numpy())
    spreads = np.sqrt(probes["consensus_variance"].to_numpy())
    tolerance = REMAINING * errors[0]

    averaging_s = time_from(times_s, errors <= tolerance)
    if math.isfinite(averaging_s):
        return averaging_s
    return time_from(times_s, (spreads <= tolerance) & (np.abs(errors - errors[-1]) <= tolerance))


def _floor_time_s(probes: pd.DataFrame, floor: Floor | None) -> float:
    """Return the time from which the workers agree up to rounding errors, on a value that no longer moves."""
    if floor is None or not floor.is_reached:
        return math.inf

    times_s = probes["time_s"].to_numpy()
    variances = probes["consensus_variance"].to_numpy()
    errors = probes["mean_error"].to_numpy()
    late = variances[times_s >= 0.9 * times_s[-1]]
    one_spacing = floor.reach / ROUNDING_STEPS**2
    level = min(floor.reach, max(one_spacing, FLOOR_FACTOR * late.max()))

    has_settled = (errors <= floor.reach) | np.isclose(errors, errors[-1], rtol=REMAINING, atol=0)
    return time_from(times_s, (variances <= level) & has_settled)


def _disturbed_until_s(results: RunData, arms: Collection[str]) -> float:
    """Return a time shortly after the last disturbance, or 0 if nothing disturbs the run."""
    disturbances = [each for arm in arms for each in disturbances_in(results, arm)]
    times_s = [time_s for each in disturbances for time_s in each.times_s]
    return MARGIN * max(times_s, default=0.0)
