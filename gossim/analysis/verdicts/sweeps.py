"""Compare the first arm of a sweep with each other arm, at every point, as the verdicts of a run do."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

import pandas as pd

from ...scenario.scenario import Scenario
from ...settings import AGREEMENT
from ...tables.sweep_data import SweepData
from ..significance import ROUNDING, median
from ..summary import TIME_TO_MODEL, TIME_TO_TARGET
from .paired import PairedTasks

ENDED = ("complete", "diverged")
"""The statuses that say something about an arm. A task that failed may have lacked memory, or never have started."""


def time_column(table: pd.DataFrame) -> str:
    """Return the column of the time to the model, or that of the time to the target if a final average is unknown."""
    reached = table[table[TIME_TO_TARGET].notna() & (table["status"] == "complete")]
    return TIME_TO_MODEL if TIME_TO_MODEL in reached and reached[TIME_TO_MODEL].notna().all() else TIME_TO_TARGET


def median_speedups(results: SweepData) -> pd.DataFrame:
    """Divide each other arm's median time by that of the first arm. A miss or a divergence counts as infinity.

    Returns:
        One row per point and other arm, with the swept keys, `arm` and `speedup`. If one median is infinite, `speedup`
            is NaN, and `at_least` or `at_most` is the bound that the ends of the runs give. `lowest` and `highest` are
            the extreme ratios paired by seed, if no seed missed. `resolved` is whether the verdicts on a run of this
            point report a difference. Pairs without a speedup or a bound have no row.
    """
    first, *others = results.scenario.arms
    rows = [
        {**at, "arm": arm, **found}
        for at, tasks in _points(results)
        for arm in others
        if (found := _compared(tasks, first, arm))
    ]
    numbers = ["speedup", "at_least", "at_most", "lowest", "highest"]
    frame = pd.DataFrame(rows, columns=[*results.sweep.keys, "arm", *numbers, "resolved"])
    return frame.astype(dict.fromkeys(numbers, float) | {"resolved": bool})


def _points(results: SweepData) -> Iterator[tuple[dict[str, Any], PairedTasks]]:
    """Yield the swept values and the ended tasks of each point that has a target and rows in the table."""
    if TIME_TO_TARGET not in results.table:
        return
    sweep = results.sweep
    time = time_column(results.table)
    cells = zip(*map(sweep.cells, sweep.keys), strict=True)
    scenarios: dict[Any, Scenario] = dict(zip(cells, (point.scenario for point in sweep.points), strict=True))
    table = results.table[results.table["status"].isin(ENDED)].copy()
    table.loc[table["status"] != "complete", sorted({"time_s", TIME_TO_TARGET, time})] = math.nan
    for values, runs in table.groupby(list(sweep.keys), dropna=False, sort=False):
        scenario = scenarios[tuple(None if pd.isna(value) else value for value in values)]
        if scenario.target:
            yield dict(zip(sweep.keys, values, strict=True)), PairedTasks(scenario, runs, time)


def _measures_target(scenario: Scenario, name: str) -> bool:
    """Return whether an arm has the measure of the target. If not, it has no time, but it has not missed either."""
    assert scenario.target is not None
    arm = scenario.arms[name]
    return arm.problem is not None and scenario.target.measure in (*arm.probed_measures, *AGREEMENT)


def _compared(tasks: PairedTasks, first: str, arm: str) -> dict[str, Any] | None:
    """Return the columns of `median_speedups` for one pair of arms, or None if their times cannot be compared."""
    firsts, others = tasks.paired(first, arm)
    if len(firsts) < tasks.scenario.repeats or any((runs[TIME_TO_TARGET] == 0).any() for runs in (firsts, others)):
        return None
    if not (_measures_target(tasks.scenario, first) and _measures_target(tasks.scenario, arm)):
        return None
    found = tasks.verdict(arm, first, tasks.time, len(tasks.scenario.arms) - 1)
    row: dict[str, Any] = {"resolved": found.outcome != "unresolved"}
    if 0 < found.estimate < math.inf:
        ratios = others[tasks.time] / firsts[tasks.time]
        is_whole = ((ratios > 0) & (ratios < math.inf)).all()
        return (
            row | {"speedup": found.estimate} | ({"lowest": ratios.min(), "highest": ratios.max()} if is_whole else {})
        )
    sooner, later = (first, arm) if found.estimate else (arm, first)
    bound = tasks.least_median_s(later, sooner) / median(tasks.paired(sooner, later)[0][tasks.time])
    if not 1 + ROUNDING < bound < math.inf:
        return None
    return row | ({"at_least": bound} if sooner == first else {"at_most": 1 / bound})
