"""The sentences about consensus below the table of a run: that Σα stayed 1, and what the consensus distance is."""

from __future__ import annotations

import math

import numpy as np
import pandas as pd

from ...formatting import listed
from ...tables.run_data import RunData
from .sampled_distance import mean_over_time

ROUNDING_ERROR = 1e-9
"""A sum of weights that is further from 1 is not explained by rounding."""

NO_WEIGHTS = pd.DataFrame(
    {"error": [], "alpha_lost": [], "alpha_sum": [], "is_conserved": np.array([], bool)},
    pd.MultiIndex.from_tuples([], names=["arm", "seed"]),
)
"""The `weight_totals` of a run in which no task has weights."""


def weight_note(results: RunData) -> str | None:
    """Say in which arms Σα stayed 1 at every probe. The diagnosis names the arms in which it did not."""
    by_arm = weight_totals(results).groupby("arm").agg({"error": "max", "alpha_lost": "max", "is_conserved": "all"})
    kept = by_arm[by_arm["is_conserved"] & (by_arm["alpha_lost"] == 0)]
    if kept.empty:
        return None
    arms = [arm for arm in results.scenario.arms if arm in kept.index]
    return (
        f"Σα, the sum of the mixing weights including those in flight, stayed 1 at every probe of "
        f"{listed(arms)} (largest error {kept['error'].max():.2g})."
    )


def weight_totals(results: RunData) -> pd.DataFrame:
    """Check the invariant Σα + lost weight = 1 at every probe.

    Each task with weights has a row with its largest `error`, whether the sum `is_conserved`, and both final terms.
    The error is infinite if Σα is NaN. A task without weights has no lost weight either.
    """
    totals = {"error": "max", "alpha_lost": "last", "alpha_sum": "last"}
    parts = []
    for piece in results.pieces("probes", ["arm", "seed", "alpha_sum", "alpha_lost"]):
        if not (piece["alpha_sum"].count() or piece["alpha_lost"].count()):
            continue
        weighted = piece.dropna(subset=["alpha_sum", "alpha_lost"], how="all").fillna({"alpha_lost": 0.0})
        errors = (weighted["alpha_sum"] + weighted["alpha_lost"] - 1).abs().fillna(math.inf)
        parts.append(weighted.assign(error=errors).groupby(["arm", "seed"]).agg(totals))
    if not parts:
        return NO_WEIGHTS
    by_task = parts[0] if len(parts) == 1 else pd.concat(parts).groupby(["arm", "seed"]).agg(totals)
    return by_task.assign(is_conserved=by_task["error"] <= ROUNDING_ERROR)


def weight_in_flight(results: RunData) -> pd.Series:
    """Return the weight α in unmerged messages, averaged over time and seeds, for each arm that has weights."""
    probes = pd.concat(results.pieces("probes", ["arm", "seed", "time_s", "alpha_in_flight"]), ignore_index=True)
    return mean_over_time(probes, "alpha_in_flight").groupby("arm").mean().dropna()


def distance_note(results: RunData, summary: pd.DataFrame) -> str | None:
    """Define the consensus distance of the `summary`. Returns None unless it was measured for several workers."""
    distances = summary["consensus_distance"].dropna()
    arms = {str(name): results.scenario.arms[str(name)] for name in distances.index}
    clusters = [arm for arm in arms.values() if arm.workers > 1]
    if not clusters:
        return None
    mean = "their mean"
    if by_samples := [name for name, arm in arms.items() if arm.problem and arm.problem.weighting != "equal"]:
        where = "" if len(by_samples) == len(arms) else f" in {listed(by_samples)}"
        mean = f"their mean, weighted by samples{where}"
    exclusions = {
        "are down": results.is_real or any(arm.faults for arm in clusters),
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
