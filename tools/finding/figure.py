"""The figure of the finding: the speedup of gossip, with a panel for each baseline and a row for each cluster."""

from __future__ import annotations

import textwrap
from typing import Any

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure, SubFigure
from matplotlib.ticker import NullLocator

from gossim.decide.map.decision import MIN_LEAD
from gossim.decide.map.entrants import GOSSIP, LOCAL, SYNC
from gossim.plots.drawing.arm_styles import PALETTE
from gossim.plots.style import style

from .measured import MEASURED
from .study import ACCUMULATING_RENNALA, HUB, PLAIN

SERVER = "server"
PANELS = {
    PLAIN: "over plain\nall-reduce",
    SYNC: "over well-run\nall-reduce",
    LOCAL: "over the best\nlocal SGD",
    SERVER: "over the better\nof two servers",
}
METHODS: dict[str, dict[str, Any]] = {
    GOSSIP: {"label": "best gossip algorithm", "color": "0.1", "marker": "o"},
    "gosgd_push": {"label": "GoSGD, push", "color": PALETTE["blue"], "marker": "D"},
    "gosgd_pull": {"label": "GoSGD, pull", "color": PALETTE["green"], "marker": "s"},
}
ROW_INCHES = 1.05
HEADINGS_INCHES = 1.7

LABEL_SHARE = 0.56
"""The margin for the labels on each side of a panel, relative to the logarithmic range of its values."""


def draw_finding(table: pd.DataFrame) -> Figure:
    table = with_better_server(table)
    is_measured = table["cluster"].isin(MEASURED)
    blocks = {"measured": table[is_measured], "invented": table[~is_measured]}
    heights = [HEADINGS_INCHES + ROW_INCHES * rows["cluster"].nunique() for rows in blocks.values()]

    with style():
        figure = Figure(figsize=(12, 1 + sum(heights)), layout="constrained")
        grid = figure.add_gridspec(len(blocks), height_ratios=heights)
        for number, (kind, rows) in enumerate(blocks.items()):
            block = figure.add_subfigure(grid[number])
            block.suptitle(f"Gossip's speedup on {kind} clusters", fontweight="bold", fontfamily="sans-serif")
            _draw_block(block, rows)
        figure.legend(
            *figure.axes[0].get_legend_handles_labels(),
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


def with_better_server(table: pd.DataFrame) -> pd.DataFrame:
    """Keep the faster server of each cluster, as the baseline `SERVER`."""
    is_server = table["baseline"].isin([ACCUMULATING_RENNALA, HUB])
    faster = table[is_server].sort_values("baseline_s").drop_duplicates(["cluster", "method"])
    return pd.concat([table[~is_server], faster.assign(baseline=SERVER)])


def _draw_block(block: SubFigure, table: pd.DataFrame) -> None:
    clusters = list(dict.fromkeys(table["cluster"]))
    baselines = [baseline for baseline in PANELS if baseline in set(table["baseline"])]
    panels = block.subplots(1, len(baselines), sharey=True)
    for axes, baseline in zip(panels, baselines, strict=True):
        _draw_panel(axes, table[table["baseline"] == baseline], clusters)
        axes.set_title(PANELS[baseline], fontsize="medium")

    names = [textwrap.fill(name, 14, break_on_hyphens=False) for name in clusters]
    panels[0].set_yticks(range(len(clusters)), names, fontsize="medium")
    panels[0].set_ylim(len(clusters) - 0.5, -0.5)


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

    for place, cluster in enumerate(clusters):
        if cluster not in set(table["cluster"]):
            axes.text(
                0.04, place, "not run", transform=axes.get_yaxis_transform(), va="center", color="0.4", size="small"
            )
    for place in range(0, len(clusters), 2):
        axes.axhspan(place - 0.5, place + 0.5, color="0.95", zorder=0)
    axes.axvspan(1 / MIN_LEAD, MIN_LEAD, color="0.5", alpha=0.18, linewidth=0, zorder=0)
    axes.axvline(1, color="0.45", linewidth=1.2, zorder=1)

    lowest = min(table["speedup"].min(), 1 / MIN_LEAD)
    highest = max(table["speedup"].max(), MIN_LEAD)
    margin = max(3.6, (highest / lowest) ** LABEL_SHARE)
    ticks = (0.25, 1, 4) if highest < 4 else (1, 4, 16)
    axes.set_xscale("log")
    axes.set_xticks(ticks, [f"{tick:g}×" for tick in ticks])
    axes.xaxis.set_minor_locator(NullLocator())
    axes.set_xlim(lowest / margin, highest * margin)
    axes.grid(False)
