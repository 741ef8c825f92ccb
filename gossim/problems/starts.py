"""Where the workers start: all at the same x⁰, or each at its own point."""

from __future__ import annotations

import json
from functools import lru_cache
from typing import Any, NamedTuple

import numpy as np
from pydantic import BaseModel

from ..base.errors import InputError
from ..base.rng import Purpose
from ..base.validation.violations import broken_at
from .models._formula import Formula
from .points import Points, Source, parse_source
from .settings import ProblemSettings


class PointFunction(NamedTuple):
    """The start of a worker, from the JSON form of a `Source`. Its argument only gives the size and the dtype."""

    source: str
    worker: int
    workers: int
    seed: int

    def vector(self, dim: int) -> np.ndarray:
        """Return the start, `(dim,)`, in float64. It must not be modified."""
        return Points(_source(self.source), dim, Purpose.START).of(self.worker, self.workers, self.seed)


@lru_cache(maxsize=1)
def _source(described: str) -> Source:
    return parse_source(json.loads(described))


class InitialWeightsFunction(NamedTuple):
    """A worker's own initial weights, from the JSON form of a `problem`. Its argument only gives the dtype."""

    problem: str
    worker: int
    seed: int


def start_functions(problem: ProblemSettings | None, workers: int, seed: int) -> list[tuple[Any, ...]]:
    """Return the function that computes the start of each worker, or none if all start at the problem's x⁰."""
    if problem is None or not problem.starts_differ:
        return []
    points = problem.given_start()
    if points and isinstance(points.source, tuple):
        return [PointFunction(json.dumps(row), 0, 1, seed) for row in points.source]
    if points and isinstance(points.source, BaseModel):
        described = points.source.model_dump_json()
        return [PointFunction(described, worker, workers, seed) for worker in range(workers)]
    described = problem.model_dump_json()
    return [InitialWeightsFunction(described, worker, seed) for worker in range(workers)]


def check_points(problem: ProblemSettings, workers: int) -> None:
    """Raise a validation error of the scenario unless its starts, and the model's other points, fit the workers."""
    model = problem.model
    path = ("problem", "start")
    shown = problem.model_dump(mode="json", include={"start"})["start"]
    if isinstance(model, Formula) and (conflict := model.unfit_workers(workers)):
        key, rule = conflict
        raise broken_at(("problem", "model", key), model.model_dump(mode="json")[key], rule)

    if problem.start == "shared":
        return
    if problem.start_from is not None:
        raise broken_at(path, shown, "problem.start_from already gives the start of all workers; remove one of them")
    if isinstance(model, Formula) and model.start_key and model.points()[model.start_key]:
        raise broken_at(path, shown, f"problem.model.{model.start_key} already gives the starts; remove this key")
    if isinstance(model, Formula) and problem.start == "independent":
        rule = f"the model '{model.name}' has no random initial weights; use a mapping such as {{distribution: norm}}"
        raise broken_at(path, shown, rule)

    points = problem.given_start()
    if points and points.dim and (reason := points.unfit(workers)):
        raise broken_at(path, shown, reason)
    if points and model.needs_data and not points.differ:
        raise broken_at(path, shown, "must have one vector per worker; a shared start comes from the model itself")


def require_start_size(problem: ProblemSettings, workers: int, dim: int) -> None:
    """Raise InputError unless the starts fit a model that turned out to have `dim` parameters when it was built."""
    points = problem.given_start(dim)
    if points and (reason := points.unfit(workers)):
        raise InputError(f"problem.start: {reason}")
