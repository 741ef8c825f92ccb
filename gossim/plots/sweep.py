"""Plot the results of a sweep: a measure against one key, with one panel per value of the second key."""

from __future__ import annotations

import math

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ..analysis.logged import MAX_SHOWN_LOGS, logged_name
from ..analysis.significance import median
from ..analysis.summary import TIME_TO_MODEL, TIME_TO_TARGET
from ..analysis.verdicts.sweeps import ENDED, time_column
from ..scenario.key_labels import key_label
from ..tables.sweep_data import SweepData
from .drawing.arm_styles import arm_colours, arm_look
from .drawing.axes import log_scale
from .drawing.layout import entries_of, finish_figure
from .names import as_label, as_text
from .style import Look, points, style, title
from .sweep_panels import (
    axis_key,
    crosses,
    line_with_bars,
    number_axis,
    panel_rows,
    rows_at,
    shown_values,
    spans_decade,
    values_left_out,
)
from .sweep_speedup import draw_speedup

TIMES = (TIME_TO_MODEL, TIME_TO_TARGET)


def draw_sweep(results: SweepData, width_inches: float | None = None, look: Look | None = None) -> dict[str, Figure]:
    """Draw the `sweep` figure and, if the times of two arms can be compared, the `speedup` figure.

    Each custom measure, and each of the first logs, has a figure like `sweep`: `measure_1`, `log_1` and so on.

    The result is empty if the sweep has more than two keys, has no numeric key, or has no completed task.
    """
    key = axis_key(results)
    completed = results.table[results.table["status"] == "complete"]
    measure = _choose_measure(completed)
    if len(results.sweep.keys) > 2 or key is None or measure is None:
        return {}
    other = next((k for k in results.sweep.keys if k != key), None)
    with style(width_inches, look):
        figures = {
            "sweep": _draw_figure(results, completed, measure, key, other),
            "speedup": draw_speedup(results, key, other),
        }
        for name, column in _custom_figures(results).items():
            if np.isfinite(completed[column]).any():
                figures[name] = _draw_figure(results, completed, column, key, other)
    return {name: figure for name, figure in figures.items() if figure is not None}


def _custom_measures(results: SweepData) -> list[str]:
    return list(dict.fromkeys(name for point in results.sweep.points for name in point.scenario.custom_measures))


def _custom_figures(results: SweepData) -> dict[str, str]:
    """Return the column of each figure of a measure or a log. They are numbered, because any text may name them."""
    logged = [column for column in results.table.columns if logged_name(column) is not None]
    figures = {f"measure_{number}": column for number, column in enumerate(_custom_measures(results), 1)}
    return figures | {f"log_{number}": column for number, column in enumerate(logged[:MAX_SHOWN_LOGS], 1)}


def _choose_measure(completed: pd.DataFrame) -> str | None:
    """Choose the measure to plot: the time to the model, else a final loss, error or distance, else throughput."""
    losses = ("suboptimality", "test_loss", "train_loss", "mean_error")
    candidates = (TIME_TO_TARGET, *losses, "consensus_distance", "steps_per_s")
    measure = next((name for name in candidates if name in completed and completed[name].notna().any()), None)
    return time_column(completed) if measure == TIME_TO_TARGET else measure


def _draw_figure(results: SweepData, completed: pd.DataFrame, measure: str, key: str, other: str | None) -> Figure:
    values = shown_values(results, other) if other else {None: ""}
    figure, grid = panel_rows(len(values))
    for axes, (cell, name) in zip(grid, values.items(), strict=True):
        _draw_panel(results, rows_at(results.table, other, cell) if other else results.table, axes, measure, key)
        axes.set_title(as_text(f"{other.rpartition('.')[2]} = {name}") if other else title(results))
        axes.set(xlabel="", ylabel="")
    _configure_axes(grid[0], results.table[key], completed, measure)
    figure.supxlabel(as_text(key_label(key)) + _error_bar_caption(results), fontsize="medium")
    figure.supylabel(_measure_label(results, measure), fontsize="medium", multialignment="center")
    if other:
        figure.suptitle(title(results) + values_left_out(results, other))
    return finish_figure(figure, entries_of(grid))


def _draw_panel(results: SweepData, rows: pd.DataFrame, axes: Axes, measure: str, key: str) -> None:
    """Draw one line per arm through the medians over seeds, in which a miss or a divergence counts as infinity.

    A triangle marks the end of the runs that missed the target, and a cross marks seeds that diverged or failed. The
    median at which the key is null is a dotted horizontal line.
    """
    colours = arm_colours(results)
    is_complete = rows["status"] == "complete"
    medians = _medians(rows, measure, key)
    for arm in results.scenario.arms:
        look = arm_look(results, arm)
        line_with_bars(axes, medians[medians["arm"] == arm].set_index(key), "median", rows[key].dropna(), **look)
        axes.plot([], [], **look, label=as_label(arm))
    _at_null(rows_at(medians, key, None).set_index("arm")["median"].dropna(), axes, colours)
    incomplete = rows[~is_complete]
    missed = rows[is_complete & rows[measure].isna() & (measure in TIMES)]
    cause = " or ".join(sorted({*incomplete["status"]}))
    cause = cause if results.scenario.repeats == 1 else f"a seed {cause}"
    for omitted, reason in ((missed, "not all seeds reached the target"), (incomplete, cause)):
        for arm in rows_at(omitted, key, None)["arm"].unique():
            axes.plot([], [], linestyle="none", label=as_label(f"{arm}, at null:\n{reason}"))
    missing = incomplete[[key, "arm"]].dropna().drop_duplicates()
    crosses(axes, list(zip(missing[key], missing["arm"].map(colours), strict=True)), cause)
    if measure in TIMES:
        _mark_missed_targets(missed, axes, key, colours)


def _medians(rows: pd.DataFrame, measure: str, key: str) -> pd.DataFrame:
    """Return the finite medians by `key` and arm, with the `lowest` and `highest` value of the completed seeds.

    A seed that missed the target extends `highest` to the end of its run. A failed seed leaves the median unknown.
    """
    medians = []
    for (position, arm), runs in rows.groupby([key, "arm"], dropna=False):
        is_complete = runs["status"] == "complete"
        values = runs[measure].where(is_complete & (runs[measure] < math.inf))
        if runs["status"].isin(ENDED).all() and (middle := median(values)) < math.inf:
            extended = values.fillna(runs["time_s"].where(is_complete)) if measure in TIMES else values
            medians.append((position, arm, middle, values.min(), extended.max()))
    return pd.DataFrame(medians, columns=[key, "arm", "median", "lowest", "highest"])


def _at_null(medians: pd.Series, axes: Axes, colours: dict[str, tuple[float, ...]]) -> None:
    for arm, middle in medians.items():
        axes.axhline(middle, color=colours[arm], linestyle=":", linewidth=points(3))
    if len(medians):
        axes.plot([], [], color="0.3", linestyle=":", linewidth=points(3), label="at null")


def _mark_missed_targets(missed: pd.DataFrame, axes: Axes, key: str, colours: dict[str, tuple[float, ...]]) -> None:
    ends = missed.groupby([key, "arm"])["time_s"].max().reset_index()
    # The size depends on the arm, so that triangles at the same position are nested.
    sizes = [points(10 + 7 * (list(colours).index(arm) % 4)) ** 2 for arm in ends["arm"]]
    edges = [colours[arm] for arm in ends["arm"]]
    axes.scatter(
        ends[key], ends["time_s"], marker="^", s=sizes, facecolors="none", edgecolors=edges, linewidths=points(3)
    )
    if len(ends):
        axes.scatter(
            [],
            [],
            marker="^",
            s=points(12.6) ** 2,
            facecolors="none",
            edgecolors="0.3",
            label="not all seeds had reached\nthe target by this time",
        )


def _configure_axes(axes: Axes, positions: pd.Series, completed: pd.DataFrame, measure: str) -> None:
    """Put the x ticks at the key's values, and make each axis logarithmic if its values span a decade."""
    number_axis(axes, positions)
    shown = completed[[measure, "time_s"]] if measure in TIMES else completed[[measure]]
    if spans_decade(shown.to_numpy(dtype=float)):
        log_scale(axes)
    elif measure in TIMES:
        axes.set_ylim(0, 1.08 * axes.get_ylim()[1])


def _error_bar_caption(results: SweepData) -> str:
    repeats = results.scenario.repeats
    return f"   (median; bars: lowest to highest of {repeats} seeds)" if repeats > 1 else ""


def _measure_label(results: SweepData, measure: str) -> str:
    target = results.scenario.target
    if any(point.scenario.target != target for point in results.sweep.points):
        target = None
    if measure in TIMES:
        average = "with" if measure == TIME_TO_MODEL else "without"
        counts_steps = results.sweep.time_unit == "steps"
        unit = "steps" if counts_steps else "simulated seconds"
        return f"{unit} to {target.words if target else 'the target'},\n{average} the final average"
    if measure in _custom_measures(results):
        return f"{as_text(measure)} at the end"
    name = logged_name(measure)
    if name is not None:
        return f"{as_text(name)},\nmean of the nodes' last values"
    return {"steps_per_s": "gradient steps per second"}.get(measure, f"{measure.replace('_', ' ')} at the end")
