"""Group the points of a sweep, or the values of a varied run, into the blocks in which arms compete.

A key is either a *condition*, such as the latency, or a *setting* of the method, such as the learning rate. Each
combination of conditions is one block, and is compared as a run of its own would be. Within a block, an arm has one
*variant* for each combination of the settings that affect it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import cache
from typing import Any

import pandas as pd

from ...scenario.overrides import get_path, split_path
from ...scenario.sweep import Sweep
from ...scenario.vary import variant_of
from ..measures.records import SweepData
from .conditions import METHOD
from .paired_tasks import PairedTasks
from .ranked_arms import ArmVariant, RankedArms, share_one_baseline
from .sweeps import main_measure, tasks_by_point


def path_within_arm(sweep: Sweep, key: str) -> Sequence[str]:
    """Return the parts of a key, without a leading `arms.NAME`."""
    path = split_path(key, sweep.scenario.arms)
    return path[2:] if path[0] == "arms" else path


def setting_keys(sweep: Sweep) -> list[str]:
    """Return the keys that are settings of the method. One with a single value only labels the blocks."""
    keys = []
    for key in sweep.keys:
        within_arm = ".".join(path_within_arm(sweep, key))
        if within_arm.startswith(METHOD) and len(set(sweep.cells(key))) > 1:
            keys.append(key)
    return keys


def arms_by_key(sweep: Sweep) -> dict[str, set[str]]:
    """Return the arms whose settings each key changes."""

    @cache
    def dumped(number: int, arm: str) -> dict[str, Any]:
        return sweep.points[number].scenario.arms[arm].model_dump(mode="json")

    affected: dict[str, set[str]] = {}
    for key in sweep.keys:
        affected[key] = set()
        for first, *others in points_by_values(sweep, [other for other in sweep.keys if other != key]):
            for arm in sweep.scenario.arms.keys() - affected[key]:
                if any(dumped(other, arm) != dumped(first, arm) for other in others):
                    affected[key].add(arm)
    return affected


def blocks_of(results: SweepData) -> list[RankedArms]:
    """Return the blocks that have a finished task, in the order of the values."""
    sweep = results.sweep
    settings = setting_keys(sweep)
    affected = arms_by_key(sweep) if settings else {}

    # A stated baseline meets the other arms at each value of a setting that they share.
    settings = [key for key in settings if not affected[key] > {sweep.scenario.baseline}]
    conditions = [key for key in sweep.keys if key not in settings]
    tasks_at = {point.number: tasks for point, tasks in tasks_by_point(results)}

    measure = main_measure(results)
    blocks = []
    for numbers in points_by_values(sweep, conditions):
        finished = [number for number in numbers if number in tasks_at]
        if not finished:
            continue

        variants = {}
        for arm in sweep.scenario.arms:
            keys = [key for key in settings if arm in affected[key]]
            skipping = [key for key in settings if key not in keys and not key.startswith("arms.")]
            kept = {key: get_path(sweep.scenario.arms[arm].model_dump(mode="json"), key) for key in skipping}
            for points in points_by_values(sweep, keys, finished):
                values = {key: sweep.points[points[0]].values[key] for key in keys}
                variants[variant_of(arm, values, sweep.keys).name] = ArmVariant(arm, values, points, kept)

        values = {key: sweep.shown_values[finished[0]][key] for key in conditions}
        tasks = _joined_tasks(variants, tasks_at) if settings else tasks_at[finished[0]]
        blocks.append(RankedArms(tasks, measure, variants, values))

    share_one_baseline(blocks)
    return blocks


def points_by_values(sweep: Sweep, keys: Sequence[str], among: Iterable[int] | None = None) -> list[list[int]]:
    """Group the numbers of some points, by default of all, by their values of these keys."""
    groups: dict[str, list[int]] = {}
    for number in range(len(sweep.points)) if among is None else among:
        groups.setdefault(repr([sweep.points[number].values[key] for key in keys]), []).append(number)
    return list(groups.values())


def _joined_tasks(variants: dict[str, ArmVariant], tasks_at: dict[int, PairedTasks]) -> PairedTasks:
    """Return the tasks of a run whose arms are these variants."""
    arms = {}
    rows = []
    diagnostics = {}
    for name, (arm, _, points, _) in variants.items():
        tasks = tasks_at[points[0]]
        arms[name] = tasks.scenario.arms[arm]
        rows.append(tasks.rows[tasks.rows["arm"] == arm].assign(arm=name))
        diagnostics[name] = tasks.diagnostics[arm]
    scenario = tasks.scenario.model_copy(update={"arms": arms})
    return PairedTasks(scenario, pd.concat(rows, ignore_index=True), tasks.time, diagnostics, tasks.metric)
