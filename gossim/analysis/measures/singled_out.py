"""The workers that a scenario singles out, whose distance and weight the table shows beside those of the others."""

from __future__ import annotations

import math
from collections.abc import Sequence
from contextlib import suppress

import numpy as np

from ...base.errors import RunError
from ...cluster.outages import scheduled_outages
from ...scenario.arm import Arm
from ...tables.manifest import TaskEntry
from .records import SingledOut

WEIGHT = "alpha"
"""The name of the mean share of the mixing weight, among the measures of `SingledOut`."""

MAX_SEARCHED_WORKERS = 1024
"""In a larger cluster, only the hub of a star is known."""


def singled_out(arm: Arm, seed: int) -> tuple[str, list[int]]:
    """Return the role and the indices of an arm's stragglers, or else of its crashed workers, or else of its hub."""
    slow: set[int] = set()
    for number, rule in enumerate(arm.compute.stragglers):
        if rule.count(arm.workers) < arm.workers and rule.constant_factor != 1 and rule.profile(0).factor >= 1:
            slow.update(rule.selected(arm.workers, seed, number))

    crashed: set[int] = set()
    for outage in scheduled_outages(arm.faults, arm.workers, arm.end_s):
        if not outage.is_absence:
            crashed |= outage.workers(seed)

    for role, workers in (("slow", slow), ("crashed", crashed)):
        if 0 < len(workers) < arm.workers:
            return role, sorted(workers)
    return "hub", _hub(arm, seed)


def _hub(arm: Arm, seed: int) -> list[int]:
    """Return the worker that has at least twice as many links as any other, if there is one."""
    topology = arm.topology
    if arm.workers < 3 or not topology.is_static or getattr(topology, "regular", False):
        return []
    if not arm.algorithm.sends_along_topology() or (arm.workers > MAX_SEARCHED_WORKERS and topology.name != "star"):
        return []

    with suppress(RunError):  # the task reports it
        degrees = dict(topology.build(arm.workers, seed).graph().degree)
        *_, second, first = sorted(degrees, key=degrees.__getitem__)
        if degrees[first] >= 2 * degrees[second]:
            return [first]
    return []


def mean_by_group(values: Sequence[float], workers: Sequence[int]) -> list[float]:
    """Return the mean of the values of these workers, and that of the others. NaN stands for a missing one."""
    numbers = np.asarray(values, dtype=float)
    is_chosen = np.isin(np.arange(len(numbers)), workers)
    groups = (numbers[is_member & ~np.isnan(numbers)] for is_member in (is_chosen, ~is_chosen))
    return [float(group.mean()) if len(group) else math.nan for group in groups]


def singled_out_in(entries: Sequence[TaskEntry]) -> SingledOut | None:
    """Return the medians of an arm's completed tasks, or None if they single out no worker."""
    records = [entry["singled_out"] for entry in entries if entry["status"] == "complete" and "singled_out" in entry]
    if not records:
        return None

    medians = {}
    for measure in records[0]["values"]:
        pairs = np.array([record["values"].get(measure, (None, None)) for record in records], dtype=float)
        own, others = np.median(pairs, axis=0).tolist()
        medians[measure] = (own, others)
    workers = set.intersection(*(set(record["workers"]) for record in records))
    return SingledOut(records[0]["role"], sorted(workers), medians)
