"""Describe the known solution of plain averaging or of a quadratic.

A task records this, because its values may be in a file that a reader of the run does not have.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from contextlib import suppress
from statistics import fmean

import numpy as np

from ...base.errors import InputError
from ...cluster.byzantine import sound_workers
from ...problems.models.average import Average
from ...problems.models.quadratic import Quadratic
from ...problems.points import InFile
from ...scenario.arm import Arm
from ...tables.manifest import TaskEntry
from ...tables.run_data import RunData
from .worker_values import worker_values

MAX_WORKERS = 4096
"""Of more workers, this many are sampled, and the true mean is not given."""


ROUNDING_STEPS = 1000
"""Rounding errors can add up to this many times the spacing of the numbers near the largest value."""


def rounding_reach(arm: Arm, magnitude: float) -> np.float64:
    """Return the distance that rounding errors may explain in an arm whose vectors have this norm."""
    return ROUNDING_STEPS * np.float64(np.finfo(f"float{arm.precision_bits}").eps) * magnitude


def solution_of(arm: Arm, seed: int) -> dict[str, float]:
    """Return the `magnitude` of the values or of the optima, or nothing for another problem.

    A quadratic also has the RMS `distance` of the workers' starts from their optima. Plain averaging of one number per
    worker also has the `true_mean` of the workers that are not faulty.
    """
    model = arm.problem.model if arm.problem else None
    if not isinstance(model, Average | Quadratic):
        return {}
    workers = np.linspace(0, arm.workers - 1, min(arm.workers, MAX_WORKERS)).round().astype(int).tolist()
    points = model.points()

    def vector(key: str, worker: int, default: float) -> np.ndarray:
        source = points[key]
        return np.full(model.dim, default) if source is None else source.of(worker, arm.workers, seed)

    if isinstance(model, Average):
        solution = {"magnitude": max(_norm(vector("values", worker, 0)) for worker in workers)}
        if model.dim == 1 and arm.workers <= MAX_WORKERS:
            sound = sound_workers(arm.byzantine, arm.workers, seed)
            solution["true_mean"] = fmean(vector("values", worker, 0).item() for worker in sound)
        return solution

    if not any(source and source.differ for source in points.values()):
        workers = [0]
    distances = [_norm(vector("start", worker, 0) - vector("optimum", worker, 1)) for worker in workers]
    magnitude = max(_norm(vector("optimum", worker, 1)) for worker in workers)
    return {"magnitude": magnitude, "distance": math.hypot(*distances) / math.sqrt(len(distances))}


def stored_solution(results: RunData, entry: TaskEntry) -> Mapping[str, float]:
    """Return the `solution_of` a task. Without a record, it follows from the scenario or the recorded values."""
    if recorded := entry.get("solution"):
        return recorded

    arm = results.scenario.arms[entry["arm"]]
    model = arm.problem.model if arm.problem else None
    if not any(isinstance(value, InFile) for _, value in model or ()):
        return solution_of(arm, entry["seed"])
    if isinstance(model, Average):
        with suppress(InputError):
            return {"magnitude": max(map(_norm, worker_values(results, entry["arm"], entry["seed"])[0]))}
    return {}


def _norm(vector: np.ndarray) -> float:
    """Compute a norm whose bits do not depend on the number of threads, unlike that of BLAS."""
    return math.sqrt(np.square(vector, dtype=float).sum())
