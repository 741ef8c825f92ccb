"""Plot what a user's code recorded against simulated time: the measures of `probe.measures`, and `w.log`."""

from __future__ import annotations

import pandas as pd
from matplotlib.figure import Figure

from ..analysis.measures.logged import MAX_SHOWN_LOGS, logged_curves, logged_names
from ..tables.run_data import RunData
from .drawing.axes import log_scale
from .drawing.layout import entries_of, finish_figure
from .drawing.lines import band_note, by_time, draw_lines
from .drawing.panels import panels
from .names import as_text
from .style import title

LOGARITHMIC_RANGE = 1000
"""Positive values that span at least this factor get a logarithmic axis."""

LATEST_MEAN = "mean over the nodes of their latest values"


def measures(results: RunData) -> Figure | None:
    """Draw each of your functions in `probe.measures` over time, as a mean over seeds with an error band."""
    return _draw_panels(results, measure_curves(results), [], "Custom measures")


def logs(results: RunData) -> Figure | None:
    """Draw each quantity that the algorithm recorded with `w.log` over time, averaged over nodes and seeds."""
    count = len(logged_names(results))
    omitted = [f"{MAX_SHOWN_LOGS} of {count:,} names"] if count > MAX_SHOWN_LOGS else []
    return _draw_panels(results, log_curves(results), [LATEST_MEAN, *omitted], "Logged values")


def measure_curves(results: RunData) -> dict[str, pd.DataFrame]:
    """Return the aligned curves of each measure that has any, in the column `value`."""
    frames = {
        name: results.probes[["arm", "seed", "time_s"]].assign(value=results.probes[name])
        for name in results.scenario.custom_measures
    }
    return _aligned(results, frames)


def log_curves(results: RunData) -> dict[str, pd.DataFrame]:
    """Return the aligned curves of the first `MAX_SHOWN_LOGS` logs, in the column `value`."""
    return _aligned(results, {name: logged_curves(results, name) for name in logged_names(results)[:MAX_SHOWN_LOGS]})


def is_logarithmic(values: pd.Series) -> bool:
    """Return whether values of an unknown kind are better shown on a logarithmic axis."""
    return bool(values.min() > 0 and values.max() >= LOGARITHMIC_RANGE * values.min())


def _aligned(results: RunData, frames: dict[str, pd.DataFrame]) -> dict[str, pd.DataFrame]:
    curves = {name: by_time(results, frame, "value") for name, frame in frames.items()}
    return {name: rows for name, rows in curves.items() if not rows.empty}


def _draw_panels(results: RunData, by_name: dict[str, pd.DataFrame], notes: list[str], subject: str) -> Figure | None:
    if not by_name:
        return None

    figure, grid = panels(len(by_name), 12, 5.5 if len(by_name) == 1 else 3.6)
    for axes, (name, curves) in zip(grid, by_name.items(), strict=True):
        draw_lines(results, curves, axes, "time_s", "value")
        axes.set_ylabel(as_text(name))
        axes.ticklabel_format(axis="y", useOffset=False)  # a reader would overlook the offset
        if is_logarithmic(curves["value"]):
            log_scale(axes)

    end_s = max(curves["time_s"].max() for curves in by_name.values())
    if end_s > 0:
        grid[0].set_xlim(0, end_s)

    figure.suptitle(title(results, subject))
    bands = dict.fromkeys(filter(None, map(band_note, by_name.values())))
    figure.supxlabel("; ".join([results.time_label, *notes, *bands]), fontsize="medium")
    return finish_figure(figure, entries_of(grid))
