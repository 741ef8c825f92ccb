"""Find where the mixing weight of each arm was: in flight, lost, or with one worker."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from statistics import mode
from typing import Any, NamedTuple

import pandas as pd

from ...cluster.topology import Complete
from ...cluster.topology.spectral import DENSE
from ...errors import InputError, RunError
from ...files.trust import trusting
from ...tables.run_data import RunData
from .censored import median
from .mixing_weights import recorded_weights, weight_totals
from .records import MixingWeights
from .sampled_distance import mean_over_time
from .slow_workers import slow_in_first_seed

SEEDS_AGAINST_CHANCE = 3
"""With fewer seeds, chance can make the weight of the same worker uneven in all."""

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
    """Estimate the share in flight from the probes, for a run of an earlier version."""
    chunks = results.pieces("probes", ["arm", "seed", "time_s", "alpha_in_flight", "alpha_sum"])
    probes = pd.concat([chunk[chunk["arm"] == arm] for chunk in chunks], ignore_index=True)
    shares = mean_over_time(probes.assign(share=probes["alpha_in_flight"] / probes["alpha_sum"]), "share")
    return float(shares.median()) if shares.count() else 0.0


def _uneven_holder(results: RunData, name: str, records: Sequence[Mapping[str, Any]]) -> tuple[int, float] | None:
    """Return the worker that is heaviest, or else lightest, among those that are so in every seed, and its share."""
    for kind, extreme in (("heavy", max), ("light", min)):
        in_all = [worker for worker in records[0][kind] if all(worker in each[kind] for each in records)]
        shares = {int(worker): median([each[kind][worker] for each in records]) for worker in in_all}
        if shares and len(records) < SEEDS_AGAINST_CHANCE:
            distinct = _distinct_workers(results, name)
            shares = {worker: share for worker, share in shares.items() if worker in distinct}
        if shares:
            return extreme(shares.items(), key=lambda item: item[1])
    return None


def _distinct_workers(results: RunData, name: str) -> Collection[int]:
    """Return the workers whose speed, faults or degree differ from those of the others, or all if the links do."""
    arm = results.scenario.arms[name]
    seed = results.scenario.seed
    if arm.network and arm.network.has_heterogeneous_links:
        return range(arm.workers)

    slow = set(slow_in_first_seed(results, name))
    distinct = slow if 2 * len(slow) <= arm.workers else set(range(arm.workers)) - slow
    activities = results.of_run("activities", name, seed, ["worker", "down_s"])
    distinct |= set(activities.loc[activities["down_s"] > 0, "worker"])

    if arm.topology.is_static and not isinstance(arm.topology, Complete) and arm.workers <= DENSE:
        # The graph may be in a file that a reader of the run may not open.
        with suppress(InputError, RunError), trusting(results.scenario.trust):
            degrees = dict(arm.topology.build(arm.workers, seed).graph().degree)
            usual = mode(degrees.values())
            distinct |= {worker for worker, degree in degrees.items() if degree != usual}
    return distinct


def misread_weight(results: RunData, arm: str) -> MisreadWeight | None:
    """Return an uneven weight of the first seed that the probes misread, as when they are in step with its worker."""
    seed = results.scenario.seed
    record = recorded_weights(results).get((arm, seed))
    if not (record and (record["heavy"] or record["light"])):
        return None

    means = {int(worker): share for worker, share in (record["heavy"] | record["light"]).items()}
    totals = results.of_run("probes", arm, seed, ["time_s", "alpha_sum"]).iloc[1:]
    chunks = results.pieces_of_run("workers", arm, seed, ["time_s", "worker", "alpha"])
    probed = pd.concat(chunk[chunk["worker"].isin(list(means))] for chunk in chunks).merge(totals)
    for worker, shares in (probed["alpha"] / probed["alpha_sum"]).groupby(probed["worker"]):
        low, high = sorted((shares.mean(), means[worker]))
        if high > MISREAD_FACTOR * low and high - low > 3 * shares.sem():
            return MisreadWeight(worker, shares.mean(), means[worker])
    return None
