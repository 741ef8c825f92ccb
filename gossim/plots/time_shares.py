"""Plot the fraction of each worker's time spent on each activity."""

from __future__ import annotations

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import PercentFormatter

from ..analysis.measures.summary import format_counts
from ..tables.run_data import RunData
from .drawing.layout import finish_figure
from .drawing.panels import bottom_panels, panels
from .names import as_text
from .style import SHOWN_WORKERS, points, title
from .timeline import ACTIVITIES, activity_patches, discard_note

ALIKE = 0.02
"""Workers share one bar if no activity's fraction of the time differs by more than this between any two of them."""


def time_shares(results: RunData) -> Figure | None:
    """Draw how much of its time each worker spent computing, waiting, sending and down.

    If an arm's workers are ALIKE, or more than SHOWN_WORKERS, only their total is drawn.
    """
    shares = {
        arm: _time_fractions(results.activities[results.activities["arm"] == arm]) for arm in results.scenario.arms
    }
    shares = {arm: fractions for arm, fractions in shares.items() if not fractions.empty}
    if not shares:
        return None

    figure, grid = panels(
        len(shares), width=12, height=None, ratios=[max(len(fractions), 2) + 1.5 for fractions in shares.values()]
    )
    for axes, (arm, fractions) in zip(grid, shares.items(), strict=True):
        _draw_stacked_bars(axes, fractions)
        notes = _goodput_note(results, arm) + discard_note(results, arm, results.scenario.seeds)
        axes.set(title=as_text(arm + notes), ylabel="worker", xlim=(0, 1))
        axes.set(yticks=range(len(fractions)), yticklabels=fractions.index)
        axes.set_ylim(len(fractions) - 0.4, -0.6)
        axes.grid(axis="y", visible=False)

    grid[-1].xaxis.set_major_formatter(PercentFormatter(1))
    counts = results.activities.groupby("arm")["seed"].nunique()
    seeds = f", all {format_counts(counts)} seeds together" if counts.max() > 1 else ""
    for axes in bottom_panels(grid):
        axes.set_xlabel(f"share of the {results.time_words}{seeds}; bold numbers: share spent computing")
    figure.suptitle(title(results, "How the workers spend their time"))

    seen = {kind for fractions in shares.values() for kind in fractions.columns[fractions.any()]}
    patches = activity_patches(seen)
    return finish_figure(figure, patches)


def _time_fractions(activities: pd.DataFrame) -> pd.DataFrame:
    """Return one arm's time fractions, with one row per worker and one column per activity.

    Workers without any recorded time are omitted.
    """
    spent = activities.groupby("worker")[[f"{kind}_s" for kind in ACTIVITIES]].sum()
    spent.columns = pd.Index(ACTIVITIES)
    fractions = _normalised(spent)
    are_alike = len(fractions) == len(spent) > 1 and (fractions.max() - fractions.min()).max() <= ALIKE
    if are_alike or len(spent) > SHOWN_WORKERS:
        return _normalised(spent.sum().to_frame(f"all {len(spent)}").T)
    return fractions


def _normalised(spent: pd.DataFrame) -> pd.DataFrame:
    totals = spent.sum(axis=1)
    return spent[totals > 0].div(totals[totals > 0], axis=0)


def _goodput_note(results: RunData, arm: str) -> str:
    """Return a note for the title of an arm that restarts: work that a restart discards still counts as computing."""
    probes = results.probes
    if results.scenario.arms[arm].restart is None or "goodput" not in probes:
        return ""
    goodput = probes[probes["arm"] == arm].groupby("seed")["goodput"].last().mean()
    return f": goodput {goodput:.1%}; computing includes discarded work"


def _draw_stacked_bars(axes: Axes, fractions: pd.DataFrame) -> None:
    """Draw one stacked bar per worker, annotated with the fraction of time spent computing."""
    left = fractions["computing"] * 0
    for kind, colour in ACTIVITIES.items():
        axes.barh(
            range(len(fractions)),
            fractions[kind],
            left=left,
            height=0.75,
            color=colour,
            edgecolor="white",
            linewidth=points(0.8),
        )
        left += fractions[kind]

    for row, share in enumerate(fractions["computing"]):
        axes.annotate(
            ">99%" if 0.995 <= share < 1 else f"{share:.0%}",
            (1.01, row),
            xycoords=("axes fraction", "data"),
            va="center",
            fontsize="small",
            fontweight="bold",
            fontfamily="sans-serif",
        )
