"""Logarithmic axes and their tick labels."""

from __future__ import annotations

import math
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.ticker import FuncFormatter, LogLocator, MaxNLocator

from ..style import points

MAX_SPAN_FOR_MINOR_LABELS = 1000
"""An axis that spans less than this factor has room for tick labels between the powers of ten."""

MAX_SPAN_FOR_LINEAR_TICKS = 3
"""An axis that spans less than this factor gets linearly spaced ticks, because 1, 2, 3, … would be too few."""

MIN_RELATIVE_SPAN = 0.2
"""A y-axis spans at least this share of its values."""

GUIDE = "guide"
"""The id of a line or a marker that stands for no arm, such as the target."""


def log_scale(axes: Axes) -> None:
    """Make the y-axis logarithmic, with labels at powers of ten and, if there is room, at 2 and 5 times those.

    If the axis spans less than a decade, all ticks are labelled.
    """

    def minor_label(value: float, _: int) -> str:
        low, high = sorted(axes.get_ylim())
        if high < 10 * low:
            return axis_number(value)

        mantissa = f"{value:.6e}"[:8]
        if high < MAX_SPAN_FOR_MINOR_LABELS * low and mantissa in ("2.000000", "5.000000"):
            return axis_number(value)
        return ""

    axes.set(yscale="log")
    axes.yaxis.set_major_formatter(FuncFormatter(lambda value, _: axis_number(value)))
    axes.yaxis.set_minor_locator(_MinorLogLocator(subs="auto"))
    axes.yaxis.set_minor_formatter(FuncFormatter(minor_label))


class _MinorLogLocator(LogLocator):
    """Locates the minor ticks between the powers of ten."""

    def tick_values(self, vmin: float, vmax: float) -> Any:
        if 0 < vmin < vmax < MAX_SPAN_FOR_LINEAR_TICKS * vmin:
            return MaxNLocator(8, steps=[1, 2, 5, 10]).tick_values(vmin, vmax)
        return super().tick_values(vmin, vmax)


def axis_number(value: float) -> str:
    """Format a tick label, such as 0.05, or 3 × 10⁻⁷ for very small and very large values."""
    text = f"{value:g}"
    if not math.isclose(float(text), value, rel_tol=1e-9):  # the axis has a very narrow range
        text = f"{value:.10g}"
    mantissa, _, exponent = text.partition("e")
    if not exponent:
        return mantissa
    power = f"10^{{{int(exponent)}}}"
    return f"${power}$" if mantissa == "1" else rf"${mantissa} \times {power}$"


def is_positive(axes: Axes) -> bool:
    """Return whether all lines lie above 0, in this panel and in those that share its y-axis."""
    drawn = [line for panel in axes.get_shared_y_axes().get_siblings(axes) for line in panel.get_lines()]
    return not any((np.asarray(line.get_ydata(), dtype=float) <= 0).any() for line in drawn)


def limit_magnification(axes: Axes) -> None:
    """Widen a y-axis on which a small relative difference would fill the panel."""
    low, high = axes.get_ylim()
    missing = MIN_RELATIVE_SPAN * max(abs(low), abs(high)) - (high - low)
    if missing > 0:
        axes.set_ylim(low - missing / 2, high + missing / 2)


def draw_goal(axes: Axes, goal: float, label: str) -> None:
    axes.axhline(goal, color="0.35", linestyle=":", linewidth=points(2.5), label=label, gid=GUIDE)
