"""Draw the chart with which the page of a ranking opens."""

from __future__ import annotations

import math
import textwrap
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Patch

from ...algorithms import ALGORITHMS
from ...analysis.measures.censored import median
from ...base.formatting import format_3_digits
from ...plots.drawing.layout import finish_figure
from ...plots.names import as_text
from ...plots.style import inches, points, style
from ...scenario.controls.names import CONTROLS, NO_COMMUNICATION, SYNCHRONOUS
from ...scenario.overrides import get_path
from ..family_colours import GOSSIP_COLOUR, LOCAL_COLOUR, SYNCHRONOUS_COLOUR
from ..study.score import Score, Scores, order
from .leads import leads
from .rules import Rules

SYNCHRONOUS_CONTROL = "synchronous control"
ALONE = "no communication"
OTHER = "other"

COLOURS = {
    SYNCHRONOUS_CONTROL: SYNCHRONOUS_COLOUR,
    "synchronous": SYNCHRONOUS_COLOUR,
    "local steps": LOCAL_COLOUR,
    "groups": "#c5b0d5",
    "gossip": GOSSIP_COLOUR,
    "server": "#c49c94",
    OTHER: "#f7b6d2",
    ALONE: "#bbbbbb",
}

COLUMNS = 2
TITLE_CHARACTERS = 30

ROOM_FOR_LABELS = 1.5
"""The length of the time axis, relative to the longest bar."""


def group_of(name: str, score: Score) -> str:
    """Return the group of `COLOURS` to which an entrant belongs. A user's class may have a built-in name."""
    if name in SYNCHRONOUS:
        return SYNCHRONOUS_CONTROL
    if name == NO_COMMUNICATION:
        return ALONE

    arms = score.scenario.get("arms") or {}
    algorithm = next((get_path(arm, "algorithm.name") for arm in arms.values()), name)
    is_built_in = name in ALGORITHMS and algorithm == name
    if is_built_in and ALGORITHMS[name].family in COLOURS:
        return ALGORITHMS[name].family
    return OTHER


def best_of_groups(scores: Scores) -> dict[str, str]:
    """Return the fastest algorithm of each group, fastest first. One worker alone is only in the tables."""
    best: dict[str, str] = {}
    for standing in order(scores):
        group = group_of(standing.arm, scores[standing.arm])
        if standing.arm not in CONTROLS or group != OTHER:
            best.setdefault(group, standing.arm)
    return best


def draw_chart(rules: Rules, scores: Mapping[str, Scores]) -> Figure:
    """Draw a panel for each benchmark that has scores, with a bar for the fastest algorithm of each group."""
    panels = {benchmark: best_of_groups(by_entrant) for benchmark, by_entrant in scores.items() if by_entrant}
    columns = min(COLUMNS, len(panels))
    rows = math.ceil(len(panels) / columns)
    bars = max(map(len, panels.values()))
    end_s = _axis_end_s(scores, panels)

    with style():
        figure = Figure(figsize=inches(13, 1.6 + rows * (1.5 + 0.33 * bars)))
        for number, (benchmark, best) in enumerate(panels.items(), start=1):
            axes = figure.add_subplot(rows, columns, number)
            _draw_panel(axes, scores[benchmark], best, end_s)
            title = textwrap.fill(rules.benchmarks[benchmark]["title"], TITLE_CHARACTERS)
            axes.set_title(as_text(title), fontsize=points(14))
            axes.set(xlim=(0, end_s), ylim=(bars - 0.5, -0.5), xlabel="time to the target (s)")

        figure.suptitle("The fastest of each family: median and 95% confidence interval")
        groups = {group for best in panels.values() for group in best}
        return finish_figure(figure, {group: Patch(**_fill(group)) for group in COLOURS if group in groups})


def _axis_end_s(scores: Mapping[str, Scores], panels: Mapping[str, Mapping[str, str]]) -> float:
    """Return the end of the time axis, which all panels share."""
    medians_s = []
    for benchmark, best in panels.items():
        medians_s += [median(scores[benchmark][name].times_s) for name in best.values()]
    longest_s = max((time_s for time_s in medians_s if time_s < math.inf), default=0.0)
    return ROOM_FOR_LABELS * longest_s if longest_s else 1.0


def _fill(group: str) -> dict[str, Any]:
    """Return the style of a bar. The synchronous control has an outline, because it shares its family's colour."""
    return {"facecolor": COLOURS[group], "edgecolor": "0.2", "linewidth": 1.5 if group == SYNCHRONOUS_CONTROL else 0}


def _draw_panel(axes: Axes, scores: Scores, best: Mapping[str, str], end_s: float) -> None:
    """Draw the bars. An entrant that is shown to beat the synchronous control is labelled with its speedup."""
    comparison = leads(scores)
    size = points(13)
    for row, (group, name) in enumerate(best.items()):
        time_s = median(scores[name].times_s)
        if time_s == math.inf:
            axes.text(0, row, " target not reached", va="center", fontsize=size, color="0.35")
            continue

        axes.barh(row, time_s, height=0.72, **_fill(group))
        low_s, high_s = _interval(scores[name].times_s)
        axes.hlines(row, low_s, min(high_s, end_s), color="0.2", linewidth=1.2)

        label = f" {format_3_digits(time_s)} s"
        if comparison and name in comparison.winners:
            speedup = comparison.verdicts[name].estimate
            label += f", speedup {speedup:.1f}×" if speedup < math.inf else ", beats the control"
        if high_s * ROOM_FOR_LABELS <= end_s:
            axes.text(high_s, row, label, va="center", fontsize=size, clip_on=True)
        else:
            axes.text(time_s, row, label, va="bottom", fontsize=size, clip_on=True)

    axes.set_yticks(range(len(best)), [as_text(name) for name in best.values()])
    axes.grid(False)


def _interval(times_s: Sequence[float]) -> tuple[float, float]:
    """Return the distribution-free 95% interval of the median. With fewer than six seeds, it is unbounded."""
    from scipy.stats import quantile_test  # slow to import

    low_s, high_s = quantile_test(np.nan_to_num(times_s, nan=math.inf, posinf=math.inf)).confidence_interval()
    return (0.0, math.inf) if math.isnan(low_s) else (low_s, high_s)
