"""Find a worker that is much further from the mean model than the others."""

from __future__ import annotations

from collections.abc import Iterator

import pandas as pd

from ...tables.run_data import RunData
from .distinct_workers import beyond_chance
from .floors import floors_of
from .records import FarWorker
from .sampled_distance import DISTANCE, TASK

FAR_FACTOR = 1.5
"""A worker is far out if its distance from x̄ is over this many times the mean distance of the others."""

PROBE = [*TASK, "time_s"]


def far_workers(results: RunData) -> dict[str, FarWorker]:
    """Return the furthest worker of each arm in which one is far out."""
    ratios = _distance_ratios(results)
    far = ratios[ratios > FAR_FACTOR]

    by_arm: dict[str, dict[int, dict[int, float]]] = {}
    for entry in results.manifest["runs"]:
        if entry["status"] == "complete":
            by_arm.setdefault(entry["arm"], {})[entry["seed"]] = {}
    for (arm, seed, worker), ratio in far.items():
        if seed in by_arm.get(arm, ()):
            by_arm[arm][seed][int(worker)] = ratio

    furthest = {}
    for arm, by_seed in by_arm.items():
        if factors := beyond_chance(results, arm, list(by_seed.values())):
            furthest[arm] = FarWorker(*max(factors.items(), key=lambda item: item[1]))
    return furthest


def _distance_ratios(results: RunData) -> pd.Series:
    """Divide each worker's distance by that of the others. Both are means over the probes at which it is up."""
    probes = _probes_apart(results)
    if probes.empty:
        return pd.Series(dtype=float)

    # The rows of one probe may lie in two pieces of the table.
    counts = pd.concat(rows.groupby(PROBE).size() for rows in _distances(results))
    probes = probes.join(counts.groupby(level=PROBE).sum().rename("workers"), on=PROBE)

    sums = []
    for rows in _distances(results):
        rows = rows.merge(probes, on=PROBE)
        others = (rows["workers"] * rows[DISTANCE] - rows["distance"]) / (rows["workers"] - 1)
        areas = rows.assign(own=rows["length_s"] * rows["distance"], others=rows["length_s"] * others)
        sums.append(areas.groupby([*TASK, "worker"])[["own", "others"]].sum())
    totals = pd.concat(sums).groupby(level=[*TASK, "worker"]).sum()
    return totals["own"] / totals["others"].where(totals["others"] > 0)


def _probes_apart(results: RunData) -> pd.DataFrame:
    """Return the probes at which the distance is above its floor, each with the time `length_s` since the last."""
    probes = pd.concat(results.pieces("probes", [*PROBE, DISTANCE]), ignore_index=True)
    probes["length_s"] = probes.groupby(TASK)["time_s"].diff()

    reaches = {arm: floors[DISTANCE].reach for arm, floors in floors_of(results).items() if DISTANCE in floors}
    reach = probes["arm"].map(reaches).astype(float).fillna(0)
    return probes[(probes[DISTANCE] > reach) & (probes["length_s"] > 0)]


def _distances(results: RunData) -> Iterator[pd.DataFrame]:
    for chunk in results.pieces("workers", [*PROBE, "worker", "distance"]):
        yield chunk.dropna(subset="distance")
