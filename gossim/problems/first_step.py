"""The scores of a problem after one step. They reveal a change in whatever the user's code reads, even in C."""

from __future__ import annotations

import math

from ..base.process.global_rng import GLOBAL_RNG_LOCK
from .build import build
from .device import device_named, repeatable
from .footprint import footprints_unchanged
from .partition import IID
from .problem import Problem
from .settings import Evaluate, ProblemSettings
from .threads import one_thread

SCORED_SAMPLES = 2
STEP_LENGTH = 0.01

TOLERANCE = 1e-4
"""The largest relative difference that counts as rounding."""


def small_problem(settings: ProblemSettings) -> ProblemSettings:
    """Return a problem with the same model, data and loss, which is quick to score, and suits one worker."""
    if settings.data is None:
        return settings
    sizes = settings.data.split_sizes()
    limits = {f"{part}_samples": min(size, SCORED_SAMPLES) or None for part, size in sizes.items()}
    batch_size = settings.batch_size if isinstance(settings.batch_size, int) else SCORED_SAMPLES
    changes = {
        "data": settings.data.model_copy(update={"partition": IID()}),
        "batch_size": min(batch_size, SCORED_SAMPLES, sizes["train"]),
        "evaluate": Evaluate(**limits),
        "start": None,
    }
    return settings.model_copy(update=changes)


def first_step(settings: ProblemSettings, workers: int, dtype: str, device: str) -> str | None:
    """Return the scores of a `small_problem` as text, or None if computing them again gives others."""
    selected = device_named(device)
    with GLOBAL_RNG_LOCK, one_thread(), footprints_unchanged(), repeatable(selected, dtype):
        problem = build(settings, workers, 0, dtype, selected).for_checks()
        first = _scores(problem)
        return first if are_same(first, _scores(problem)) else None


def _scores(problem: Problem) -> str:
    start = problem.initial()
    gradient = problem.gradient(start, 0, 0)
    norm = float(gradient.norm())
    moved = start - STEP_LENGTH / (norm or 1.0) * gradient

    scores = [score for score in problem.losses(moved).columns().values() if score is not None]
    return " ".join(f"{value:.7g}" for value in (norm, *scores))


def are_same(first: str, second: str) -> bool:
    """Return whether two results of `first_step` differ only by rounding. A malformed one matches nothing."""
    try:
        pairs = list(zip(first.split(), second.split(), strict=True))
        return all(one == other or math.isclose(float(one), float(other), rel_tol=TOLERANCE) for one, other in pairs)
    except ValueError:
        return False
