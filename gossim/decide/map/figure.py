"""Draw the table of `gossim.decide.map.cells`."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence
from typing import Any, NamedTuple

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Patch, Rectangle

from ...base.formatting import counted
from ...plots.drawing.layout import finish_figure
from ...plots.names import as_text, shorten_text, verbatim, wrap_text
from ...plots.style import SLIDE_INCHES, inches, points, style
from ...scenario.key_labels import in_one_unit, key_words
from ...scenario.scenario import Scenario
from ..family_colours import GOSSIP_COLOUR, LOCAL_COLOUR, SYNCHRONOUS_COLOUR
from .entrants import GOSSIP, LOCAL, SYNC
from .grid import Grid, default_grid
from .words import NO_GAIN, WITHOUT_SLOW_NOTE, contenders, place_words, speedup_lines, value_words

COLOURS = {GOSSIP: GOSSIP_COLOUR, LOCAL: LOCAL_COLOUR, SYNC: SYNCHRONOUS_COLOUR}
NOT_REACHED = "0.93"

CELL_INCHES = (2.1, 0.95)
"""The width and height of a cell."""

PANELS_PER_ROW = 2


class Panel(NamedTuple):
    """A part of the figure.

    Attributes:
        title: What its cells have in common.
        x_label: The name of the key that changes from left to right.
        y_label: The name of the key that changes from bottom to top, if there is one.
        x_ticks: The values from left to right.
        y_ticks: The values from bottom to top.
        rows: The rows of the table, from left to right and then upwards.
    """

    title: str
    x_label: str
    y_label: str
    x_ticks: list[str]
    y_ticks: list[str]
    rows: list[Any]


def draw_map(table: pd.DataFrame, scenario: Scenario, seeds: int, grid: Grid | None = None) -> Figure:
    """Draw a map that was decided on at most this many seeds. Its `grid` is needed unless it is a default grid."""
    if grid is None:
        grid = default_grid(scenario, list(table["factor"]), list(table["bandwidth_bytes_per_s"]))
    is_target_fixed = not any(key.partition(".")[0] == "target" for key in grid.columns)
    goal = scenario.target.words if scenario.target and is_target_fixed else "the target"
    title = f"Speedup over tuned synchronous SGD to {goal} (medians of up to {counted(seeds, 'seed')})"
    return draw_panels(panels_of(table, grid), title)


def panels_of(table: pd.DataFrame, grid: Grid) -> list[Panel]:
    """Divide a map into panels: its first two keys are the axes, and each combination of the others has a panel."""
    x_key, *other_keys = grid.columns
    x_ticks = [value_words(x_key, value) for value in in_one_unit(x_key, grid.values(x_key))]
    y_label = ""
    y_ticks = [""]
    if other_keys:
        y_key = other_keys[0]
        y_label = key_words(y_key)
        y_ticks = [value_words(y_key, value) for value in in_one_unit(y_key, grid.values(y_key))]

    rows = list(table.itertuples())
    cells_per_panel = len(x_ticks) * len(y_ticks)
    panels = []
    for first in range(0, len(rows), cells_per_panel):
        title = place_words(grid.shown({key: grid.cells[first].values[key] for key in other_keys[1:]}))
        panels.append(Panel(title, key_words(x_key), y_label, x_ticks, y_ticks, rows[first : first + cells_per_panel]))
    return panels


def draw_panels(panels: Sequence[Panel], title: str, per_row: int = PANELS_PER_ROW) -> Figure:
    """Draw panels side by side and in rows, with a legend of the colours that they use."""
    columns = min(len(panels), per_row)
    heights = [len(panel.y_ticks) for panel in panels[::columns]]
    cell_width, cell_height = CELL_INCHES
    widths = [len(panel.x_ticks) for panel in panels[:columns]]
    width = max(SLIDE_INCHES, 1.8 + cell_width * sum(widths))
    titled_rows = sum(bool(panel.title) for panel in panels[::columns])
    height = 1.0 + cell_height * sum(heights) + 1.0 * len(heights) + 0.35 * titled_rows

    with style():
        figure = Figure(figsize=inches(width, height))
        layout = figure.add_gridspec(
            len(heights), columns, height_ratios=heights, width_ratios=widths, hspace=0.04 * len(heights)
        )
        for number, panel in enumerate(panels):
            row, column = divmod(number, columns)
            tick_points = 72 * (figure.get_figwidth() - 2) / sum(widths)
            _draw_panel(figure.add_subplot(layout[row, column]), panel, column == 0, tick_points)
        figure.suptitle(verbatim(title))
        return finish_figure(figure, _legend([row for panel in panels for row in panel.rows]))


def _draw_panel(axes: Axes, panel: Panel, is_first: bool, tick_points: float) -> None:
    """Draw a panel, whose labels wrap at `tick_points`. Only the first of a row names its vertical axis."""
    for number, row in enumerate(panel.rows):
        y, x = divmod(number, len(panel.x_ticks))
        _draw_cell(axes, x, y, row)

    def wrapped(ticks: Sequence[str], width: float) -> list[str]:
        return [wrap_text(shorten_text(as_text(tick)), width, points(16.5)) for tick in ticks]

    axes.set(xlim=(-0.5, len(panel.x_ticks) - 0.5), ylim=(-0.5, len(panel.y_ticks) - 0.5))
    axes.set(
        title=wrap_text(as_text(panel.title), tick_points * len(panel.x_ticks), points(18)),
        xlabel=as_text(panel.x_label),
    )

    axes.set_xticks(range(len(panel.x_ticks)), wrapped(panel.x_ticks, tick_points))
    axes.set_yticks([])
    if is_first:
        axes.set_yticks(range(len(panel.y_ticks)), wrapped(panel.y_ticks, points(200)))
        axes.set_ylabel(as_text(panel.y_label))

    axes.tick_params(pad=points(2))
    axes.grid(False)
    axes.spines[:].set_visible(False)


def _draw_cell(axes: Axes, x: int, y: int, row: Any) -> None:
    """Draw a cell in the colour of its winner, or in a paler stripe for each family that may be soonest."""
    colours = [COLOURS[family] for family in contenders(row)] or [NOT_REACHED]
    stripe = 0.97 / len(colours)
    alpha = 1.0 if len(colours) == 1 else 0.5
    for number, colour in enumerate(colours):
        corner = (x - 0.485 + number * stripe, y - 0.475)
        axes.add_patch(Rectangle(corner, stripe, 0.95, facecolor=colour, alpha=alpha, linewidth=0))

    text = axes.text(x, y, "\n".join(speedup_lines(row)), ha="center", va="center", fontsize=points(14.5))
    text.set_in_layout(False)


def _legend(rows: Sequence[Any]) -> dict[str, Patch]:
    families = {family for row in rows for family in contenders(row)}
    entries = {}
    for family, colour in COLOURS.items():
        if family in families:
            entries[f"{family} is fastest"] = Patch(facecolor=colour)

    notes = {
        "pale stripes: no clear winner": any(len(contenders(row)) > 1 for row in rows),
        WITHOUT_SLOW_NOTE: any("†" in "".join(speedup_lines(row)) for row in rows),
        NO_GAIN: any(contenders(row) and not row.beats_controls for row in rows),
    }
    for note, applies in notes.items():
        if applies:
            entries[textwrap.fill(note, 22)] = Patch(facecolor="none", linewidth=0)
    return entries
