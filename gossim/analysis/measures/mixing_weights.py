"""Measure the mixing weights α: whether their sum stayed 1, and where they were."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

import numpy as np
import pandas as pd

from ...tables.run_data import RunData
from .records import ROUNDING_ERROR
from .sampled_distance import mean_over_time
from .sharing import shared

LARGEST_ALPHA = "largest_alpha"
SMALLEST_ALPHA = "smallest_alpha"
ALPHA_IN_FLIGHT = "mean_alpha_in_flight"

ALPHA_COLUMNS = {LARGEST_ALPHA: "largest", SMALLEST_ALPHA: "smallest", ALPHA_IN_FLIGHT: "in_flight"}
"""The field of `MeanWeights` for each column of a task's row."""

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
    for chunk in results.pieces("probes", ["arm", "seed", "alpha_sum", "alpha_lost"]):
        if not (chunk["alpha_sum"].count() or chunk["alpha_lost"].count()):
            continue
        weighted = chunk.dropna(subset=["alpha_sum", "alpha_lost"], how="all").fillna({"alpha_lost": 0.0})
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


def recorded_weights(results: RunData) -> dict[tuple[str, int], Mapping[str, Any]]:
    """Return the fields of `MeanWeights` by arm and seed. Shares are undefined if an algorithm does not conserve Σα.

    An arm is left out if some of its complete tasks lack the record, because these would seem to have diverged.
    """
    entries = {(entry["arm"], entry["seed"]): entry for entry in results.manifest["runs"]}
    recorded = {task: entry["mean_weights"] for task, entry in entries.items() if entry.get("mean_weights")}
    if not recorded:
        return {}

    totals = weight_totals(results)
    omitted = {arm for arm, _ in totals.index[~totals["is_conserved"]]}
    omitted |= {task[0] for task, entry in entries.items() if entry["status"] == "complete" and task not in recorded}
    return {task: weights for task, weights in recorded.items() if task[0] not in omitted}


def alpha_columns(results: RunData, tasks: pd.DataFrame) -> dict[str, list[float]]:
    """Return the `ALPHA_COLUMNS` of some tasks, or none if no task has recorded them."""
    recorded = recorded_weights(results)
    if not recorded:
        return {}
    records = [recorded.get(task, {}) for task in zip(tasks["arm"], tasks["seed"], strict=True)]
    return {column: [each.get(name, math.nan) for each in records] for column, name in ALPHA_COLUMNS.items()}
