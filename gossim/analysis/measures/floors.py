"""Find the errors of plain averaging that have fallen to the level of rounding errors, where they decide nothing."""

from __future__ import annotations

import math

import numpy as np
import pandas as pd

from ...problems.models.average import Average
from ...problems.points import InFile, Points
from ...rng import Purpose
from ...settings import AGREEMENT
from ...tables.run_data import RunData
from .censored import median
from .records import Floor

ROUNDING_STEPS = 1000
"""Rounding errors can add up to this many times the spacing of the numbers near the largest value."""

FEW_ROUNDING_STEPS = 10
"""An error of this many spacings is at its floor even if it happens to fall, as random exchanges make it do."""

FALLING = 1.5
"""An error is still falling if it has shrunk by this factor over the last tenth of its task."""

SAMPLED_WORKERS = 1024
"""The largest value is taken among at most this many workers, evenly spaced."""


def floors_of(results: RunData) -> dict[str, dict[str, Floor]]:
    """Return the floors of each arm that averages, by measure."""
    scenario = results.scenario
    arms = [name for name, arm in scenario.arms.items() if arm.measures("mean_error")]
    if not arms:
        return {}
    completed = {(entry["arm"], entry["seed"]) for entry in results.manifest["runs"] if entry["status"] == "complete"}
    probes = pd.concat(results.pieces("probes", ["arm", "seed", "time_s", *AGREEMENT]))
    tasks = {task: rows for task, rows in probes.groupby(["arm", "seed"]) if task in completed}

    floors: dict[str, dict[str, Floor]] = {}
    for name in arms:
        by_seed = [tasks[name, seed] for seed in scenario.seeds if (name, seed) in tasks]
        if not by_seed:
            continue
        epsilon = float(np.finfo(f"float{scenario.arms[name].number_bits}").eps)
        spacing = epsilon * _largest_value(results, name, by_seed[0])
        floors[name] = {measure: _floor(by_seed, measure, spacing) for measure in AGREEMENT if spacing}
    return floors


def has_stopped_falling(times_s: np.ndarray, errors: np.ndarray) -> bool:
    """Return whether an error has hardly shrunk over the last tenth of a task."""
    earlier = errors[times_s <= 0.9 * times_s[-1]]
    return bool(earlier.size and FALLING * errors[-1] >= earlier[-1])


def _floor(by_seed: list[pd.DataFrame], measure: str, spacing: float) -> Floor:
    power = 1 if measure == "consensus_distance" else 2
    bound = (ROUNDING_STEPS * spacing) ** power
    level = 10.0 ** math.ceil(math.log10(bound)) if bound else 0.0

    stopped = 0
    times_s = []
    for probes in by_seed:
        errors = probes[measure].to_numpy(dtype=float)
        is_tiny = errors[-1] <= (FEW_ROUNDING_STEPS * spacing) ** power
        stopped += is_tiny or (errors[-1] <= bound and has_stopped_falling(probes["time_s"].to_numpy(), errors))
        times_s.append(probes.loc[errors <= level, "time_s"].min())
    return Floor(bound, 2 * stopped > len(by_seed), level, median(times_s))


def _largest_value(results: RunData, name: str, probes: pd.DataFrame) -> float:
    """Return the largest norm of an arm's initial values, or their spread if they are in a file, which may be gone."""
    scenario = results.scenario
    arm = scenario.arms[name]
    assert arm.problem is not None
    model = arm.problem.model
    assert isinstance(model, Average)
    points = Points(model.values, model.dim, Purpose.START)
    if isinstance(points.source, InFile):
        return math.sqrt(probes["mean_error"].iloc[0])

    workers = np.unique(np.linspace(0, arm.workers - 1, SAMPLED_WORKERS).astype(int)).tolist()
    return max(float(np.linalg.norm(points.of(worker, arm.workers, scenario.seed))) for worker in workers)
