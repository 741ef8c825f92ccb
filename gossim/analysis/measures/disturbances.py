"""The disturbances that a run has met, and their effects."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence

import pandas as pd

from ...scenario.disturbances import Disturbance, disturbances_of
from ...tables.columns import DISTURBANCES
from ...tables.frames import with_types
from ...tables.migrations import former_crashes
from ...tables.run_data import RunData
from .recovery import RECOVERY_TIME, stored_recoveries

NEARBY_SHARE = 0.1
"""A probe stands for the start or the end of a disturbance if it is earlier by at most this share of the duration."""

COVERED_SHARE = 0.5
"""Real runs, and some stored ones, count steps only at probes. These must span this share of a disturbance."""

DIGITS = 9
"""Times are compared in whole nanoseconds, because multiples of a probe interval have rounding errors."""


def disturbances_in(results: RunData, name: str) -> list[Disturbance]:
    """Return the disturbances of an arm as its tasks have listed them. The file of a fault may no longer exist."""
    arm = results.scenario.arms[name]
    if not arm.faults:
        return disturbances_of(arm)

    entries = (entry for entry in results.manifest["runs"] if entry["arm"] == name and "outages" in entry)
    entry = next(entries, None)
    if entry is None:
        return disturbances_of(arm, former_crashes(arm))

    crashes = []
    for outage in entry["outages"]:
        end_s = math.inf if outage["end_s"] is None else outage["end_s"]
        crashes.append(Disturbance(outage["start_s"], end_s, "crash", outage["size"], tuple(outage["workers"])))
    return disturbances_of(arm, crashes)


def disturbances_by_arm(results: RunData, names: Iterable[str]) -> dict[str, list[Disturbance]]:
    return {name: disturbances_in(results, name) for name in names}


def arms_by_disturbance(by_arm: Mapping[str, Sequence[Disturbance]]) -> dict[Disturbance, list[str]]:
    """Return the disturbances of some arms in order, each with the arms that have it.

    Slowdowns that differ only in their factor count as one, whose description has no factor.
    """
    variants: dict[Disturbance, set[Disturbance]] = {}
    arms: dict[Disturbance, dict[str, None]] = {}
    for name, disturbances in by_arm.items():
        for each in disturbances:
            general = each._replace(factor=1)
            variants.setdefault(general, set()).add(each)
            arms.setdefault(general, {})[name] = None
    described = {general if len(alike) > 1 else min(alike): list(arms[general]) for general, alike in variants.items()}
    return dict(sorted(described.items()))


def failure_times_s(results: RunData) -> dict[str, float]:
    """Return the end of the timeline of each arm whose recorded task failed. It may lie after the last probe."""
    entries = [entry for entry in results.manifest["runs"] if entry["seed"] == results.scenario.seed]
    failed = [entry["arm"] for entry in entries if entry["status"] == "failed"]
    intervals = results.timeline[results.timeline["arm"].isin(failed)]
    return {str(arm): end_s for arm, end_s in intervals.groupby("arm")["end_s"].max().items()}


def disturbance_table(results: RunData) -> pd.DataFrame:
    """Return the table `disturbances`, with one row per arm, seed and disturbance."""
    by_arm = disturbances_by_arm(results, results.scenario.arms)
    probes = pd.concat(results.pieces("probes", ["arm", "seed", "time_s", "gradient_steps", "consensus_distance"]))
    entries = {(each["arm"], each["seed"]): each for each in results.manifest["runs"]}
    counts = {task: each.get("steps_between_probes", ()) for task, each in entries.items()}

    rows = []
    for (name, seed), of_task in probes.groupby(["arm", "seed"], sort=False):
        by_time = of_task.set_index(of_task["time_s"].round(DIGITS))
        between = {round(time_s, DIGITS): steps for time_s, steps in counts.get((name, seed), ())}
        steps = pd.Series(between | by_time["gradient_steps"].to_dict()).sort_index()
        recoveries = stored_recoveries(entries.get((name, seed), {})) or [math.nan] * len(by_arm[name])
        for disturbance, recovery_s in zip(by_arm[name], recoveries, strict=False):
            effects = _effects(by_time, steps, disturbance, by_arm[name])
            effects[RECOVERY_TIME] = recovery_s
            rows.append({"arm": name, "seed": seed, "label": disturbance.label, **disturbance._asdict(), **effects})
    return with_types("disturbances", pd.DataFrame(rows, columns=[column.name for column in DISTURBANCES]))


def counts_steps_between_probes(results: RunData) -> bool:
    """Return whether a run has counted its steps at a start or an end of a disturbance that is not at a probe."""
    return any("steps_between_probes" in entry for entry in results.manifest["runs"])


def median_effects(rows: pd.DataFrame, columns: list[str]) -> pd.DataFrame:
    """Return the medians of some rows of `disturbance_table` by arm. One is NaN if a seed does not resolve it."""
    return rows.groupby("arm")[columns].agg(lambda values: values.median(skipna=False))


def _effects(
    probes: pd.DataFrame, steps: pd.Series, disturbance: Disturbance, others: Sequence[Disturbance]
) -> dict[str, float]:
    """Return the columns that the probes of one task resolve. Both they and the counts of `steps` are by time."""
    task_end_s = probes.index[-1]
    start_s = round(disturbance.start_s, DIGITS)
    end_s = min(round(disturbance.end_s, DIGITS), task_end_s)
    effects = {"task_end_s": task_end_s}

    # The time before it begins at the last change, so that an earlier disturbance does not blur the comparison.
    changes_s = [round(time_s, DIGITS) for other in others for time_s in other.times_s]
    steady_s = max((time_s for time_s in changes_s if time_s < start_s), default=0.0)
    effects["steps_per_s_before"] = _steps_per_s(steps, steady_s, start_s)
    if end_s < start_s:
        return effects
    effects["steps_per_s_during"] = _steps_per_s(steps, start_s, end_s)

    edges = {"start": start_s}
    is_whole = disturbance.end_s == math.inf or round(disturbance.end_s, DIGITS) <= task_end_s
    if is_whole and end_s > start_s:
        edges["end"] = end_s
    for edge, time_s in edges.items():
        nearby = probes.loc[time_s - NEARBY_SHARE * (end_s - start_s) : time_s]
        if time_s > 0:  # the workers' common start says nothing about a later time
            nearby = nearby[nearby.index > 0]
        if len(nearby):
            effects[f"{edge}_probe_s"] = nearby.index[-1]
            effects[f"consensus_distance_at_{edge}"] = nearby["consensus_distance"].iloc[-1]
    return effects


def _steps_per_s(steps: pd.Series, start_s: float, end_s: float) -> float:
    """Return the throughput between the first and the last count of an interval, or NaN if they span too little."""
    steps = steps.loc[start_s:end_s]
    if len(steps) < 2:
        return math.nan
    span_s = steps.index[-1] - steps.index[0]
    if span_s < COVERED_SHARE * (end_s - start_s):
        return math.nan
    return float((steps.iloc[-1] - steps.iloc[0]) / span_s)
