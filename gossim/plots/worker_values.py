"""Plot the value of each worker in plain averaging against simulated time."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping

import numpy as np
from matplotlib import colormaps
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ..analysis.measures.settling import values_end_s
from ..analysis.measures.solution import stored_solution
from ..analysis.measures.worker_values import FirstCoordinates, first_coordinates
from ..tables.run_data import RunData
from .drawing.layout import entries_of, finish_figure
from .drawing.lines import MAX_PLOTTED_VALUE, continuation_note
from .drawing.marks import mark_time_axis
from .drawing.panels import panels
from .names import as_text
from .style import points, title

MAX_LINES = 100
"""The maximum number of workers in a panel. Above it, they are evenly spaced by index, and a band covers all."""

MAX_NAMED = 8
"""The largest number of workers that the legend lists."""


def worker_values(results: RunData) -> Figure | None:
    """Draw each worker's first parameter over time, and their mean. There is one panel per arm, for the first seed."""
    shown = recorded_values(results, results.scenario.arms)
    if not shown:
        return None

    figure, grid = panels(len(shown), 12, 5.5 if len(shown) == 1 else 3.4, sharex=False)
    for axes, name in zip(grid, shown, strict=True):
        draw_values_of_arm(results, name, shown, axes)
    figure.suptitle(title(results, "Each worker's value"))
    notes = [results.time_label, f"seed {results.scenario.seed}", *values_notes(results, shown)]
    figure.supxlabel("; ".join(notes), fontsize="medium")
    return finish_figure(figure, entries_of(grid))


def recorded_values(results: RunData, arms: Iterable[str]) -> dict[str, FirstCoordinates]:
    """Return the values of those of some arms that average and have recorded them, until all have settled."""
    averaging = [name for name in arms if results.scenario.arms[name].measures("mean_error")]
    end_s = values_end_s(results, averaging) if averaging else math.inf
    by_arm = {name: first_coordinates(results, name, end_s) for name in averaging}
    return {name: coordinates for name, coordinates in by_arm.items() if coordinates is not None}


def has_one_number(results: RunData, arm: str) -> bool:
    problem = results.scenario.arms[arm].problem
    return problem is not None and results.scenario.arms[arm].measures("mean_error") and problem.parameters() == 1


def draw_values_of_arm(results: RunData, arm: str, shown: Mapping[str, FirstCoordinates], axes: Axes) -> None:
    """Draw one of the arms that a figure shows."""
    _draw_panel(axes, shown[arm], max(coordinates.values.shape[1] for coordinates in shown.values()))
    _draw_true_mean(results, arm, shown[arm], axes)
    mark_time_axis(results, axes, [arm])
    axes.set(title=as_text(arm), ylabel="value" if has_one_number(results, arm) else "first coordinate")


def _draw_true_mean(results: RunData, arm: str, coordinates: FirstCoordinates, axes: Axes) -> None:
    """Draw the value that the bias refers to. Of several coordinates, only the mean of the drawn starts is known."""
    entries = (entry for entry in results.manifest["runs"] if entry["arm"] == arm)
    entry = next(entry for entry in entries if entry["seed"] == results.scenario.seed)
    mean = stored_solution(results, entry).get("true_mean")
    label = "true mean"
    if mean is None:
        mean = np.nanmean(coordinates.values[0])
        label = "initial mean"
    axes.axhline(mean, color="0.35", linestyle=":", linewidth=points(2.5), label=label)


def values_notes(results: RunData, shown: Mapping[str, FirstCoordinates]) -> list[str]:
    """Say what the panels leave out."""
    end_s = max(coordinates.times_s[-1] for coordinates in shown.values())
    is_drawn = results.probes["arm"].isin(list(shown)) & (results.probes["seed"] == results.scenario.seed)
    notes = [continuation_note(results, end_s, results.probes[is_drawn])]

    workers = max(coordinates.values.shape[1] for coordinates in shown.values())
    if workers > MAX_LINES:
        notes.append(f"lines: {MAX_LINES} workers; grey: range of all")
    elif workers > MAX_NAMED:
        notes.append("one line per worker")
    if any(np.isnan(coordinates.values).any() for coordinates in shown.values()):
        notes.append("without workers that are down or faulty")
    return list(filter(None, notes))


def _draw_panel(axes: Axes, coordinates: FirstCoordinates, max_workers: int) -> None:
    """Draw one arm. Colours depend on `max_workers`, the size of the largest arm, so that all panels share a legend."""
    times_s = coordinates.times_s
    values = np.ma.masked_where(~(np.abs(coordinates.values) < MAX_PLOTTED_VALUE), coordinates.values)
    workers = values.shape[1]

    if workers > MAX_LINES:
        axes.fill_between(times_s, values.min(axis=1), values.max(axis=1), color="0.9", linewidth=0)
    for worker in np.linspace(0, workers - 1, min(workers, MAX_LINES)).round().astype(int):
        axes.plot(
            times_s,
            values[:, worker],
            color=colormaps["turbo"](0.1 + 0.8 * worker / max(max_workers - 1, 1)),
            linewidth=points(2 if workers <= MAX_NAMED else 1.2),
            label=f"worker {worker}" if max_workers <= MAX_NAMED else None,
        )

    means = values.mean(axis=1)
    axes.plot(times_s, means, color="black", linestyle="--", linewidth=points(2.5), label="mean")
    axes.ticklabel_format(axis="y", useOffset=False)  # a reader would overlook the offset
    if times_s[-1] > 0:
        axes.set_xlim(0, times_s[-1])
