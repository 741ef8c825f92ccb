"""Find where the mixing weight of each arm was: in flight, lost, or with one worker."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import pandas as pd

from ...tables.run_data import RunData
from .censored import median
from .distinct_workers import beyond_chance, workers_with_outages
from .mixing_weights import recorded_weights, weight_totals
from .records import MixingWeights
from .sampled_distance import mean_over_time

MISREAD_FACTOR = 1.5
"""The probes misread a weight if their mean is off by this factor, and by three standard errors."""


class MisreadWeight(NamedTuple):
    """A `worker`'s mean share of the weight `at_probes`, and its true mean `over_time`."""

    worker: int
    at_probes: float
    over_time: float


def mixing_weights(results: RunData) -> dict[str, MixingWeights]:
    """Return the record of each arm that has weights."""
    recorded = recorded_weights(results)
    weights = {}
    for arm, tasks in weight_totals(results).groupby("arm"):
        records = [recorded[task] for task in tasks.index if task in recorded]
        weights[str(arm)] = MixingWeights(
            total=float(tasks["alpha_sum"].median()),
            is_lost=bool((tasks["alpha_lost"] > 0).any()),
            error=float(tasks["error"].max()),
            in_flight=median([each["in_flight"] for each in records]) if records else _probed_in_flight(results, arm),
            holder=_uneven_holder(results, arm, records) if records else None,
        )
    return weights


def _probed_in_flight(results: RunData, arm: str) -> float:
    """Estimate the share in flight from the probes, for a run that has no record of it."""
    chunks = results.pieces("probes", ["arm", "seed", "time_s", "alpha_in_flight", "alpha_sum"])
    probes = pd.concat([chunk[chunk["arm"] == arm] for chunk in chunks], ignore_index=True)
    shares = mean_over_time(probes.assign(share=probes["alpha_in_flight"] / probes["alpha_sum"]), "share")
    return float(shares.median()) if shares.count() else 0.0


def _uneven_holder(results: RunData, name: str, records: Sequence[Mapping[str, Any]]) -> tuple[int, float] | None:
    """Return the worker that is heaviest, or else lightest, among those that are so in every seed, and its share."""
    for kind, extreme in (("heavy", max), ("light", min)):
        by_seed = [{int(worker): share for worker, share in record[kind].items()} for record in records]
        shares = beyond_chance(results, name, by_seed)
        if shares:
            return extreme(shares.items(), key=lambda item: item[1])
    return None


def misread_weight(results: RunData, arm: str, times_s: pd.Series) -> MisreadWeight | None:
    """Return an uneven weight of the first seed that some probes misread, as when they are in step with its worker."""
    seed = results.scenario.seed
    record = recorded_weights(results).get((arm, seed))
    if not (record and (record["heavy"] or record["light"])):
        return None
    if not all(part.weighted for part in results.scenario.arms[arm].algorithm._parts):
        return None  # the means omit the phases without weights, which the probes include

    means = {int(worker): share for worker, share in (record["heavy"] | record["light"]).items()}
    for worker in workers_with_outages(results, arm):  # its mean omits times that the probes include
        means.pop(worker, None)

    totals = results.of_run("probes", arm, seed, ["time_s", "alpha_sum"]).iloc[1:]
    totals = totals[totals["time_s"].isin(times_s)]
    chunks = results.pieces_of_run("workers", arm, seed, ["time_s", "worker", "alpha"])
    probed = pd.concat(chunk[chunk["worker"].isin(list(means))] for chunk in chunks).merge(totals)
    for worker, shares in (probed["alpha"] / probed["alpha_sum"]).groupby(probed["worker"]):
        low, high = sorted((shares.mean(), means[worker]))
        if high > MISREAD_FACTOR * low and high - low > 3 * shares.sem():
            return MisreadWeight(worker, shares.mean(), means[worker])
    return None
