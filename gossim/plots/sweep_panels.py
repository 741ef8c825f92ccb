"""Building blocks of sweep figures: the choice of the x-axis key, the panel grid, and lines with gaps."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import FixedLocator, FuncFormatter, NullFormatter

from ..schema.violations import short
from ..tables.sweep_data import SweepData
from .bands import Ends
from .names import as_text
from .panels import first_panels
from .style import fixed_width, inches, points

COLUMNS = 3
"""The maximum number of panels in a row."""

NARROWEST = 2.5
"""The minimum panel width in inches, if the figure width is fixed."""

MANY = 12
"""The maximum number of panels per figure and lines per panel. With more values, an evenly spaced subset is shown."""

DECADE = 10
"""Values that span at least this factor get a logarithmic axis."""


def axis_key(results: SweepData) -> str | None:
    """Return the key for the x-axis: the first numeric key, preferably one without null values, or None."""
    keys = [key for key in results.sweep.keys if {type(cell) for cell in results.sweep.cells(key)} & {int, float}]
    keys = [key for key in keys if pd.api.types.is_numeric_dtype(results.table[key])]
    return min(keys, key=lambda key: None in results.sweep.cells(key), default=None)


def shown_values(results: SweepData, key: str) -> dict[Any, str]:
    """Map the values of `key`, as stored in the sweep table, to their labels. At most MANY values are returned."""
    named = dict(zip(results.sweep.cells(key), [point.values[key] for point in results.sweep.points], strict=True))
    places = spread(len(named))
    return {cell: _called(value) for place, (cell, value) in enumerate(named.items()) if place in places}


def spread(count: int) -> set[int]:
    """Return up to MANY evenly spaced indices in `range(count)`, including the first and the last."""
    return {round(place) for place in np.linspace(0, count - 1, min(count, MANY))}


def values_left_out(results: SweepData, key: str | None) -> str:
    """Return a note for the title if `shown_values` omits some values, and an empty string otherwise."""
    count = len(set(results.sweep.cells(key))) if key else 0
    if key is None or count <= MANY:
        return ""
    return f"\n{MANY} of {count} values of {key.rpartition('.')[2]}; sweep.parquet has all"


def rows_at(frame: pd.DataFrame, key: str, cell: Any) -> pd.DataFrame:
    """Return the rows in which `key` equals `cell`. None selects the rows in which it is missing."""
    return frame[frame[key].isna() if cell is None else frame[key].eq(cell)]


def panel_rows(count: int) -> tuple[Figure, list[Axes]]:
    """Create a grid of panels with shared axes and at most COLUMNS panels per row."""
    columns = min(count, COLUMNS, max(1, int((fixed_width() or 100) / NARROWEST)))
    rows = math.ceil(count / columns)
    width, height = 12 if columns == 1 else 5.6 * columns + 1, 6.75 if rows == 1 else 5 * rows + 1
    figure = Figure(figsize=inches(width, height))
    return figure, first_panels(count, figure.subplots(rows, columns, squeeze=False, sharex=True, sharey=True))


def number_axis(axes: Axes, values: Any) -> None:
    """Put the x ticks at the key's values, and make the axis logarithmic if they span a decade."""
    values = np.unique(np.asarray(values, dtype=float))
    values = values[~np.isnan(values)]
    if spans(values):
        axes.set_xscale("log")
        axes.xaxis.set_minor_formatter(NullFormatter())
    if 0 < len(values) <= 8:
        axes.xaxis.set_major_locator(FixedLocator(list(values)))
    axes.xaxis.set_major_formatter(FuncFormatter(lambda value, _: f"{value:g}"))


def spans(values: Any) -> bool:
    """Return whether the values, ignoring NaN, are positive and span a decade."""
    present = values[~np.isnan(values)]
    return bool(present.size and present.min() > 0 and present.max() >= DECADE * present.min())


def _called(value: Any) -> str:
    text = f"{value:g}" if isinstance(value, int | float) and not isinstance(value, bool) else short(value)
    return as_text(text)


def mean_line(
    axes: Axes,
    values: pd.Series,
    places: Iterable[float],
    mean: Callable[[pd.Series], float],
    ends: Callable[[pd.Series], Ends],
    **look: Any,
) -> None:
    """Draw a line through the means over seeds, with error bars.

    Args:
        axes: The panel to draw in.
        values: The value of each seed, indexed by its x position.
        positions: All x positions of the sweep. The line has a gap at positions without a value.
        mean: Computes the mean of the values at one position.
        ends: Computes the bounds of the error bar at one position.
        **look: Keyword arguments for `Axes.plot`.
    """
    at = dict(iter(values.groupby(level=0)))
    shown = sorted({*places})
    axes.plot(
        shown,
        [mean(at[place]) if place in at else float("nan") for place in shown],
        markeredgecolor="white",
        **{"linewidth": points(3), "markersize": points(9), **look},
    )
    if at:
        low, high = zip(*map(ends, at.values()), strict=True)
        axes.vlines(list(at), low, high, colors=[look["color"]])


def crosses(axes: Axes, missing: Sequence[tuple[float, Any]], label: str) -> None:
    """Mark missing values with crosses on the x-axis. `missing` contains `(position, colour)` pairs.

    Crosses at the same position are stacked upwards.
    """
    if not missing:
        return
    counts, drawn = Counter(place for place, _ in missing), Counter[float]()
    distance = min(0.05, 0.4 / max(counts.values()))
    look: dict[str, Any] = {"marker": "x", "s": points(10) ** 2, "linewidths": points(3), "clip_on": False, "zorder": 3}
    for place, colour in missing:
        axes.scatter(place, distance * drawn[place], color=colour, transform=axes.get_xaxis_transform(), **look)
        axes.update_datalim([(place, 0)], updatey=False)
        drawn[place] += 1
    axes.scatter([], [], color="0.3", label=label, **look)
