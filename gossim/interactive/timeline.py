"""The first steps of every worker as a Plotly figure, with one panel per arm."""

from __future__ import annotations

import html
from collections.abc import Iterator
from typing import Any

import pandas as pd
import plotly.graph_objects as go
from plotly.subplots import make_subplots

from ..plots.style import SHOWN_WORKERS, of_first_seed
from ..plots.timeline import ACTIVITIES, MESSAGE, shown_end_s, shown_workers
from ..tables.run_data import RunData

LANES = {**{name: (colour, 0.62, -0.4) for name, colour in ACTIVITIES.items()}, "message": (MESSAGE, 0.2, 0.25)}
"""For each activity: the colour, the bar height, and the bar's offset from the centre of the worker's row."""

ROW_PIXELS = 18
HEAD_PIXELS = 80


def timeline_chart(results: RunData) -> go.Figure | None:
    """Draw the activity of up to 16 workers per arm during the first few steps of the slowest worker."""
    arms = [arm for arm in results.scenario.arms if (results.timeline["arm"] == arm).any()]
    if not arms:
        return None
    rows = [min(results.scenario.arms[arm].workers, SHOWN_WORKERS) + 1 for arm in arms]
    figure = make_subplots(
        rows=len(arms),
        cols=1,
        shared_xaxes=True,
        row_heights=rows,
        vertical_spacing=min(0.08, 0.5 / len(arms)),
        subplot_titles=[html.escape(arm, quote=False) for arm in arms],
    )
    end_s = shown_end_s(results)
    bars: list[dict[str, Any]] = []
    axes: dict[str, Any] = {}
    for panel, arm in enumerate(arms, 1):
        intervals, workers = _displayed_intervals(results, arm, end_s)
        bars += _activity_bars(intervals, workers, panel)
        names = [str(worker) for worker in workers]
        ticks = {"tickmode": "array", "tickvals": list(range(len(workers))), "ticktext": names}
        axes[f"yaxis{panel}"] = {"title": "worker", "range": [len(workers) - 0.4, -0.6], **ticks}
        axes[f"xaxis{panel}"] = {"range": [0, end_s]}
    axes[f"xaxis{len(arms)}"]["title"] = "simulated time [s]"
    for bar in {bar["name"]: bar for bar in reversed(bars)}.values():
        bar["showlegend"] = True
    figure.add_traces(bars)
    height = ROW_PIXELS * sum(rows) + HEAD_PIXELS + 45 * len(arms)
    figure.update_layout(template="none", barmode="overlay", height=height, **axes)
    return figure


def _displayed_intervals(results: RunData, arm: str, end_s: float) -> tuple[pd.DataFrame, list[int]]:
    """Return the intervals of an arm's displayed workers up to `end_s`, and the indices of those workers."""
    intervals = of_first_seed(results, "timeline", arm)
    workers = shown_workers(intervals, results.scenario.arms[arm].workers)
    return intervals[intervals["worker"].isin(workers) & (intervals["start_s"] < end_s)], list(workers)


def _activity_bars(intervals: pd.DataFrame, workers: list[int], panel: int) -> Iterator[dict[str, Any]]:
    """Yield the bars of each activity in one panel."""
    rows = {worker: row for row, worker in enumerate(workers)}
    for activity, (colour, height, offset) in LANES.items():
        bars = intervals[intervals["activity"] == activity]
        if not bars.empty:
            yield {
                "type": "bar",
                "orientation": "h",
                "base": bars["start_s"].to_numpy(),
                "x": (bars["end_s"] - bars["start_s"]).to_numpy(),
                "y": bars["worker"].map(rows).to_numpy() + offset,
                "width": height,
                "offset": 0,
                "marker": {"color": colour, "line": {"width": 0.5, "color": "white"}},
                "name": "message under way" if activity == "message" else activity,
                "legendgroup": activity,
                "showlegend": False,
                "hovertemplate": "%{base:.4g} s + %{x:.4g} s",
                "xaxis": f"x{panel}",
                "yaxis": f"y{panel}",
            }
