"""Create the panels (subplots) of a figure: a single panel, a row, or a stack."""

from __future__ import annotations

import math

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ..style import SLIDE_INCHES, fixed_width, inches
from .given_axes import subplots

MAX_HEIGHT_INCHES = 40.0
"""The maximum height of one column of panels, in inches."""

MAX_COLUMNS = 4

MAX_IN_ROW = 3
"""The maximum number of panels in a row."""

MIN_PANEL_INCHES = 2.5
"""The minimum panel width in inches, if the figure width is fixed."""


def single_panel() -> tuple[Figure, Axes]:
    """Create a slide-sized figure with one panel."""
    figure = Figure(figsize=inches(SLIDE_INCHES, 6.75))
    return figure, subplots(figure)[0, 0]


def panel_row(count: int) -> tuple[Figure, list[Axes]]:
    """Create a row of panels with a shared y-axis. The panels are stacked if the figure is too narrow."""
    stacked = (fixed_width() or SLIDE_INCHES) < 4 * count
    rows, columns = (count, 1) if stacked else (1, count)
    figure = Figure(figsize=inches(8 * count, 7.5 * rows))
    return figure, list(subplots(figure, rows, columns, sharey=True).flat)


def panel_rows(count: int) -> tuple[Figure, list[Axes]]:
    """Create a grid of panels with shared axes and at most MAX_IN_ROW panels per row."""
    rows, columns, width = _grid_of(count)
    height = 6.75 if rows == 1 else 5 * rows + 1
    figure = Figure(figsize=inches(width, height))
    return figure, first_panels(count, subplots(figure, rows, columns, sharex=True, sharey=True))


def panel_pairs(count: int) -> tuple[Figure, list[Axes], list[Axes]]:
    """Create the grid of `panel_rows` with a second panel below each. Returns the upper and the lower panels."""
    rows, columns, width = _grid_of(count)
    figure = Figure(figsize=inches(width, 8.5 * rows + 1))
    grid = subplots(figure, 2 * rows, columns, sharex=True)
    upper = first_panels(count, grid[::2])
    lower = first_panels(count, grid[1::2])
    for first, *others in (upper, lower):
        for axes in others:
            axes.sharey(first)
    return figure, upper, lower


def _grid_of(count: int) -> tuple[int, int, float]:
    """Return the rows and the columns for this many panels, and their width in inches."""
    columns = min(count, MAX_IN_ROW, max(1, int((fixed_width() or 100) / MIN_PANEL_INCHES)))
    rows = math.ceil(count / columns)
    columns = math.ceil(count / rows)  # four panels form a square
    width = 12 if columns == 1 else 5.6 * columns + 1
    return rows, columns, width


def panels(
    count: int, width: float, height: float | None, ratios: list[float] | None = None, sharex: bool = True
) -> tuple[Figure, list[Axes]]:
    """Create stacked panels with a shared x-axis, split into columns if they would exceed MAX_HEIGHT_INCHES.

    Args:
        count: The number of panels.
        width: The width of a single-column figure, in inches.
        height: The height of each panel, in inches. If None, the heights are derived from `ratios`.
        ratios: The height of each panel, in rows of 0.34 inches.
        sharex: Whether the panels share their x-axis.
    """
    panel_heights = [height] * count if height else [ratio * 0.34 for ratio in ratios or []]
    columns = 1 if fixed_width() else min(math.ceil(sum(panel_heights) / MAX_HEIGHT_INCHES), MAX_COLUMNS)
    rows = math.ceil(count / columns)
    heights = [max(panel_heights[row * columns : (row + 1) * columns]) for row in range(rows)]

    figure = Figure(figsize=inches(width * (1 + 0.6 * (columns - 1)), 1.5 + sum(heights)))
    grid = subplots(figure, rows, columns, sharex=sharex, height_ratios=heights)
    return figure, first_panels(count, grid)


def first_panels(count: int, grid: np.ndarray) -> list[Axes]:
    """Return the first `count` panels of a grid with a shared x-axis, and remove the others."""
    panels = grid.ravel()
    columns = grid.shape[1]
    for axes in panels[count:]:
        axes.remove()
    for axes in panels[max(count - columns, 0) : count]:
        axes.tick_params(labelbottom=True)  # the bottom panel of its column
    return list(panels[:count])


def bottom_panels(panels: list[Axes]) -> list[Axes]:
    """Return the bottom panel of each column, which carries the label of the shared x-axis."""
    columns = panels[0].get_subplotspec().get_gridspec().ncols  # type: ignore[union-attr]
    return panels[-columns:]
