"""Plot each worker's share of the gradient weights beside its fair share."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

import numpy as np
import pandas as pd
from matplotlib import colormaps
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Patch
from matplotlib.ticker import MaxNLocator

from ..analysis.measures.shares import stored_shares
from ..base.formatting import format_percent
from ..tables.run_data import RunData
from .drawing.given_axes import subplots
from .drawing.layout import finish_figure
from .names import as_text
from .style import SHOWN_WORKERS, SLIDE_INCHES, fixed_width, inches, points, title

COLOURS = {"a worker": colormaps["Blues"](0.5), "a slow worker": colormaps["Reds"](0.8)}
FAIR_LINE: dict[str, Any] = {"color": "black", "linestyle": "--"}

PANEL_INCHES = 2.2
"""The least width of a panel."""


def shares(results: RunData) -> Figure | None:
    """Draw how much weight each worker's gradients get. It is drawn if the data are non-IID and a worker is slow."""
    tables = {arm: measured.table(arm, seed) for arm, (seed, measured) in stored_shares(results).items()}
    return draw_shares(results, tables)


def draw_shares(results: RunData, tables: Mapping[str, pd.DataFrame]) -> Figure | None:
    """Draw how much each worker's gradients count in the final model, and how much they would if training were fair.
    The command `gossim weights` makes this figure.
    """
    if not tables:
        return None

    columns = min(3, max(1, int((fixed_width() or SLIDE_INCHES) / PANEL_INCHES)))
    rows = math.ceil(len(tables) / columns)
    columns = math.ceil(len(tables) / rows)
    figure = Figure(figsize=inches(SLIDE_INCHES, max(6.75, 1.5 + 2.6 * rows)))
    grid = subplots(figure, rows, columns, sharey=True).ravel()
    for axes in grid[len(tables) :]:
        axes.remove()

    for index, (arm, table) in enumerate(tables.items()):
        axes = grid[index]
        _draw_bars(axes, table)
        axes.set_title(as_text(arm))
        if index % columns == 0:
            axes.set_ylabel("share of the weight")
        if index >= len(tables) - columns:
            axes.set_xlabel("worker")

    seed = next(iter(tables.values()))["seed"].iloc[0]
    figure.suptitle(title(results, f"Weight of each worker's gradients in the final model, seed {seed}"))
    entries: dict[str, Patch | Line2D] = {name: Patch(color=colour) for name, colour in COLOURS.items()}
    if not any(table["slow"].any() for table in tables.values()):
        del entries["a slow worker"]
    entries["its fair share"] = Line2D([], [], linewidth=points(2), **FAIR_LINE)
    return finish_figure(figure, entries)


def _draw_bars(axes: Axes, table: pd.DataFrame) -> None:
    edges = np.arange(len(table) + 1) - 0.5
    has_separate_bars = len(table) <= SHOWN_WORKERS
    for colour, is_drawn in zip(COLOURS.values(), (~table["slow"], table["slow"]), strict=True):
        if has_separate_bars:
            axes.bar(table["worker"][is_drawn], table["share"][is_drawn], color=colour)
        else:
            axes.stairs(table["share"].where(is_drawn, 0), edges, fill=True, color=colour)
    axes.stairs(table["fair_share"], edges, baseline=None, linewidth=points(2), **FAIR_LINE)

    if table["slow"].any():
        _label_lowest_share(axes, table, has_separate_bars)

    axes.set_xlim(edges[0], edges[-1])
    axes.margins(y=0.15)
    axes.xaxis.set_major_locator(MaxNLocator(8, integer=True, min_n_ticks=1))
    axes.yaxis.set_major_formatter(lambda share, _: f"{100 * share:.6g}%")
    axes.grid(axis="x", visible=False)


def _label_lowest_share(axes: Axes, table: pd.DataFrame, has_separate_bars: bool) -> None:
    """Write the lowest share of a slow worker, whose bar is too low to read. Several numbers would overlap."""
    lowest = table[table["slow"]].sort_values("share").iloc[0]
    side = "right" if lowest["worker"] >= len(table) / 2 else "left"
    shift = 22 if side == "right" else -22
    axes.annotate(
        format_percent(lowest["share"]),
        xy=(lowest["worker"], max(lowest["share"], 0)),
        xytext=(points(shift) if has_separate_bars else 0, points(4)),
        textcoords="offset points",
        color=COLOURS["a slow worker"],
        fontweight="bold",
        fontfamily="sans-serif",  # matplotlib complains about fallback fonts without a bold face
        fontsize="small",
        ha=side,
    )
