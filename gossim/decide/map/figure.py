"""Draw the table of `gossim.decide.map.cells`."""

from __future__ import annotations

import math
from typing import Any

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Patch, Rectangle

from ...formatting import readable_bytes
from ...plots.drawing.layout import finish_figure
from ...plots.names import as_text
from ...plots.style import inches, points, style
from ...scenario.scenario import Scenario
from .cells import FAMILIES, KINDS

COLOURS = dict(zip(FAMILIES, ("#9ecae9", "#ffbf79", "#9fd8a6"), strict=True))
UNRESOLVED: dict[str, Any] = {"facecolor": "white", "hatch": "//", "edgecolor": "0.8"}
TITLES = dict(zip(KINDS, ("the same workers are always slow", "random gradients are slow"), strict=True))


def cell_text(row: Any) -> list[str]:
    """Return the family with the lowest median, and its lead over the next. `?` and `*` are explained in the legend."""
    if row.soonest == "none":
        return ["target", "not reached"]
    digits = 1 if row.lead >= 1.1 else 2
    lead = "others miss" if row.lead == math.inf else f"{row.lead:.{digits}f}×"
    if not row.beats_controls:
        lead += " *"
    family = row.soonest if row.resolved else f"{row.soonest}?"
    return [family, lead]


def draw_map(table: pd.DataFrame, scenario: Scenario, seeds: int) -> Figure:
    """Draw one panel for each kind of straggler, with a cell for each factor and bandwidth."""
    assert scenario.target is not None
    factors = sorted(set(table["factor"]))
    bandwidths = sorted(set(table["bandwidth_bytes_per_s"]))
    with style():
        figure = Figure(figsize=inches(max(12, 2 + 3.4 * len(bandwidths)), 2.4 + 1.05 * len(factors)))
        for axes, kind in zip(figure.subplots(1, len(KINDS), sharey=True), KINDS, strict=True):
            _draw_panel(axes, table[table["stragglers"] == kind], factors, bandwidths)
            axes.set_title(TITLES[kind])
        figure.axes[0].set_ylabel("slowdown")
        goal = as_text(scenario.target.words)
        figure.suptitle(f"Soonest to {goal}, and its lead over the next (medians of {seeds} seeds)")
        entries = {family: Patch(facecolor=colour) for family, colour in COLOURS.items()}
        entries["? unresolved"] = Patch(**UNRESOLVED)
        if not table["beats_controls"].all():
            entries["* not shown to beat both no\ncommunication and one worker"] = Patch(facecolor="none", linewidth=0)
        return finish_figure(figure, entries)


def _draw_panel(axes: Axes, rows: pd.DataFrame, factors: list[float], bandwidths: list[float]) -> None:
    row: Any
    for row in rows.itertuples():
        x = bandwidths.index(row.bandwidth_bytes_per_s)
        y = factors.index(row.factor)
        look = {"facecolor": COLOURS[row.soonest]} if row.resolved else UNRESOLVED
        axes.add_patch(Rectangle((x - 0.48, y - 0.47), 0.96, 0.94, **look))
        axes.text(x, y, "\n".join(cell_text(row)), ha="center", va="center", fontsize=points(14))
    axes.set(xlim=(-0.5, len(bandwidths) - 0.5), ylim=(-0.5, len(factors) - 0.5), xlabel="bandwidth")
    axes.set_xticks(range(len(bandwidths)), [f"{readable_bytes(rate)}/s" for rate in bandwidths])
    axes.set_yticks(range(len(factors)), [f"{factor:g}×" if factor != 1 else "none" for factor in factors])
    axes.grid(False)
    axes.spines[:].set_visible(False)
