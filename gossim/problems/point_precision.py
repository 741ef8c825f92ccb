"""Check that float32 can tell the workers' starts and optima apart. This needs no PyTorch."""

from __future__ import annotations

import numpy as np

from .data._precision import check_float32_points
from .models._formula import Formula
from .settings import ProblemSettings

COMPARED_NUMBERS = 2**18
"""The number of coordinates, over evenly spaced workers, whose rounding to float32 is checked."""


def float32_warnings(settings: ProblemSettings, dim: int, workers: int, seed: int) -> list[str]:
    """Return a warning for each set of points that float32 noticeably moves. Raises InputError if it merges them."""
    sets = _given_points(settings, dim, workers, seed)
    warnings = (check_float32_points(location, points) for location, points in sets.items())
    return [warning for warning in warnings if warning]


def _given_points(settings: ProblemSettings, dim: int, workers: int, seed: int) -> dict[str, np.ndarray]:
    """Return the sets of points `(count, dim)` whose distances a run measures, by their keys in the scenario."""
    given = {}
    if isinstance(settings.model, Formula):
        own = settings.model.points()
        given = {f"problem.model.{key}": own.get(key) for key in (settings.model.start_key, "optimum")}
    if not isinstance(settings.start, str):
        given["problem.start"] = settings.given_start(dim)

    count = min(workers, max(2, COMPARED_NUMBERS // dim))
    chosen = np.linspace(0, workers - 1, count).round().astype(int).tolist()
    sets = {}
    for location, points in given.items():
        if points is not None:
            sets[location] = np.stack(
                [points.of(worker, workers, seed) for worker in (chosen if points.differ else [0])]
            )
    if len(sets) > 1:  # the loss depends on the distance between a start and an optimum
        together = np.concatenate(list(sets.values()))
        sets[" and ".join(sets)] = together
    return sets
