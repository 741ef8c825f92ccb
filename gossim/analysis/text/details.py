"""The sentences about consensus in `--details`: that Σα stayed 1, and what the consensus distance is."""

from __future__ import annotations

import math

import pandas as pd

from ...formatting import join_truncated
from ..measures.run import MeasuredRun


def weight_note(run: MeasuredRun) -> str | None:
    """Say in which arms Σα stayed 1 at every probe. The diagnosis names the arms in which it did not."""
    errors = {
        arm: each.weights.error for arm, each in run.diagnostics.items() if each.weights and each.weights.stayed_one
    }
    if not errors:
        return None
    return (
        f"Σα, the sum of the mixing weights including those in flight, stayed 1 at every probe of "
        f"{join_truncated(list(errors))} (largest error {max(errors.values()):.2g})."
    )


def distance_note(run: MeasuredRun, summary: pd.DataFrame) -> str | None:
    """Define the consensus distance of the `summary`. Returns None unless it was measured for several workers."""
    distances = summary["consensus_distance"].dropna()
    arms = {str(name): run.scenario.arms[str(name)] for name in distances.index}
    clusters = [arm for arm in arms.values() if arm.workers > 1]
    if not clusters:
        return None

    mean = "their mean"
    if by_samples := [name for name, arm in arms.items() if arm.problem and arm.problem.weighting != "equal"]:
        where = "" if len(by_samples) == len(arms) else f" in {join_truncated(by_samples)}"
        mean = f"their mean, weighted by samples{where}"

    exclusions = {
        "are down": run.is_real or any(arm.faults for arm in clusters),
        "are faulty": any(arm.byzantine for arm in clusters),
        "sit out": any(arm.algorithm.training_at_once(arm.workers) < arm.workers for arm in clusters),
    }
    excluded = " or ".join(words for words, applies in exclusions.items() if applies)
    workers = f"the workers, except those that {excluded}" if excluded else "the workers"
    definition = (
        f"The consensus distance is the mean of ‖x_m − x̄‖₂ over {workers}, "
        f"where x_m are a worker's parameters and x̄ is {mean}"
    )

    first = next((name for name in arms if 0 < distances[name] < math.inf), None)
    problem = arms[first].problem if first else None
    parameters = problem.parameters() if problem else None
    if first is None or parameters is None or parameters == 1:
        return f"{definition}."
    distance = distances[first]
    each = distance / math.sqrt(parameters)
    return f"{definition}; {distance:.3g} in {first} is about {each:.2g} per parameter (RMS over {parameters:,})."
