"""The figure of the finding: the speedup of gossip, with a panel for each baseline and a row for each cluster."""

from __future__ import annotations

import textwrap
from typing import Any

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import NullLocator

from gossim.decide.map.decision import MIN_LEAD
from gossim.decide.map.entrants import GOSSIP, LOCAL, SYNC
from gossim.plots.drawing.arm_styles import PALETTE
from gossim.plots.style import style

from .study import PLAIN

PANELS = {
    PLAIN: "speedup over\nplain all-reduce",
    SYNC: "over well-run\nsynchronous SGD",
    LOCAL: "over the best\nlocal SGD",
}
METHODS: dict[str, dict[str, Any]] = {
    GOSSIP: {"label": "best gossip algorithm", "color": "0.1", "marker": "o"},
    "gosgd_push": {"label": "GoSGD, push", "color": PALETTE["blue"], "marker": "D"},
    "gosgd_pull": {"label": "GoSGD, pull", "color": PALETTE["green"], "marker": "s"},
}
TICKS = (0.25, 1, 4, 16)


def draw_finding(table: pd.DataFrame) -> Figure:
    clusters = list(dict.fromkeys(table["cluster"]))
    with style():
        figure = Figure(figsize=(11, 1.3 + 1.2 * len(clusters)), layout="constrained")
        panels = figure.subplots(1, len(PANELS), sharey=True, width_ratios=[1.25, 1.15, 1.05])
        for axes, (baseline, heading) in zip(panels, PANELS.items(), strict=True):
            _draw_panel(axes, table[table["baseline"] == baseline], clusters)
            weight = "normal" if baseline == PLAIN else "bold"
            axes.set_title(heading, fontsize="medium", fontweight=weight, fontfamily="sans-serif")
        panels[0].set_yticks(
            range(len(clusters)),
            [textwrap.fill(name, 16, break_on_hyphens=False) for name in clusters],
            fontsize="medium",
        )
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
            f"Above 1×, gossip is faster. Within {MIN_LEAD}× (shaded), it ties.\n"
            "8 workers, a small MLP on Fashion-MNIST; medians of 12 seeds, with 95% intervals",
            size="small",
        )
    return figure


def _draw_panel(axes: Axes, table: pd.DataFrame, clusters: list[str]) -> None:
    for shift, (method, look) in zip((-0.29, 0, 0.29), METHODS.items(), strict=True):
        rows = table[table["method"] == method]
        places = rows["cluster"].map(clusters.index) + shift
        axes.hlines(places, rows["speedup_low"], rows["speedup_high"], color=look["color"])
        axes.plot(rows["speedup"], places, linestyle="", markersize=7, **look)
        lows = rows["speedup_low"].fillna(rows["speedup"])
        highs = rows["speedup_high"].fillna(rows["speedup"])
        for value, low, high, place in zip(rows["speedup"], lows, highs, places, strict=True):
            text = f"{value:.0f}" if value >= 10 else f"{value:.1f}"
            common = {"textcoords": "offset points", "va": "center", "color": look["color"]}
            if float(text) < 1:  # a label stays on its value's side of the line at 1
                axes.annotate(text, (low, place), (-7, 0), ha="right", **common)
            else:
                axes.annotate(text, (high, place), (7, 0), **common)
    for place in range(0, len(clusters), 2):
        axes.axhspan(place - 0.5, place + 0.5, color="0.95", zorder=0)
    axes.axvspan(1 / MIN_LEAD, MIN_LEAD, color="0.5", alpha=0.18, linewidth=0, zorder=0)
    axes.axvline(1, color="0.45", linewidth=1.2, zorder=1)
    axes.set_xscale("log")
    axes.set_xticks(TICKS, [f"{tick:g}×" for tick in TICKS])
    axes.xaxis.set_minor_locator(NullLocator())
    lowest = round(table["speedup"].min(), 1)
    axes.set_xlim(lowest / 3.3, 3.3 * table["speedup"].max())
    axes.grid(False)
