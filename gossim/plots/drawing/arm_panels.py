"""Draw the curves of one measure in one panel or, if several arms were varied, in one panel per arm."""

from __future__ import annotations

from typing import Any

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ...tables.run_data import RunData
from ..names import as_text
from ..style import title
from .arm_styles import arm_style, value_style
from .layout import entries_of, finish_figure
from .lines import draw_lines
from .panels import panel_rows, single_panel

MAX_TOGETHER = 6
"""More curves than this get one panel per arm, if they are variants of several arms."""


def has_arm_panels(results: RunData) -> bool:
    """Return whether the variants of each arm have a panel of their own."""
    variants = results.scenario.variants
    varied = {variant.arm for variant in variants.values() if variant.indices}
    return len(variants) > MAX_TOGETHER and len(varied) > 1 and len(results.runs) == 1


def arms_by_panel(results: RunData, curves: pd.DataFrame) -> dict[str, list[str]]:
    """Return the arms that have curves, by the title of their panel. A panel for all arms has no title."""
    drawn = set(curves["arm"])
    arms = [name for name in results.scenario.arms if name in drawn]
    if not has_arm_panels(results):
        return {"": arms}

    panels: dict[str, list[str]] = {}
    for name in arms:
        panels.setdefault(results.scenario.variants[name].arm, []).append(name)
    return panels


def curve_style(results: RunData, arm: str) -> dict[str, Any]:
    """Return the style in which `draw_curves` draws an arm."""
    return value_style(results, arm) if has_arm_panels(results) else arm_style(results, arm)


def curve_panels(results: RunData, curves: pd.DataFrame) -> tuple[Figure, list[Axes]]:
    """Create a figure with the panels of `arms_by_panel`."""
    if has_arm_panels(results):
        return panel_rows(len(arms_by_panel(results, curves)))
    figure, axes = single_panel()
    return figure, [axes]


def draw_curves(results: RunData, curves: pd.DataFrame, grid: list[Axes], x: str, y: str) -> None:
    """Draw aligned curves into the panels of `arms_by_panel`, which share their axes."""
    for axes, (name, arms) in zip(grid, arms_by_panel(results, curves).items(), strict=True):
        draw_lines(results, curves[curves["arm"].isin(arms)], axes, x, y, by_value=has_arm_panels(results))
        axes.set_title(as_text(name))
    if curves[x].max() > 0:
        grid[0].set_xlim(0, curves[x].max())


def finish_curves(results: RunData, figure: Figure, grid: list[Axes], subject: str, x_label: str) -> Figure:
    """Finish a figure of `curve_panels`. The y-label of its first panel stands for all."""
    if has_arm_panels(results):
        figure.suptitle(title(results, subject))
        figure.supxlabel(x_label, fontsize="medium")
        figure.supylabel(grid[0].get_ylabel(), fontsize="medium", multialignment="center")
        for axes in grid:
            axes.set_ylabel("")
    else:
        grid[0].set(title=title(results, subject), xlabel=x_label)
    return finish_figure(figure, entries_of(grid))
