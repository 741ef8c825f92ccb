"""The layout of a sweep's figures: the key on the axis, labels for the values of the other, and panels in rows."""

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
"""The most panels side by side."""

NARROWEST = 2.5
"""The narrowest panel in inches, if the width of the figure is given."""

MANY = 12
"""The most panels of a figure and lines of a panel. If there are more values, some are shown, evenly spread."""

DECADE = 10
"""Values that span at least this factor are on a logarithmic axis."""


def axis_key(results: SweepData) -> str | None:
    """Choose the key on the axis: the first with numbers, if possible without null. None if no key has numbers."""
    keys = [key for key in results.sweep.keys if {type(cell) for cell in results.sweep.cells(key)} & {int, float}]
    keys = [key for key in keys if pd.api.types.is_numeric_dtype(results.table[key])]
    return min(keys, key=lambda key: None in results.sweep.cells(key), default=None)


def shown_values(results: SweepData, key: str) -> dict[Any, str]:
    """Return the values of `key` to show, as in the table, with their labels. If there are very many, these are only
    some.
    """
    named = dict(zip(results.sweep.cells(key), [point.values[key] for point in results.sweep.points], strict=True))
    places = spread(len(named))
    return {cell: _called(value) for place, (cell, value) in enumerate(named.items()) if place in places}


def spread(count: int) -> set[int]:
    """Choose MANY places out of `count`, evenly spaced, including the first and the last; all if there are no more."""
    return {round(place) for place in np.linspace(0, count - 1, min(count, MANY))}


def values_left_out(results: SweepData, key: str | None) -> str:
    """Return a note for the subtitle if `shown_values` are not all values."""
    count = len(set(results.sweep.cells(key))) if key else 0
    if key is None or count <= MANY:
        return ""
    return f"\n{MANY} of {count} values of {key.rpartition('.')[2]}; sweep.parquet has all"


def rows_at(frame: pd.DataFrame, key: str, cell: Any) -> pd.DataFrame:
    """Return the rows of the points at which `key` is `cell`. Null is empty."""
    return frame[frame[key].isna() if cell is None else frame[key].eq(cell)]


def panel_rows(count: int) -> tuple[Figure, list[Axes]]:
    """Arrange panels of the same keys and measures in rows of COLUMNS."""
    columns = min(count, COLUMNS, max(1, int((fixed_width() or 100) / NARROWEST)))
    rows = math.ceil(count / columns)
    width, height = 12 if columns == 1 else 5.6 * columns + 1, 6.75 if rows == 1 else 5 * rows + 1
    figure = Figure(figsize=inches(width, height))
    return figure, first_panels(count, figure.subplots(rows, columns, squeeze=False, sharex=True, sharey=True))


def number_axis(axes: Axes, values: Any) -> None:
    """Put tick marks at the values of the key. The axis is logarithmic if they span a decade."""
    values = np.unique(np.asarray(values, dtype=float))
    values = values[~np.isnan(values)]
    if spans(values):
        axes.set_xscale("log")
        axes.xaxis.set_minor_formatter(NullFormatter())
    if 0 < len(values) <= 8:
        axes.xaxis.set_major_locator(FixedLocator(list(values)))
    axes.xaxis.set_major_formatter(FuncFormatter(lambda value, _: f"{value:g}"))


def spans(values: Any) -> bool:
    """Return whether the numbers among the values are positive and span a decade."""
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
    """Draw a line through the means over seeds, with bars.

    Args:
        axes: The panel.
        values: The value of each seed, indexed by its place on the axis.
        places: All places of the sweep on the axis. The line is interrupted at those without a value.
        mean: Returns the mean of the values at one place.
        ends: Returns the ends of the bar there.
        **look: Arguments of `Axes.plot`.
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
    """Mark places at which lines have no value, each given with the line's colour.

    Crosses at one place stand above each other, the first on the axis.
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
