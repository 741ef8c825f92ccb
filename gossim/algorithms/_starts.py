"""Which algorithms can run if each worker has its own start."""

from __future__ import annotations

from ..timing.settings import Settings
from ._base import Algorithm
from ._preview import plain_cluster

MIXING = "dpsgd, gosgd_push or local_sgd"


def _start_apart(settings: Settings) -> bool:
    return settings.workers > 1 and settings.problem is not None and settings.problem.starts_differ


def unfit_starts(algorithm: Algorithm, settings: Settings) -> str | None:
    """Return why the algorithm cannot bring workers with their own starts together, or None if it can."""
    if settings.problem is None or not _start_apart(settings):
        return None
    if settings.problem.model.learns:
        rule = f"so all workers need the same start; with their own starts, use an algorithm such as {MIXING}"
        return f"{algorithm.one_start}, {rule}" if algorithm.one_start else None
    reason = "does not communicate" if algorithm.name == "sgd" else algorithm.one_start
    return f"{reason}, so it cannot average values; use one that mixes parameters, such as {MIXING}" if reason else None


def start_cautions(algorithm: Algorithm, settings: Settings) -> list[str]:
    """Return a warning if the algorithm's server knows the mean of the workers' starts from the beginning."""
    if not (algorithm.servers and _start_apart(settings)):
        return []
    return ["its server starts at the mean of the workers' starts, at no cost, which gives it an advantage over gossip"]


def needs_one_start(algorithm: Algorithm, workers: int) -> bool:
    """Return whether the algorithm, with its hyperparameters, cannot begin with workers that differ."""
    together = plain_cluster(workers)
    assert together.problem is not None
    apart = together.model_copy(update={"problem": together.problem.model_copy(update={"start": "independent"})})
    return bool(algorithm.one_start) or algorithm.unfit(apart) != algorithm.unfit(together)
