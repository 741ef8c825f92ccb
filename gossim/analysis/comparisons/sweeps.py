"""Compare each arm of a sweep with its baseline, at every point, as the verdicts of a run do."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any, NamedTuple

import pandas as pd

from ...scenario.arm import Arm
from ...scenario.scenario import Scenario
from ..measures.averaging import AVERAGING_TIME, BIAS
from ..measures.censored import median
from ..measures.final_measures import final_measures
from ..measures.optional_measures import is_optional, with_optional
from ..measures.records import ArmDiagnostics, SweepData
from ..measures.sharing import shared
from ..measures.summary import TIME_TO_MODEL, TIME_TO_TARGET, TIMES
from ..measures.throughput import with_work_rate
from .coarse_probes import coarse_probes
from .pair import Pair, PairStatus
from .paired_tasks import PairedTasks, is_timed_by_averaging
from .ranked_arms import RankedArms, share_one_baseline

ENDED = ("complete", "diverged")
"""The statuses that say something about an arm. A task that failed may have lacked memory, or never have started."""

SPEEDUPS = ["speedup", "at_least", "at_most"]


def time_column(table: pd.DataFrame) -> str:
    """Return the column of the time to the model, or that of the time to the target if a final average is unknown."""
    if TIME_TO_TARGET not in table:
        return TIME_TO_MODEL
    reached = table[table[TIME_TO_TARGET].notna() & (table["status"] == "complete")]
    return TIME_TO_MODEL if TIME_TO_MODEL in reached and reached[TIME_TO_MODEL].notna().all() else TIME_TO_TARGET


@shared
def main_measure(results: SweepData) -> str | None:
    """Return the column that a sweep prints and draws: the time if it decides at some point, or else a final one."""
    points = [tasks for _, tasks in tasks_by_point(results)]
    if any(tasks.is_timed for tasks in points):
        return points[0].time
    if results.metric and results.metric not in TIMES:
        return results.metric

    # If the losses of two arms cannot be compared, another score decides, as in a run.
    completed = results.table[results.table["status"] == "complete"]
    finals = final_measures(results.scenario, completed)
    deciding = (RankedArms(tasks).final for tasks in points if (tasks.rows["status"] == "complete").all())
    return next((name for name in deciding if name in finals), finals[0] if finals else None)


def median_speedups(results: SweepData) -> pd.DataFrame:
    """Divide the median time of each arm's baseline by its own. A miss or a divergence counts as infinity.

    Returns:
        One row per point and arm, with the swept keys, `arm`, its `baseline` at this point, and `speedup`. If one
            median is infinite, `speedup` is NaN, and `at_least` or `at_most` is the bound that the ends of the runs
            give. `lowest` and `highest` are the extreme ratios paired by seed, if no seed missed. `resolved` is whether
            a run of this point reports a difference, and `tested` whether it has enough seeds to find one. The baseline
            itself, and an arm that cannot be compared with it, have no numbers.
    """
    points = [
        (point, RankedArms(tasks))
        for point, tasks in tasks_by_point(results)
        if tasks.has_goal and not tasks.is_averaging
    ]
    share_one_baseline([order for _, order in points])

    rows = []
    for point, order in points:
        for arm in order.scenario.arms:
            row = {**point.values, "arm": arm, "baseline": order.baselines.of(arm), "resolved": False, "tested": False}
            if order.is_timed and (pair := order.against_baseline(arm)):
                row |= _speedup_columns(order.tasks, pair)
            rows.append(row)

    numbers = [*SPEEDUPS, "lowest", "highest"]
    frame = pd.DataFrame(rows, columns=[*results.sweep.keys, "arm", "baseline", *numbers, "resolved", "tested"])
    return frame.astype(dict.fromkeys(numbers, float) | {"resolved": bool, "tested": bool})


class PointRows(NamedTuple):
    """The `rows` of one point in a sweep's table, with its swept `values` as the table has them, and its `number`."""

    values: dict[str, Any]
    scenario: Scenario
    rows: pd.DataFrame
    diagnostics: Mapping[str, ArmDiagnostics]
    number: int


def rows_by_point(results: SweepData, table: pd.DataFrame) -> Iterator[PointRows]:
    """Yield each point that has rows in `table`, which is derived from the table of the sweep."""
    sweep = results.sweep
    cells = zip(*map(sweep.cells, sweep.keys), strict=True)
    numbers = {values: number for number, values in enumerate(cells)}
    unit = sweep.time_unit
    for values, rows in table.groupby(list(sweep.keys), dropna=False, sort=False):
        number = numbers[tuple(None if pd.isna(value) else value for value in values)]
        point = sweep.points[number]
        diagnostics = results.diagnostics.get(point.name, {})
        scenario = point.scenario if point.scenario.time_unit == unit else point.scenario._in_seconds()
        yield PointRows(dict(zip(sweep.keys, values, strict=True)), scenario, rows, diagnostics, number)


@shared
def tasks_by_point(results: SweepData) -> list[tuple[PointRows, PairedTasks]]:
    """Return each point that has rows in the table, with its tasks. Those that did not complete have no measures."""
    scenarios = (point.scenario for point in results.sweep.points)
    time = AVERAGING_TIME if is_timed_by_averaging(scenarios, results.table) else time_column(results.table)
    table = results.table.copy()
    measures = table.columns.difference([*results.sweep.keys, "arm", "seed", "status"])
    table.loc[table["status"] != "complete", measures] = math.nan
    points = rows_by_point(results, table)
    return [
        (point, PairedTasks(point.scenario, point.rows, time, point.diagnostics, results.metric)) for point in points
    ]


def _speedup_columns(tasks: PairedTasks, pair: Pair) -> dict[str, Any]:
    """Return the columns of `median_speedups` for the first arm of a pair, if it has a speedup or a bound."""
    if pair.status in (PairStatus.FAILED, PairStatus.DISQUALIFIED):
        return {}
    row: dict[str, Any] = {"resolved": pair.is_significant or pair.status is PairStatus.EXACT}
    row["tested"] = not pair.seeds_needed

    is_ahead = pair.winner == pair.names[0]
    bound = "at_least" if is_ahead else "at_most"
    column = "speedup" if math.isfinite(pair.loser_median) else bound
    if math.isfinite(pair.ratio):  # the bound against an arm that has diverged cannot be drawn
        row[column] = pair.ratio if is_ahead else 1 / pair.ratio

    own, others = tasks.paired(*pair.names)
    ratios = others[tasks.time] / own[tasks.time]
    if ratios.notna().all():
        row |= {"lowest": ratios.min(), "highest": ratios.max()}
    return row


def judged_table(results: SweepData, measure: str) -> pd.DataFrame:
    """Return the table as a figure of one measure shows it. A result at its floor counts as 0.

    `is_bound` marks times that the probes do not resolve, and `is_unsettled` a bias that may still change. For a time,
    an arm that learned nothing or collapsed gets a status of its own, and one whose time is undefined has no rows.
    """
    table = results.table.assign(is_bound=False, is_unsettled=False)
    for point, tasks in tasks_by_point(results):
        for arm, rows in point.rows.groupby("arm"):
            diagnostics = tasks.diagnostics[arm]
            if diagnostics.is_at_floor(measure):
                table.loc[rows.index, measure] = rows[measure].mask(
                    rows[measure] <= diagnostics.floors[measure].reach, 0
                )
            if measure == BIAS and BIAS in diagnostics.floors:
                table.loc[rows.index, "is_unsettled"] = diagnostics.has_unsettled_bias
            if measure not in TIMES:
                continue

            table.loc[rows.index, "is_bound"] = coarse_probes(point.scenario, rows, measure) is not None
            if diagnostics.disqualified:
                table.loc[rows.index, "status"] = "learned nothing or collapsed"
            if measure == AVERAGING_TIME and tasks.lacking(measure, arm):
                table = table.drop(rows.index)
    return table


def medians_by_value(rows: pd.DataFrame, measure: str, key: str, sign: int) -> pd.DataFrame:
    """Return the finite medians by `key` and arm, with the `lowest` and `highest` value of the completed seeds.

    A seed that missed the target extends `highest` to the end of its run. A failed seed leaves the median unknown.
    """
    medians = []
    for (position, arm), tasks in rows.groupby([key, "arm"], dropna=False):
        is_complete = tasks["status"] == "complete"
        values = tasks[measure].where(is_complete & (tasks[measure] < math.inf))
        if tasks["status"].isin(ENDED).all() and math.isfinite(middle := sign * median(sign * values)):
            extended = values.fillna(tasks["time_s"].where(is_complete)) if measure in TIMES else values
            medians.append((position, arm, middle, values.min(), extended.max()))
    return pd.DataFrame(medians, columns=[key, "arm", "median", "lowest", "highest"]).astype({key: rows[key].dtype})


def for_comparison(results: SweepData, metric: str | None) -> SweepData:
    """Return a sweep that is compared by a metric, and whose table has the column of `with_work_rate`."""
    table = table_by_metric(results, metric).reset_index(drop=True)
    return replace(results, table=with_work_rate(table, _arm_of_each_row(results, table)), metric=metric)


def table_by_metric(results: SweepData, metric: str | None) -> pd.DataFrame:
    """Return the table of a sweep in which the column of an optional measure is that of this metric, if any."""
    table = results.table
    diagnostics = (arm for point in results.diagnostics.values() for arm in point.values())
    if results.metric in table and any(results.metric in arm.optional for arm in diagnostics):
        table = table.drop(columns=results.metric)
    if not is_optional(metric):
        return table
    arms = _arm_of_each_row(results, table.reset_index(drop=True))
    return with_optional(table, metric, [each.optional for _, each in arms])


def _arm_of_each_row(results: SweepData, table: pd.DataFrame) -> list[tuple[Arm, ArmDiagnostics]]:
    arms = {}
    for point in rows_by_point(results, table):
        for index, name in point.rows["arm"].items():
            arms[index] = point.scenario.arms[name], point.diagnostics.get(name, ArmDiagnostics())
    return [arms[index] for index in table.index]
