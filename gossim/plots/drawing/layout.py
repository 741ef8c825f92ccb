"""Finalise the layout of a figure: add the legend, and fit titles and labels so that nothing is clipped or overlaps.

Lines are labelled directly at their right end if there is room, and in a legend below the panels otherwise.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, cast
from weakref import WeakKeyDictionary

import matplotlib as mpl
import numpy as np
from matplotlib.axes import Axes
from matplotlib.colors import to_rgb
from matplotlib.figure import Figure, SubFigure
from matplotlib.font_manager import FontProperties
from matplotlib.layout_engine import ConstrainedLayoutEngine
from matplotlib.legend import Legend
from matplotlib.lines import Line2D
from matplotlib.text import Text
from matplotlib.transforms import Bbox, ScaledTranslation

from ..names import drawable, from_label, shorten_text, text_width, wrap_text
from ..style import points, take_caption
from .given_axes import finish_given_axes
from .marks import label_marks

NO_LAYOUT = {"figure.constrained_layout.use": False, "figure.autolayout": False}
"""rcParams that disable the layout engine. With the placeholder engine `none`, each save would draw twice."""

_named: WeakKeyDictionary[Figure, tuple[str, list[str]]] = WeakKeyDictionary()
_captions: WeakKeyDictionary[Figure, str] = WeakKeyDictionary()

MARGIN = 8.0
"""The distance between a legend or a line of text and the edge of the figure, in points at slide size."""

BOLD_WIDTH = 1.15
"""The width of bold text relative to regular text."""

PANEL_HEIGHT_FRACTION = 0.7
"""The approximate fraction of a figure's height that a single panel occupies."""


def named_in(figure: Figure) -> tuple[str, list[str]]:
    """Return the title of a figure and the names in its legend and panels, without shortening or wrapping."""
    return _named.get(figure, ("", []))


def caption_of(figure: Figure) -> str:
    """Return the caption of a figure, which is empty unless its style has captions."""
    return _captions.get(figure, "")


def finish_figure(figure: Figure, entries: Mapping[str, Any], heading: str | None = None) -> Figure:
    """Add labels or a legend to a figure, enlarge it to fit its text, and freeze its layout.

    Args:
        figure: The figure, with all curves and text already drawn.
        entries: The lines or patches for the legend, keyed by label.
        heading: The title of the legend.

    Returns:
        The same figure.
    """
    if finish_given_axes(figure, entries, heading):
        return figure

    _prepare_layout(figure, entries)
    label_marks(figure)

    legend_height = 0.0
    last = figure.axes[-1]
    if entries:
        only_lines = all(isinstance(handle, Line2D) for handle in entries.values())
        legend = legend_below(figure, last if only_lines else figure, entries, heading)
        if only_lines and len(figure.axes) == 1 and not heading and label_ends(figure, last, entries):
            legend.set_visible(False)
        else:
            legend_height = legend.get_window_extent().y1 / figure.dpi

    _freeze_layout(figure, legend_height)
    if entries:
        legend.set_in_layout(True)  # or `bbox_inches="tight"`, which notebooks use, would crop it
    return figure


def finish_sections(figure: Figure, sections: Mapping[SubFigure, tuple[Mapping[str, Any], str]]) -> Figure:
    """Finish a figure like `finish_figure`, with a legend below each of its subfigures.

    Args:
        figure: The figure, whose subfigures are the rows of one grid.
        sections: The entries and the title of each subfigure's legend, from the top.
    """
    if finish_given_axes(figure, *next(iter(sections.values()))):
        return figure

    _prepare_layout(figure, {label: None for entries, _ in sections.values() for label in entries})
    label_marks(figure)

    grid = next(iter(sections))._subplotspec.get_gridspec()  # type: ignore[attr-defined]
    ratios = np.array(grid.get_height_ratios())
    heights = figure.get_figheight() * ratios / ratios.sum()
    room = 72 * figure.get_figwidth() - 2 * points(MARGIN)

    for index, (section, (entries, note)) in enumerate(sections.items()):
        heights[index] += _wrap_label(section._suptitle, room / BOLD_WIDTH) / 72  # type: ignore[attr-defined]
        if entries:
            labels, columns = _legend_columns(figure, entries)
            options: dict[str, Any] = {"loc": "outside lower center", "borderaxespad": 0, "columnspacing": 1}
            legend = section.legend(list(entries.values()), labels, ncols=columns, frameon=False, **options)
            legend.set_title(note)
            _wrap_label(legend.get_title(), room - 2 * points(MARGIN))
            heights[index] += legend.get_window_extent().height / figure.dpi

    grid.set_height_ratios(heights)
    figure.set_figheight(heights.sum())
    _freeze_layout(figure, 0.0)
    return figure


def _freeze_layout(figure: Figure, legend_height: float) -> None:
    """Wrap long labels, hide overlapping ones, and fix the panels above a legend of this height, in inches."""
    added_height = _wrap_long_labels(figure, legend_height) / 72
    _arrange_panels(figure, legend_height, legend_height + added_height)

    # The panels have moved, so other labels may no longer fit.
    added_height = _wrap_long_labels(figure, legend_height) / 72
    hidden = [_hide_overlapping_ticks(axis) for axes in _with_children(figure) for axis in (axes.xaxis, axes.yaxis)]
    if added_height or any(hidden):
        _arrange_panels(figure, legend_height, added_height)

    if label := getattr(figure, "_supxlabel", None):
        label.set_y(label.get_position()[1] + legend_height / figure.get_figheight())
    if label := getattr(figure, "_supylabel", None):  # centred beside the panels, not beside the legend
        label.set_y((1 + legend_height / figure.get_figheight()) / 2)

    with mpl.rc_context(NO_LAYOUT):
        figure.set_layout_engine(None)  # the layout is final and need not be computed for each file
    _round_positions(figure)


def _round_positions(figure: Figure) -> None:
    """Remove the solver's rounding errors, which differ between processes and can move a label by one pixel."""
    digits = 8
    for section in figure.subfigs:
        box = section.bbox_relative
        box.set_points(box.get_points().round(digits))
    for axes in figure.axes:
        is_in_layout = axes.get_in_layout()
        axes.set_position(Bbox(axes.get_position(original=True).get_points().round(digits)))
        axes.set_in_layout(is_in_layout)


def _prepare_layout(figure: Figure, entries: Mapping[str, Any]) -> None:
    """Store the figure's names, and disable matplotlib layout searches that take longer than drawing the curves."""
    for text in figure.findobj(Text):
        text.set_text(drawable(text.get_text()))

    for axes in _with_children(figure):  # the ticks must not depend on the style that is active at render time
        axes.tick_params(labelsize=mpl.rcParams["xtick.labelsize"])
        for spine in axes.spines.values():
            spine.set_in_layout(False)
        if axes in figure.axes and not axes.child_axes:
            axes.set_title(axes.get_title(), y=1.0)

    titles = [text for text in (figure.get_suptitle(), *(axes.get_title() for axes in figure.axes)) if text]
    headline, *names = [text.replace(r"\$", "$") for text in [*(titles or [""]), *map(from_label, entries)]]
    _named[figure] = (headline, list(dict.fromkeys(name for name in names if name)))
    _captions[figure] = take_caption()


def _arrange_panels(figure: Figure, below_inches: float, higher_inches: float) -> None:
    """Increase the figure's height by `higher_inches`, and lay out the panels above the space for the legend."""
    figure.set_figheight(figure.get_figheight() + higher_inches)
    share = below_inches / figure.get_figheight()
    ConstrainedLayoutEngine(rect=(0, share, 1, 1 - share)).execute(figure)


def _with_children(figure: Figure) -> Iterator[Axes]:
    for axes in figure.axes:
        yield from cast("Iterable[Axes]", (axes, *axes.child_axes))


def _wrap_long_labels(figure: Figure, legend_height: float) -> float:
    """Wrap titles and axis labels that are too long. Returns the total height of the added lines, in points."""
    added_height = 0.0
    to_points = 72 / figure.dpi
    margin = points(MARGIN)
    width, height = (72 * inches for inches in figure.get_size_inches())

    for axes in _with_children(figure):
        owner = axes if axes in figure.axes else next(parent for parent in figure.axes if axes in parent.child_axes)
        box = owner.get_window_extent()
        spec = owner.get_subplotspec()
        rows, columns = spec.get_gridspec().get_geometry() if spec else (1, 1)

        # A label is centred on its panel, so it reaches the nearer edge of the figure first.
        centre_x = to_points * (box.x0 + box.x1) / 2
        centre_y = to_points * (box.y0 + box.y1) / 2
        max_width = min(2 * min(centre_x, width - centre_x), width / columns) - 2 * margin
        max_height = min(2 * min(centre_y, height - centre_y), height / rows) - 2 * margin
        for text, length in ((axes.title, max_width), (axes.xaxis.label, max_width), (axes.yaxis.label, max_height)):
            added_height += _wrap_label(text, length)

    for name, length in (("_suptitle", width), ("_supxlabel", width), ("_supylabel", height - 72 * legend_height)):
        added_height += _wrap_label(getattr(figure, name), length - 2 * margin)
    return added_height


def _wrap_label(text: Text | None, length: float) -> float:
    before = text.get_text() if text is not None else ""
    if text is None or not before:
        return 0.0
    size = text.get_fontproperties().get_size_in_points()
    text.set_text(wrap_text(shorten_text(before), length, size))
    return 1.2 * size * (text.get_text().count("\n") - before.count("\n"))


def _hide_overlapping_ticks(axis: Any) -> bool:
    """Hide overlapping tick labels, minor ticks first. Returns whether any label was hidden."""
    hidden = False
    kept: list[Any] = []
    low, high = sorted(axis.get_view_interval())
    slack = 1e-9 * (high - low)

    axis.get_majorticklabels()  # computes the final positions of ticks and labels
    for tick in itertools.chain(axis.get_major_ticks(), axis.get_minor_ticks()):
        if not low - slack <= tick.get_loc() <= high + slack:
            continue
        for label in (tick.label1, tick.label2):
            if not (label.get_visible() and label.get_text()):
                continue
            box = label.get_window_extent().padded(points(1))
            if any(box.overlaps(other) for other in kept):
                label.set_visible(False)
                hidden = True
            else:
                kept.append(box)
    return hidden


def entries_of(panels: Iterable[Axes]) -> dict[str, Any]:
    """Return the legend entries of all panels, without duplicates."""
    return {text: line for axes in panels for line, text in zip(*axes.get_legend_handles_labels(), strict=True)}


def label_ends(figure: Figure, axes: Axes, entries: Mapping[str, Any]) -> bool:
    """Label the lines at the right edge of the panel, if they all reach it and the labels fit.

    Returns whether all entries were labelled, which makes the legend unnecessary.
    """
    axes.autoscale_view()
    drawn = {label: line for label, line in entries.items() if np.size(line.get_xdata())}
    ends = {
        label: (line.get_transform() - axes.transAxes).transform(line.get_xydata()[-1]) for label, line in drawn.items()
    }

    size = _legend_font_size()
    width, height = 72 * figure.get_size_inches()
    gap = 1.3 * size / (PANEL_HEIGHT_FRACTION * height)
    fits = len(ends) * gap < 1 and all("\n" not in label and text_width(label, size) < width / 4 for label in ends)
    if not fits or not all(x > 0.9 and 0 <= y <= 1 for x, y in ends.values()):
        return False

    labels = sorted(ends, key=lambda label: ends[label][1])
    for label, y in zip(labels, _separate_heights(np.array([ends[label][1] for label in labels]), gap), strict=True):
        colour = to_rgb(drawn[label].get_color())
        leader = {"arrowstyle": "-", "color": colour, "linewidth": points(1), "shrinkB": 0}
        axes.annotate("", ends[label], (1.035, y), axes.transAxes, arrowprops=leader).set_in_layout(False)

        darker = [0.7 * part for part in colour]
        mark = Line2D([1.035], [y], color=colour, marker=drawn[label].get_marker(), transform=axes.transAxes)
        figure.add_artist(mark)
        beside = axes.transAxes + ScaledTranslation(0.6 * size / 72, 0, figure.dpi_scale_trans)
        axes.text(1.035, y, from_label(label), transform=beside, va="center", size=size, color=darker)
    return len(drawn) == len(entries)


def _separate_heights(heights: np.ndarray, gap: float) -> np.ndarray:
    """Shift ascending heights within [0, 1] until they are at least `gap` apart."""
    room = gap * np.arange(len(heights))
    rest = heights - room
    even = (np.maximum.accumulate(rest) + np.minimum.accumulate(rest[::-1])[::-1]) / 2
    return even.clip(gap / 2, 1 - gap * (len(heights) - 0.5)) + room


def legend_below(figure: Figure, owner: Axes | Figure, entries: Mapping[str, Any], heading: str | None) -> Legend:
    """Add a legend at the bottom, with as many columns as fit."""
    labels, columns = _legend_columns(figure, entries)
    handles = list(entries.values())
    legend = owner.legend(
        handles, labels, loc="lower center", ncols=columns, title=heading, frameon=False, columnspacing=1
    )

    legend.set_bbox_to_anchor((0.5, 0), figure.transFigure)
    legend.set_in_layout(False)
    return legend


def _legend_columns(figure: Figure, entries: Mapping[str, Any]) -> tuple[list[str], int]:
    """Return the labels of a legend, and how many columns fit. Labels are numbered if shortening makes any equal."""
    labels = [shorten_text(from_label(label)) for label in entries]
    if len(set(labels)) < len(labels):
        labels = [f"{number}: {label}" for number, label in enumerate(labels, 1)]

    size = _legend_font_size()
    room = 72 * figure.get_figwidth() - 2 * points(MARGIN)
    handle = 4 * size  # the width of a legend handle and its padding
    labels = [wrap_text(label, room - handle, size) for label in labels]

    widths = [max(text_width(line, size) for line in label.split("\n")) + handle for label in labels]
    if sum(widths) <= room:
        return labels, len(labels)
    return labels, max(1, int(room / max(widths)))


def _legend_font_size() -> float:
    """Return the size of a legend's text in points. Outside gossim's style, the setting is a name such as `medium`."""
    return FontProperties(size=mpl.rcParams["legend.fontsize"]).get_size_in_points()
