"""The part of a logarithmic axis in which rounding errors can decide."""

from __future__ import annotations

import sys

from matplotlib.axes import Axes
from matplotlib.patches import Rectangle

from ...analysis.measures.floors import floors_of
from ...tables.run_data import RunData
from ..style import points
from .axes import GUIDE

SHADE = "0.88"
LABEL = "≈0: rounding errors can decide"


def shade_rounding(results: RunData, axes: Axes, measure: str) -> None:
    """Shade the values of a measure that the table prints as ≈0. The axis keeps its range."""
    floors = [of_arm[measure] for of_arm in floors_of(results).values() if measure in of_arm]
    reach = max((floor.reach for floor in floors if floor.is_reached), default=0.0)
    if axes.get_yscale() != "log" or reach <= axes.get_ylim()[0]:
        return

    corner = (0, sys.float_info.min)
    shade = Rectangle(corner, 1, reach, transform=axes.get_yaxis_transform(), color=SHADE, zorder=0)
    axes.add_artist(shade).set_in_layout(False)
    axes.plot([], [], color=SHADE, linewidth=points(12), label=LABEL, gid=GUIDE)
