"""The headline on plain averaging, if an error has fallen to the level of rounding errors or to a wrong value."""

from __future__ import annotations

import math
from collections.abc import Iterator

from ...formatting import format_score
from ...settings import Target
from ...tables.run_data import RunData
from ..comparisons.paired_tasks import RunComparison
from .scores import RunScores, Scores

WRONG_VALUE = 10
"""A value is wrong if its squared distance from the true mean is this many times what the target allows."""

SET_A_TARGET = "To compare how fast they converge, set a target, such as `target: {mean_error: 1e-6}`."


def until_converged(scores: RunScores) -> RunScores:
    """Return the scores that a run would have with a target just above the floors of all arms that have converged."""
    floors = [scores.conduct[arm].floors[scores.measure] for arm in scores.comparison.converged(scores.measure)]
    target = Target.model_validate({scores.measure: max(floor.level for floor in floors)})
    results = scores.comparison.results
    scenario = results.scenario.model_copy(update={"target": target})
    return RunScores(RunComparison(RunData(**vars(results) | {"scenario": scenario})))


def wrong_values(scores: Scores) -> Iterator[str]:
    """Name the arms that meet a target on their agreement, but end far from the true mean."""
    target = scores.scenario.target
    if target is None or target.measure not in ("consensus_variance", "consensus_distance"):
        return
    tolerance = target.goal**2 if target.measure == "consensus_distance" else target.goal

    for arm in scores.arms:
        floor = scores.conduct[arm].floors.get("mean_error")
        if floor is None or not math.isfinite(scores.median(arm, scores.comparison.time)):
            continue
        rows = scores.rows(arm)
        squared_bias = (rows["mean_error"] - rows["consensus_variance"]).median()
        if squared_bias > WRONG_VALUE * max(tolerance, floor.bound):
            distance = format_score(math.sqrt(squared_bias))
            yield f"But {scores.quoted(arm)} agrees on a wrong value, which is {distance} away from the true mean."
