"""Disturbances: the slowdowns, crashes and partitions that a scenario schedules for stated times, and their effects.

The screen, the figures and the report all use this list. Random events, such as churn, are not part of it.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Literal, NamedTuple

import pandas as pd

from ...base.formatting import counted, format_workers, round_significant
from ...cluster.faults import Crash
from ...cluster.selection import Chosen
from ...scenario.arm import Arm
from ...scenario.scenario import Scenario
from ...tables.columns import DISTURBANCES
from ...tables.frames import with_types
from ...tables.run_data import RunData
from .recovery import RECOVERY_TIME, stored_recoveries

NEARBY_SHARE = 0.1
"""A probe stands for the start or the end of a disturbance if it is earlier by at most this share of the duration."""

COVERED_SHARE = 0.5
"""Real runs, and some stored ones, count steps only at probes. These must span this share of a disturbance."""

DIGITS = 9
"""Times are compared in whole nanoseconds, because multiples of a probe interval have rounding errors."""


class Disturbance(NamedTuple):
    """Something that happens to a cluster from `start_s` until `end_s`, which is infinite if it lasts.

    Attributes:
        size: The number of workers that it hits, or the number of groups in a partition.
        workers: The workers that it hits in every seed. A partition names none.
        state: What these workers are meanwhile.
        factor: How many times slower or faster they are, or 1 if that is not to be shown.
    """

    start_s: float
    end_s: float
    kind: Literal["slowdown", "crash", "partition"]
    size: int
    workers: tuple[int, ...] = ()
    state: Literal["down", "slower", "faster"] = "down"
    factor: float = 1

    @property
    def is_permanent_crash(self) -> bool:
        return self.kind == "crash" and self.end_s == math.inf

    @property
    def label(self) -> str:
        """A few words for a figure or a table."""
        return self.kind if self.kind == "partition" else self.state_of_workers("is", "are")

    def state_of_workers(self, singular: str, plural: str) -> str:
        """Say what its workers are, with one of these verbs."""
        subject = format_workers(self.workers) if self.workers else counted(self.size, "random worker")
        factor = "" if self.factor == 1 else f"{self.factor:g}× "
        verb = singular if self.size == 1 else plural
        return f"{subject} {verb} {factor}{self.state}"

    @property
    def times_s(self) -> list[float]:
        """Its start, and its end if it has one."""
        return [self.start_s, self.end_s] if self.end_s < math.inf else [self.start_s]


def disturbances_of(arm: Arm) -> list[Disturbance]:
    """Return the disturbances that begin before an arm's time limit, in order."""
    scheduled = {each for each, *_ in (*_slowdowns(arm), *_crashes(arm))} | set(_partitions(arm))
    return sorted(each for each in scheduled if each.start_s < (arm.until.time_s or math.inf))


def can_recover(arm: Arm) -> bool:
    """Return whether an arm has several workers with parameters, and a disturbance that ends."""
    return bool(arm.problem and arm.workers > 1 and any(each.end_s < math.inf for each in disturbances_of(arm)))


def affected_workers(arm: Arm, seed: int) -> list[set[int] | None]:
    """Return the workers that each of the `disturbances_of` an arm hits in one seed. A partition has None."""
    hit: dict[Disturbance, set[int]] = {}
    for each, rule, number in (*_slowdowns(arm), *_crashes(arm)):
        hit.setdefault(each, set()).update(rule.selected(arm.workers, seed, number))
    return [hit.get(each) for each in disturbances_of(arm)]


def arms_by_disturbance(scenario: Scenario, names: Iterable[str]) -> dict[Disturbance, list[str]]:
    """Return the disturbances of some arms in order, each with the arms that have it.

    Slowdowns that differ only in their factor count as one, whose description has no factor.
    """
    variants: dict[Disturbance, set[Disturbance]] = {}
    arms: dict[Disturbance, dict[str, None]] = {}
    for name in names:
        for each in disturbances_of(scenario.arms[name]):
            general = each._replace(factor=1)
            variants.setdefault(general, set()).add(each)
            arms.setdefault(general, {})[name] = None
    described = {general if len(alike) > 1 else min(alike): list(arms[general]) for general, alike in variants.items()}
    return dict(sorted(described.items()))


def _slowdowns(arm: Arm) -> Iterator[tuple[Disturbance, Chosen, int]]:
    """Yield each slowdown, with its rule and the index of that rule."""
    for number, rule in enumerate(arm.compute.stragglers):
        profile = rule.profile(0)
        is_scheduled = profile.from_s > 0 or profile.until_s < math.inf
        if not is_scheduled or profile.factor == 1 or not rule.count(arm.workers):
            continue
        slowdown = Disturbance(profile.from_s, profile.until_s, "slowdown", *_hit_by(rule, arm))
        if profile.factor > 1:
            yield slowdown._replace(state="slower", factor=profile.factor), rule, number
        else:
            yield slowdown._replace(state="faster", factor=round_significant(1 / profile.factor, 3)), rule, number


def _crashes(arm: Arm) -> Iterator[tuple[Disturbance, Chosen, int]]:
    for number, fault in enumerate(arm.faults):
        if isinstance(fault, Crash) and fault.count(arm.workers) and not fault.outage.is_absence:
            yield Disturbance(fault.at_s, fault.outage.up_s, "crash", *_hit_by(fault, arm)), fault, number


def _partitions(arm: Arm) -> Iterator[Disturbance]:
    for partition in arm.network.partitions if arm.network else ():
        groups = sum(any(node < arm.nodes for node in group) for group in partition.groups)
        if groups > 1:
            yield Disturbance(partition.from_s, partition.until_s, "partition", groups)


def _hit_by(rule: Chosen, arm: Arm) -> tuple[int, tuple[int, ...]]:
    return rule.count(arm.workers), tuple(sorted(rule.in_every_seed(arm.workers)))


def failure_times_s(results: RunData) -> dict[str, float]:
    """Return the end of the timeline of each arm whose recorded task failed. It may lie after the last probe."""
    entries = [entry for entry in results.manifest["runs"] if entry["seed"] == results.scenario.seed]
    failed = [entry["arm"] for entry in entries if entry["status"] == "failed"]
    intervals = results.timeline[results.timeline["arm"].isin(failed)]
    return {str(arm): end_s for arm, end_s in intervals.groupby("arm")["end_s"].max().items()}


def disturbance_table(results: RunData) -> pd.DataFrame:
    """Return the table `disturbances`, with one row per arm, seed and disturbance."""
    by_arm = {name: disturbances_of(arm) for name, arm in results.scenario.arms.items()}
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
