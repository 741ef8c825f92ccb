"""View a run whose arms were made by `vary` as a sweep, so that it gets the columns and the figure of one."""

from __future__ import annotations

import itertools
from collections.abc import Mapping

import pandas as pd

from ..scenario.edits import VariedArm
from ..scenario.sweep import Point, Sweep
from ..tables.run_data import RunData
from ..tables.sweep_data import Conduct, SweepData
from .comparison import finished_tasks
from .summary import per_seed_with_notes
from .verdicts.paired import conduct_of


def as_sweep(results: RunData) -> SweepData | None:
    """Return the varied values as the points of a sweep, or None if nothing was varied.

    As in a sweep, an arm that a key does not affect has the same results at all its values.
    """
    shown = {variant.arm for variant in results.scenario.variants.values()}
    if not shown:
        return None
    whole = results.whole_scenario
    edits = whole.edits
    values = {key: edits.values(key) for key in edits.grid}

    points = []
    names_by_point = []
    for combination in itertools.product(*(range(len(each)) for each in values.values())):
        indices = dict(zip(values, combination, strict=True))
        names = {name: arm for name, arm in _arms_at(whole.variants, indices).items() if arm in shown}
        scenario = whole.model_copy(update={"arms": {arm: whole.arms[name] for name, arm in names.items()}})
        points.append(Point({key: values[key][index] for key, index in indices.items()}, scenario))
        names_by_point.append(names)
    sweep = Sweep(tuple(values), tuple(points), {})

    tasks = finished_tasks(results, per_seed_with_notes(results)[0])
    conduct = conduct_of(results)
    by_point = {point.name: _renamed(conduct, names) for point, names in zip(points, names_by_point, strict=True)}
    parts = []
    for names, *cells in zip(names_by_point, *map(sweep.cells, sweep.keys), strict=True):
        rows = tasks[tasks["arm"].isin(list(names))]
        at = dict(zip(sweep.keys, cells, strict=True))
        parts += [at | row | {"arm": names[row["arm"]]} for row in rows.to_dict("records")]
    return SweepData(sweep, pd.DataFrame(parts, columns=[*sweep.keys, *tasks.columns]), {}, by_point)


def _renamed(conduct: Conduct, names: Mapping[str, str]) -> Conduct:
    """Return the conduct of some variants, under the names of their original arms."""
    untrained = {names[name]: label for name, label in conduct.untrained.items() if name in names}
    return Conduct(untrained, [names[name] for name in conduct.stepping_with_means if name in names])


def typical_arms(results: RunData) -> list[str]:
    """Return the arms at one combination of the varied values, or all arms if nothing was varied.

    The combinations are ordered by the time in which workers do not compute, and the upper median is chosen. At the
    lowest, nothing may happen, and at the highest, the fast workers' steps may be too short to see.
    """
    variants = results.scenario.variants
    first = next(iter(variants.values()), None)
    if first is None:
        return list(results.scenario.arms)
    activities = results.activities
    idle_s = activities[["waiting_s", "sending_s", "down_s"]].sum(axis="columns")
    total_s = idle_s + activities["computing_s"]

    def idle_share(arms: list[str]) -> float:
        rows = activities["arm"].isin(arms)
        return float(idle_s[rows].sum() / (total_s[rows].sum() or 1))

    everywhere = {key: len(values) // 2 for key, values in results.scenario.edits.grid.items()}
    own = (variant.indices for variant in variants.values() if variant.arm == first.arm)
    groups = [list(_arms_at(variants, everywhere | indices)) for indices in own]
    return sorted(groups, key=idle_share)[len(groups) // 2]


def _arms_at(variants: Mapping[str, VariedArm], indices: Mapping[str, int]) -> dict[str, str]:
    """Return the variants that run at one combination of values, each with its original arm."""
    return {name: variant.arm for name, variant in variants.items() if variant.indices.items() <= indices.items()}
