"""Measure the mixing weights α: whether their sum stayed 1, and where they were."""

from __future__ import annotations

import math

import numpy as np
import pandas as pd

from ...tables.run_data import RunData
from .records import ROUNDING_ERROR, MixingWeights
from .sampled_distance import mean_over_time
from .sharing import shared

NO_WEIGHTS = pd.DataFrame(
    {"error": [], "alpha_lost": [], "alpha_sum": [], "is_conserved": np.array([], bool)},
    pd.MultiIndex.from_tuples([], names=["arm", "seed"]),
)
"""The `weight_totals` of a run in which no task has weights."""


@shared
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


def mixing_weights(results: RunData) -> dict[str, MixingWeights]:
    """Return the record of each arm that has weights."""
    totals = weight_totals(results)
    if totals.empty:
        return {}

    in_flight = weight_in_flight(results)
    weights = {}
    for arm, tasks in totals.groupby("arm"):
        weights[str(arm)] = MixingWeights(
            total=float(tasks["alpha_sum"].median()),
            is_lost=bool((tasks["alpha_lost"] > 0).any()),
            error=float(tasks["error"].max()),
            in_flight=float(in_flight.get(arm, 0.0)),
        )
    return weights
