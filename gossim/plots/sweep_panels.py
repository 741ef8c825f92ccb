"""Building blocks of sweep figures: the values to show, the x-axis, lines with gaps, and marks for missing values."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.lines import Line2D
from matplotlib.ticker import FixedLocator, FuncFormatter, NullFormatter

from ..analysis.comparisons.sweeps import time_column
from ..analysis.measures.records import SweepData
from ..analysis.measures.summary import TIME_TO_MODEL, TIME_TO_TARGET
from ..base.validation.violations import truncated_yaml
from ..scenario.key_labels import in_one_unit, key_label, key_words, needs_prefix, value_label
from ..scenario.variant_names import abbreviated
from .names import as_text
from .style import points

SAME_RESULT = 0.005
"""Points that differ by less than this fraction usually hide each other."""

MAX_SHOWN = 12
"""The maximum number of panels per figure and lines per panel. With more values, an evenly spaced subset is shown."""

KEY_MARGIN = 0.06
"""The room on each side of the values of a key, as a share of their span."""

DECADE = 10
"""Values that span at least this factor get a logarithmic axis."""


def shown_values(results: SweepData, key: str) -> dict[Any, str]:
    """Map at most MAX_SHOWN values of `key`, as stored in the sweep table, to their unescaped labels."""
    values = [values[key] for values in results.sweep.shown_values]
    by_cell = dict(zip(results.sweep.cells(key), values, strict=True))
    indices = shown_indices(len(by_cell))
    return {cell: _value_label(key, value) for index, (cell, value) in enumerate(by_cell.items()) if index in indices}


def shown_indices(count: int) -> set[int]:
    """Return up to MAX_SHOWN evenly spaced indices in `range(count)`, including the first and the last."""
    return {round(index) for index in np.linspace(0, count - 1, min(count, MAX_SHOWN))}


def values_left_out(results: SweepData, key: str | None) -> str:
    """Return a note for the title if `shown_values` omits some values, and an empty string otherwise."""
    count = len(set(results.sweep.cells(key))) if key else 0
    if key is None or count <= MAX_SHOWN:
        return ""
    return f"\n{MAX_SHOWN} of {count} values of {as_text(key.rpartition('.')[2])}; sweep.parquet has all"


def with_note(label: str, note: str) -> str:
    """Return an axis label, followed by a note in parentheses unless that is empty."""
    return f"{label}   ({note})" if note else label


def rows_at(frame: pd.DataFrame, key: str, cell: Any) -> pd.DataFrame:
    """Return the rows in which `key` equals `cell`. None selects the rows in which it is missing."""
    return frame[frame[key].isna() if cell is None else frame[key].eq(cell)]


def axis_label(results: SweepData, key: str) -> str:
    """Return the unescaped label of a key. It has no unit if the values are shown with theirs."""
    has_units = any(needs_prefix(key, cell) for cell in in_one_unit(key, results.sweep.cells(key)))
    return key_words(key) if has_units else key_label(key)


def format_key_axis(axes: Axes, key: str, values: Any) -> None:
    """Put the x ticks at the key's values, and make the axis logarithmic if they span a decade.

    Positive values also get a logarithmic axis if the y-axis is one, so that proportional growth is a straight line.
    """
    values = np.unique(np.asarray(values, dtype=float))
    values = values[~np.isnan(values)]
    if spans_decade(values) or (axes.get_yscale() == "log" and len(values) > 2 and values[0] > 0):
        axes.set_xscale("log")
        axes.xaxis.set_minor_formatter(NullFormatter())
    elif len(values) > 2 and values[0] == 0 and spans_decade(values[1:]):
        axes.set_xscale("symlog", linthresh=values[1], linscale=0.5)

    if len(values) > 1:  # in the scale of the axis, which automatic limits ignore on a symlog axis
        scale = axes.xaxis.get_transform()
        first, last = scale.transform(values[[0, -1]])
        margin = KEY_MARGIN * (last - first)
        axes.set_xlim(*scale.inverted().transform(np.array([first - margin, last + margin])))
    if 0 < len(values) <= 8:
        axes.xaxis.set_major_locator(FixedLocator(list(values)))
    shown = in_one_unit(key, values.tolist())
    has_units = any(needs_prefix(key, value) for value in shown)
    labels = FuncFormatter(lambda value, _: value_label(key, type(shown[0])(value)) if has_units else f"{value:g}")
    axes.xaxis.set_major_formatter(labels)


def spans_decade(values: Any) -> bool:
    """Return whether the values, ignoring NaN, are positive and span a decade."""
    present = values[~np.isnan(values)]
    return bool(present.size and present.min() > 0 and present.max() >= DECADE * present.min())


def _value_label(key: str, value: Any) -> str:
    if needs_prefix(key, value):
        return value_label(key, value)
    if isinstance(value, int | float) and not isinstance(value, bool):
        return f"{value:g}"
    return truncated_yaml(abbreviated(value))


def draw_line_with_bars(
    axes: Axes, values: pd.DataFrame, column: str, positions: Iterable[float], **line_style: Any
) -> None:
    """Draw a line with error bars.

    Args:
        axes: The panel to draw in.
        values: A table with `column`, and the ends of the bars in `lowest` and `highest`, indexed by the x position.
        column: The column through which the line passes.
        positions: All x positions of the sweep. The line has a gap at positions without a value.
        **line_style: Keyword arguments for `Axes.plot`.
    """
    shown = values[values.index.notna()].reindex(sorted({*positions}))
    sizes: dict[str, Any] = {"linewidth": points(3), "markersize": points(9)}
    axes.plot(shown.index.to_numpy(), shown[column].to_numpy(), markeredgecolor="white", **sizes | line_style)

    bars = shown.dropna(subset=["lowest", "highest"])
    if len(bars):
        zorder = line_style.get("zorder", 2)
        axes.vlines(bars.index, bars["lowest"], bars["highest"], colors=[line_style["color"]], zorder=zorder)


def nest_markers(axes: Axes) -> None:
    """Give lines that share a point ever larger markers behind each other, so that equal results remain visible."""
    depths: dict[Line2D, int] = {}
    for line in (line for line in axes.get_lines() if np.size(line.get_xydata())):
        in_front = [other for other in depths if _share_a_point(line, other)]
        depths[line] = max((depths[other] + 1 for other in in_front), default=0)
        if in_front:
            line.set_zorder(min(other.get_zorder() for other in in_front) - 0.01)

    for line, depth in depths.items():
        line.set_markersize(line.get_markersize() + points(24) * depth / max(*depths.values(), 2))


def _share_a_point(line: Line2D, other: Line2D) -> bool:
    return bool(np.isclose(line.get_xydata(), other.get_xydata(), rtol=SAME_RESULT, atol=0).all(axis=1).any())


def draw_crosses(
    axes: Axes, missing: Sequence[tuple[float, Any]], label: str, marker: str = "x", at_top: bool = False
) -> None:
    """Mark missing values with crosses on the x-axis. `missing` contains `(position, colour)` pairs.

    Crosses at the same position are stacked. `at_top` puts them at the upper edge, where a low value would be good.
    """
    if not missing:
        return

    counts = Counter(x for x, _ in missing)
    drawn = Counter[float]()
    spacing = min(0.05, 0.4 / max(counts.values()))
    marker_style: dict[str, Any] = {
        "marker": marker,
        "s": points(10) ** 2,
        "linewidths": points(3),
        "clip_on": False,
        "zorder": 3,
    }

    for x, colour in missing:
        height = 1 - spacing * drawn[x] if at_top else spacing * drawn[x]
        axes.scatter(x, height, color=colour, transform=axes.get_xaxis_transform(), **marker_style)
        axes.update_datalim([(x, 0)], updatey=False)
        drawn[x] += 1
    axes.scatter([], [], color="0.3", label=label, **marker_style)


def final_average_note(table: pd.DataFrame, measure: str = TIME_TO_MODEL) -> str:
    """Say whether the time includes a final average. The text is empty if no task needs one."""
    if TIME_TO_TARGET in (measure, time_column(table)):
        return "without the final average"
    return "with the final average" if (table[TIME_TO_MODEL] > table[TIME_TO_TARGET]).any() else ""
