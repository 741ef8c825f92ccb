"""The numbers that sources report, computed from the tables of one arm and seed."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from ..algorithms._rules import compressions
from ..algorithms.dynamic_averaging import DynamicAveraging
from ..cluster.collectives.base import Link

if TYPE_CHECKING:
    import pandas as pd

    from ..scenario.arm import Arm

Curve = Callable[["pd.DataFrame", "Arm"], np.ndarray]
"""Returns one number for each probe."""


class Measure(NamedTuple):
    """A number that summarizes one arm and seed, from its rows in a `table`. It is NaN if the run ends too early."""

    label: str
    of: Callable[[pd.DataFrame, Arm], float]
    table: str = "probes"


def column(name: str) -> Curve:
    """Return the curve of a column of the probes, which is NaN if the run does not record it."""
    return lambda probes, arm: probes.reindex(columns=[name])[name].to_numpy(dtype=float, na_value=math.nan)


seconds = column("time_s")
loss = column("train_loss")
variance = column("consensus_variance")


def steps(probes: pd.DataFrame, arm: Arm) -> np.ndarray:
    """Return the steps per worker."""
    return column("gradient_steps")(probes, arm) / arm.workers


def resolved_variance(probes: pd.DataFrame, arm: Arm) -> np.ndarray:
    """Return the consensus variance, or NaN where it nears the rounding errors of its first value."""
    values = variance(probes, arm)
    precision = np.finfo(f"float{arm.precision_bits}").eps
    return np.where(values > values[:1] * (100 * precision) ** 2, values, math.nan)


def summed_deviation(probes: pd.DataFrame, arm: Arm) -> np.ndarray:
    """Return the number of workers times their standard deviation in one coordinate."""
    dim = getattr(arm.problem and arm.problem.model, "dim", math.nan)
    return arm.workers * np.sqrt(resolved_variance(probes, arm) / dim)


def dynamic_averages(probes: pd.DataFrame, arm: Arm) -> np.ndarray:
    """Return the number of averages of `dynamic_averaging`: its all-reduces, less the one in each step."""
    algorithm = arm.algorithm
    if not isinstance(algorithm, DynamicAveraging) or compressions(algorithm) or arm.workers == 1 or arm.faults:
        return np.full(len(probes), math.nan)
    messages = algorithm.collective.multi_worker_cost(arm.workers, 1, Link(0.0, 0.0, 0.0)).messages
    return column("messages_sent")(probes, arm) / messages - steps(probes, arm)


def times_logged(label: str, name: str, worker: int) -> Measure:
    """Measure how often a worker has logged a name."""

    def measure(logs: pd.DataFrame, arm: Arm) -> float:
        return float(((logs["name"] == name) & (logs["worker"] == worker)).sum()) or math.nan

    return Measure(label, measure, "logs")


def worst_accuracy(label: str, probes: int) -> Measure:
    """Measure the test accuracy of the worst worker in percent, after averaging each worker's over the last probes."""

    def measure(own_models: pd.DataFrame, arm: Arm) -> float:
        last = own_models.groupby("worker").tail(probes)
        if len(last) < probes * arm.workers:
            return math.nan
        return 100 * float(last.groupby("worker")["test_accuracy"].mean().min())

    return Measure(label, measure, "own_models")


def site_accuracy(site: str) -> Measure:
    """Measure the final test accuracy of the model that a site holds, in percent."""

    def measure(sites: pd.DataFrame, arm: Arm) -> float:
        ends = sites[(sites["site"] == site) & (sites["time_s"] > 0)]
        return 100 * float(ends["own_test_accuracy"].iloc[-1]) if len(ends) else math.nan

    return Measure(f"{site}, %", measure, "sites")


def first_below(label: str, curve: Curve, threshold: float, clock: Curve = steps) -> Measure:
    """Measure the `clock` at the first probe below a threshold."""

    def measure(probes: pd.DataFrame, arm: Arm) -> float:
        below = np.flatnonzero(curve(probes, arm) < threshold)
        return float(clock(probes, arm)[below[0]]) if len(below) else math.nan

    return Measure(label, measure)


def value_at(label: str, curve: Curve, at: float, clock: Curve = steps) -> Measure:
    """Measure a curve at the first probe whose `clock` is `at`."""

    def measure(probes: pd.DataFrame, arm: Arm) -> float:
        return float(next(iter(curve(probes, arm)[clock(probes, arm) == at]), math.nan))

    return Measure(label, measure)


def mean_from(label: str, curve: Curve, first: float, clock: Curve = steps) -> Measure:
    """Measure the mean of a curve over the probes whose `clock` is at least `first`."""

    def measure(probes: pd.DataFrame, arm: Arm) -> float:
        late = curve(probes, arm)[clock(probes, arm) >= first]
        return float(late.mean()) if len(late) else math.nan

    return Measure(label, measure)


def factor(label: str, curve: Curve, first: float, last: float, clock: Curve = steps) -> Measure:
    """Measure the geometric mean of the factor by which a curve changes per unit of the `clock`, between two probes."""
    ends = [value_at(label, curve, at, clock) for at in (first, last)]

    def measure(probes: pd.DataFrame, arm: Arm) -> float:
        before, after = (end.of(probes, arm) for end in ends)
        return float((after / before) ** (1 / (last - first))) if before > 0 else math.nan

    return Measure(label, measure)
