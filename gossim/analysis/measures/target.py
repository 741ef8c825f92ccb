"""Find the probe at which a task reaches its target, and what it has spent by the time it has the model."""

from __future__ import annotations

import math
from collections.abc import Iterable
from statistics import median_high
from typing import Any

import numpy as np
import pandas as pd

from ...scenario.estimates.average_cost import NEVER
from ...scenario.scenario import Scenario
from ...tables.manifest import TaskEntry
from ...timing.settings import Target
from ...timing.settings.probe_grid import ProbeGrid
from .final_average import RECORDED, Pieces, charge_at


def is_higher_better(scenario: Scenario, measure: str) -> bool:
    """Return whether higher values of a measure are better.

    If no arm has the measure, as in a timing-only run, the result is True only for `test_accuracy`.
    """
    known = scenario._measure_behind(measure)
    return known.better == "higher" if known else measure == "test_accuracy"


def missed_until_s(ends_s: Any, target: Target, grid: ProbeGrid) -> Any:
    """Return the time before which a task that ends without the target is known not to reach it.

    A target that must hold may already be met in the last probes.

    Args:
        ends_s: The time at which the task ended, or a series of such times.
        target: The target that it missed.
        grid: The times of its probes.
    """
    intervals_s = np.vectorize(grid.interval_s, otypes=[float])(np.nan_to_num(ends_s, posinf=0))
    return np.maximum(ends_s - (target.hold_probes - 1) * intervals_s, 0)


def resolution_s(grid: ProbeGrid, times_s: Iterable[float]) -> float:
    """Return the resolution of an arm's times to the target: the interval at the median of those that it reached."""
    reached_s = [time_s for time_s in times_s if math.isfinite(time_s)]
    return grid.interval_s(median_high(reached_s or [0.0]))


def is_met(values: Any, goal: float, higher: bool) -> Any:
    """Return whether a value, or each of an array, meets a goal. NaN does not."""
    return values >= goal if higher else values <= goal


class Streak:
    """Counts the consecutive probes that meet a target. This class alone decides when a target is reached.

    Args:
        target: The goal, and the number of probes for which it must hold.
        higher: Whether higher values of its measure are better.

    Attributes:
        length: The number of the latest probes that have all met the goal.
    """

    def __init__(self, target: Target, higher: bool):
        self.goal = target.goal
        self.hold_probes = target.hold_probes
        self.higher = higher
        self.length = 0

    def add(self, value: float) -> None:
        """Count the next probe, at which the measure has this value, or NaN if it has none."""
        self.length = self.length + 1 if is_met(value, self.goal, self.higher) else 0

    @property
    def is_held(self) -> bool:
        """Whether the target is reached. Its time is that of the first probe of the streak."""
        return self.length >= self.hold_probes


class TargetDetector:
    """Searches a task's probes, piece by piece, for the first `Streak` that reaches the target.

    Attributes:
        probe: The first probe of that streak, by column, or None if it has not been found.
    """

    def __init__(self, target: Target, higher: bool, pieces: Iterable[pd.DataFrame] = ()):
        self.measure = target.measure
        self.probe: dict[Any, Any] | None = None
        self._streak = Streak(target, higher)
        self._first: dict[Any, Any] | None = None  # the first probe of the current streak
        for chunk in pieces:
            self.add(chunk)

    def add(self, probes: pd.DataFrame) -> None:
        """Continue with the next probes."""
        if self.probe is not None or probes.empty:
            return
        streak = self._streak
        counted = 0
        for value in probes[self.measure].to_numpy(dtype=float).tolist():
            streak.add(value)
            counted += 1
            if streak.is_held:
                break
        if 0 < streak.length <= counted:  # it began in this chunk
            self._first = probes.iloc[counted - streak.length].to_dict()
        if streak.is_held:
            self.probe = self._first

    def spent(self, column: str) -> float:
        """Return the value of a column of `probes` at the target, or NaN if it has not been reached."""
        return math.nan if self.probe is None else float(self.probe[column])


def final_average_entry(scenario: Scenario, entry: TaskEntry, pieces: Pieces) -> TaskEntry:
    """Return what a task that has reached the target adds to its entry in the manifest: the charge for its model.

    The charge is recorded because it may depend on files and code that a reader of the run directory does not have.
    """
    target = scenario.target
    if target is None:
        return {}
    measured = (chunk for chunk in pieces("probes") if target.measure in chunk)
    probe = TargetDetector(target, is_higher_better(scenario, target.measure), measured).probe
    if probe is None:
        return {}
    charge = charge_at(scenario, entry, probe, pieces, target.measure)
    if charge == NEVER:
        return {}
    return {RECORDED: {"start_s": probe["time_s"], **charge._asdict()}}
