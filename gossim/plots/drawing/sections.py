"""Stack rows of panels, each with a heading and a legend, in one figure."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import matplotlib as mpl
from matplotlib.axes import Axes
from matplotlib.figure import Figure, SubFigure

from ...tables.run_data import RunData
from ..style import SIZES, SLIDE_INCHES, fixed_width, inches, points, title
from .given_axes import require_room_for, subplots
from .layout import finish_sections

MIN_TWO_COLUMNS_INCHES = 7.0
"""In a narrower figure, the panels of a section are stacked."""

FONT_SCALE = 0.85
"""The size of text relative to other figures. The smallest text is 13 pixels high if the figure is 800 pixels wide."""


class Section(NamedTuple):
    """A row of panels below a heading.

    Attributes:
        heading: What the panels show.
        height: The height of a panel, in inches at slide size.
        plots: The functions that draw into the panels.
        entries: Returns the legend, given the panels that were drawn.
        note: A remark above the legend.
        panels_per_plot: The number of panels that each of the `plots` gets. Several panels share their axes.
    """

    heading: str
    height: float
    plots: Sequence[Callable[[list[Axes]], None]]
    entries: Callable[[list[Axes]], dict[str, Any]]
    note: str = ""
    panels_per_plot: int = 1

    @property
    def panels(self) -> int:
        return len(self.plots) * self.panels_per_plot


def draw_sections(results: RunData, sections: list[Section]) -> Figure:
    """Draw the sections one below the other, under the title of the run."""
    fonts = {key: FONT_SCALE * points(size) for key, size in SIZES.items() if key.endswith(("labelsize", "fontsize"))}
    pads = {key: points(9 if key.startswith("x") else 5) for key in SIZES if key.endswith(".pad")}
    with mpl.rc_context({**fonts, **pads, "axes.titlesize": fonts["axes.labelsize"]}):
        return _stack_sections(results, sections)


def _stack_sections(results: RunData, sections: list[Section]) -> Figure:
    require_room_for(len(sections))
    is_narrow = (fixed_width() or SLIDE_INCHES) < MIN_TWO_COLUMNS_INCHES
    rows = [section.panels if is_narrow else 1 for section in sections]
    heights = [count * section.height + 0.4 for count, section in zip(rows, sections, strict=True)]
    figure = Figure(figsize=inches(SLIDE_INCHES, sum(heights) + 0.5))
    figure.suptitle(title(results))
    grid = figure.add_gridspec(len(sections), 1, height_ratios=heights)

    legends = {}
    for index, (count, section) in enumerate(zip(rows, sections, strict=True)):
        subfigure = figure.add_subfigure(grid[index])
        panels = _draw_section(results, section, subfigure, rows=count)
        legends[subfigure] = (section.entries(panels), section.note)
    return finish_sections(figure, legends)


def _draw_section(results: RunData, section: Section, subfigure: SubFigure, rows: int) -> list[Axes]:
    """Draw the heading and the plots of a section, and return its panels."""
    subfigure.suptitle(section.heading, fontsize=points(16), fontweight="bold", fontfamily="sans-serif")
    per_plot = section.panels_per_plot
    shares_axes = per_plot > 1
    grid = subplots(subfigure, rows, section.panels // rows, sharex=shares_axes, sharey=shares_axes)
    panels = list(grid.flat)
    for axes in panels:
        axes.set_xlabel(results.time_label)

    for index, draw in enumerate(section.plots):
        draw(panels[index * per_plot : (index + 1) * per_plot])

    if shares_axes:
        for axes in panels:
            axes.label_outer()
    return panels


def section_heading(subject: str, *notes: str) -> str:
    subject = subject[0].upper() + subject[1:]
    details = "; ".join(filter(None, notes))
    return f"{subject} ({details})" if details else subject


def subset_note(shown: list[str], arms: list[str]) -> str:
    return f"{len(shown)} of {len(arms):,} arms" if len(shown) < len(arms) else ""
