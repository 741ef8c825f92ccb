"""The figure of the finding: the two factors and the speedup of gossip, with a row for each cluster."""

from __future__ import annotations

from typing import Any

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import NullLocator

from gossim.decide.map.entrants import SYNC
from gossim.plots.drawing.arm_styles import PALETTE, USUAL_COLOURS
from gossim.plots.style import style

from .study import DELAYED, PLAIN

PANELS = {"throughput": "samples\nper second", "samples": "÷  samples\nneeded", "speedup": "=  speedup\nof gossip"}
BASELINES: dict[str, dict[str, Any]] = {
    PLAIN: {"label": "vs plain all-reduce", "color": PALETTE[USUAL_COLOURS["allreduce"]], "marker": "s"},
    SYNC: {"label": "vs well-run synchronous SGD", "color": "0.1", "marker": "o"},
    DELAYED: {"label": "vs delayed averaging", "color": PALETTE[USUAL_COLOURS["gosgd_push"]], "marker": "D"},
}
TICKS = (0.25, 1, 4, 16)


def draw_finding(table: pd.DataFrame) -> Figure:
    clusters = list(dict.fromkeys(table["cluster"]))
    with style():
        figure = Figure(figsize=(11, 10), layout="constrained")
        panels = figure.subplots(1, len(PANELS), sharey=True, width_ratios=[1, 0.85, 1.2])
        for axes, (column, heading) in zip(panels, PANELS.items(), strict=True):
            _draw_panel(axes, table, column, clusters)
            axes.set_title(heading, fontsize="large", fontweight="bold" if column == "speedup" else "normal")
        panels[0].set_yticks(range(len(clusters)), [name.replace(", ", ",\n") for name in clusters], fontsize="medium")
        panels[0].set_ylim(len(clusters) - 0.5, -0.5)
        figure.legend(
            *panels[0].get_legend_handles_labels(),
            loc="outside upper center",
            ncols=3,
            frameon=False,
            columnspacing=0.8,
            handletextpad=0,
        )
        figure.supxlabel(
            "8 workers, a small MLP on Fashion-MNIST; medians of 12 seeds, with 95% intervals", size="small"
        )
    return figure


def _draw_panel(axes: Axes, table: pd.DataFrame, column: str, clusters: list[str]) -> None:
    for shift, (baseline, look) in zip((-0.29, 0, 0.29), BASELINES.items(), strict=True):
        rows = table[table["baseline"] == baseline]
        places = rows["cluster"].map(clusters.index) + shift
        axes.hlines(places, rows[f"{column}_low"], rows[f"{column}_high"], color=look["color"])
        axes.plot(rows[column], places, linestyle="", markersize=7, **look)
        lows = rows[f"{column}_low"].fillna(rows[column])
        highs = rows[f"{column}_high"].fillna(rows[column])
        for value, low, high, place in zip(rows[column], lows, highs, places, strict=True):
            text = f"{value:.0f}" if value >= 10 else f"{value:.1f}"
            common = {"textcoords": "offset points", "va": "center", "color": look["color"]}
            if float(text) < 1:  # a label stays on its value's side of the line at 1
                axes.annotate(text, (low, place), (-7, 0), ha="right", **common)
            else:
                axes.annotate(text, (high, place), (7, 0), **common)
    for place in range(0, len(clusters), 2):
        axes.axhspan(place - 0.5, place + 0.5, color="0.95", zorder=0)
    axes.axvline(1, color="0.45", linewidth=1.2, zorder=1)
    axes.set_xscale("log")
    axes.set_xticks(TICKS, [f"{tick:g}×" for tick in TICKS])
    axes.xaxis.set_minor_locator(NullLocator())
    lowest = round(table[column].min(), 1)
    axes.set_xlim(lowest / 2.6 if lowest < 1 else 1 / 1.5, 2.6 * table[column].max())
    axes.grid(False)
