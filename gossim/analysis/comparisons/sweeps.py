"""Compare each arm of a sweep with its baseline, at every point, as the verdicts of a run do."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

import pandas as pd

from ...scenario.scenario import Scenario
from ...tables.run_data import RunData
from ..measures.diagnosis import diagnose
from ..measures.durations import long_final_average_s, needs_durations
from ..measures.final_average import RECORDED
from ..measures.final_measures import final_measures
from ..measures.records import Conduct, SweepData
from ..measures.run import conduct_of
from ..measures.summary import TIME_TO_MODEL, TIME_TO_TARGET
from .pair import Outcome, Pair
from .paired_tasks import PairedTasks
from .ranked_arms import ArmOrder

ENDED = ("complete", "diverged")
"""The statuses that say something about an arm. A task that failed may have lacked memory, or never have started."""

SPEEDUPS = ["speedup", "at_least", "at_most"]


def time_column(table: pd.DataFrame) -> str:
    """Return the column of the time to the model, or that of the time to the target if a final average is unknown."""
    if TIME_TO_TARGET not in table:
        return TIME_TO_MODEL
    reached = table[table[TIME_TO_TARGET].notna() & (table["status"] == "complete")]
    return TIME_TO_MODEL if TIME_TO_MODEL in reached and reached[TIME_TO_MODEL].notna().all() else TIME_TO_TARGET


def main_measure(results: SweepData) -> str | None:
    """Return the column that a sweep prints and draws: the time if it decides at some point, or else a final one."""
    points = [tasks for _, tasks in tasks_by_point(results)]
    if any(tasks.is_timed for tasks in points):
        return time_column(results.table)

    # If the losses of two arms cannot be compared, another score decides, as in a run.
    completed = results.table[results.table["status"] == "complete"]
    finals = final_measures(results.scenario, completed)
    deciding = (ArmOrder(tasks).final for tasks in points if (tasks.runs["status"] == "complete").all())
    return next((name for name in deciding if name in finals), finals[0] if finals else None)


def conduct_at_point(results: RunData) -> dict[str, Conduct]:
    """Return what a sweep keeps of the run at one point, besides the rows of its table."""
    scenario = results.scenario
    conduct = conduct_of(results, diagnose(results))
    if "train_loss" not in scenario.measured or not needs_durations(scenario, "train_loss"):
        return conduct
    if any(RECORDED in entry for entry in results.manifest["runs"]):  # times to the target decide, and include it
        return conduct
    for arm in conduct:
        average_s = long_final_average_s(results, arm, "train_loss") or 0
        conduct[arm] = conduct[arm]._replace(has_long_average=average_s > 0)
    return conduct


def about_final_average(table: pd.DataFrame) -> str:
    """Say whether the `time_column` includes a final average. The text is empty if no task needs one."""
    if time_column(table) == TIME_TO_TARGET:
        return "without the final average"
    return "with the final average" if (table[TIME_TO_MODEL] > table[TIME_TO_TARGET]).any() else ""


def median_speedups(results: SweepData) -> pd.DataFrame:
    """Divide the median time of each arm's baseline by its own. A miss or a divergence counts as infinity.

    Returns:
        One row per point and arm, with the swept keys, `arm`, its `baseline` at this point, and `speedup`. If one
            median is infinite, `speedup` is NaN, and `at_least` or `at_most` is the bound that the ends of the runs
            give. `lowest` and `highest` are the extreme ratios paired by seed, if no seed missed. `resolved` is whether
            a run of this point reports a difference, and `tested` whether it has enough seeds to find one. The baseline
            itself, and an arm that cannot be compared with it, have no numbers.
    """
    rows = []
    for point, tasks in tasks_by_point(results):
        if not point.scenario.target:
            continue
        order = ArmOrder(tasks)
        for arm in order.scenario.arms:
            row = {**point.values, "arm": arm, "baseline": order.baselines.of(arm), "resolved": False, "tested": False}
            if order.is_timed and (pair := order.against_baseline(arm)):
                row |= _speedup_columns(tasks, pair)
            rows.append(row)
    numbers = [*SPEEDUPS, "lowest", "highest"]
    frame = pd.DataFrame(rows, columns=[*results.sweep.keys, "arm", "baseline", *numbers, "resolved", "tested"])
    return frame.astype(dict.fromkeys(numbers, float) | {"resolved": bool, "tested": bool})


class PointRows(NamedTuple):
    """The `rows` of one point in a sweep's table, with its swept `values` as the table has them, and its `number`."""

    values: dict[str, Any]
    scenario: Scenario
    rows: pd.DataFrame
    conduct: Mapping[str, Conduct]
    number: int


def rows_by_point(results: SweepData, table: pd.DataFrame) -> Iterator[PointRows]:
    """Yield each point that has rows in `table`, which is derived from the table of the sweep."""
    sweep = results.sweep
    cells = zip(*map(sweep.cells, sweep.keys), strict=True)
    numbers = {values: number for number, values in enumerate(cells)}
    for values, rows in table.groupby(list(sweep.keys), dropna=False, sort=False):
        number = numbers[tuple(None if pd.isna(value) else value for value in values)]
        point = sweep.points[number]
        conduct = results.conduct.get(point.name, {})
        yield PointRows(dict(zip(sweep.keys, values, strict=True)), point.scenario, rows, conduct, number)


def tasks_by_point(results: SweepData) -> Iterator[tuple[PointRows, PairedTasks]]:
    """Yield each point that has rows in the table, with its tasks. Those that did not complete have no measures."""
    time = time_column(results.table)
    table = results.table.copy()
    measures = table.columns.difference([*results.sweep.keys, "arm", "seed", "status"])
    table.loc[table["status"] != "complete", measures] = math.nan
    for point in rows_by_point(results, table):
        yield point, PairedTasks(point.scenario, point.rows, time, point.conduct)


def _speedup_columns(tasks: PairedTasks, pair: Pair) -> dict[str, Any]:
    """Return the columns of `median_speedups` for the first arm of a pair, if it has a speedup or a bound."""
    if pair.outcome in (Outcome.FAILED, Outcome.UNTRAINED):
        return {}
    row: dict[str, Any] = {"resolved": pair.is_significant or pair.outcome is Outcome.EXACT}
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
