"""Find the errors of plain averaging that have fallen to the level of rounding errors, where they decide nothing."""

from __future__ import annotations

import math
from collections.abc import Hashable, Mapping

import numpy as np
import pandas as pd

from ...problems.models.average import Average
from ...problems.points import InFile, Points
from ...problems.scoring.metrics import SUBOPTIMALITY
from ...rng import Purpose
from ...settings import AGREEMENT
from ...tables.run_data import RunData
from .censored import median
from .records import Floor
from .summary import TIME_TO_TARGET

ROUNDING_STEPS = 1000
"""Rounding errors can add up to this many times the spacing of the numbers near the largest value."""

FEW_ROUNDING_STEPS = 10
"""An error of this many spacings is at its floor even if it happens to fall, as random exchanges make it do."""

FALLING = 1.5
"""An error is still falling if it has shrunk by this factor over the last tenth of its task."""

SAMPLED_WORKERS = 1024
"""The largest value is taken among at most this many workers, evenly spaced."""


FLOAT32_FLOOR = 1e-6
"""The share of the initial error, about ten times the machine epsilon, below which rounding errors may dominate."""

FLOAT32_LOSS_FLOOR = 1e-9
"""The same for a squared distance, which stops falling once a step is smaller than the spacing of the numbers."""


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


def near_rounding_error(results: RunData, tasks: pd.DataFrame, floors: Mapping[str, Mapping[str, Floor]]) -> list[str]:
    """Return the arms in float32 whose distance from the exact solution has stopped falling at a tiny value."""
    is_small: Mapping[Hashable, bool] | pd.Series
    if any(floors.values()):
        is_small = {arm: each["mean_error"].is_reached for arm, each in floors.items() if each}
    elif SUBOPTIMALITY in tasks:
        probes = pd.concat(results.pieces("probes", ["arm", "seed", "time_s", SUBOPTIMALITY]))
        is_small = {arm: True for (arm, _), task in probes.groupby(["arm", "seed"]) if _stops_near_optimum(task)}
    elif TIME_TO_TARGET in tasks and tasks[TIME_TO_TARGET].notna().all():
        return []  # the final losses decide nothing
    else:
        probes = pd.concat(results.pieces("probes", ["arm", "seed", "train_loss"]))
        is_small = probes.groupby(["arm", "seed"])["train_loss"].apply(_stops_near_zero).groupby("arm").any()
    return [name for name, arm in results.scenario.arms.items() if arm.number_bits == 32 and is_small.get(name)]


def _stops_near_optimum(probes: pd.DataFrame) -> bool:
    errors = np.abs(probes[SUBOPTIMALITY].to_numpy(dtype=float))
    is_tiny = errors[-1] < FLOAT32_FLOOR * errors[0]
    has_crossed_zero = (probes[SUBOPTIMALITY] <= 0).any()
    return bool(is_tiny and (has_crossed_zero or has_stopped_falling(probes["time_s"].to_numpy(), errors)))


def _stops_near_zero(losses: pd.Series) -> bool:
    """Return whether a loss has become tiny, and has not halved over the last fifth of the probes."""
    earlier = losses.iloc[(len(losses) - 1) * 4 // 5]
    return bool(0 < earlier / 2 < losses.iloc[-1] < FLOAT32_LOSS_FLOOR * losses.iloc[0])
