"""What the page shows for one position of the sliders."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from concurrent.futures import CancelledError
from typing import NamedTuple

import plotly.graph_objects as go

from ..errors import InputError, RunError
from ..report.curves import Chart, over_time
from ..report.page import animation_page
from ..results import Results
from ..runner.progress import NoProgress
from ..runner.run import run
from ..scenario.scenario import Scenario
from .sliders import MOST_WORKERS, apply_sliders
from .smaller import BUDGET_S, shorten_scenario
from .timeline import timeline_chart

PIXELS = 300
"""The height of a chart of curves."""

FONT = {"size": 15}

FIRST_ARMS = 4
"""The number of arms that are shown at first, because each takes time."""

AIM_S = 0.7
"""Seconds from a move to the new figures, without the browser's part."""

CALIBRATIONS = 3

LONGER_S = 8.0
"""Estimated seconds of the run that follows the quick one, to reach the target."""


class Redrawn(NamedTuple):
    """The charts for one position of the sliders. If nothing could run, they are empty, and `error` says why."""

    charts: list[Chart]
    note: str = ""
    error: str = ""
    animation: str = ""
    is_whole: bool = True


class Cancellable(NoProgress):
    """Ends a run, by CancelledError, once `cancelled` is set."""

    cancelled = False

    def advance(self, time_s: float, gradient_steps: int) -> None:
        if self.cancelled:
            raise CancelledError


def first_arms(scenario: Scenario) -> list[str]:
    """Return the arms that are shown first."""
    return list(scenario.arms)[:FIRST_ARMS]


def measured_budget_s(scenario: Scenario) -> float:
    """Return the estimated seconds of a run that really takes AIM_S on this machine, found by running."""
    budget_s = BUDGET_S / 10
    outcome(scenario, {}, first_arms(scenario), budget_s)  # includes the imports, which only the first run needs
    budget_s = BUDGET_S
    for _ in range(CALIBRATIONS):
        begun_s = time.perf_counter()
        outcome(scenario, {}, first_arms(scenario), budget_s)
        took_s = time.perf_counter() - begun_s
        if took_s <= AIM_S:
            break
        budget_s = max(0.8 * budget_s * AIM_S / took_s, BUDGET_S / 4)
    return budget_s


def outcome(
    scenario: Scenario,
    values: Mapping[str, float],
    arms: Sequence[str],
    budget_s: float = BUDGET_S,
    progress: Cancellable | None = None,
) -> Redrawn:
    """Run a smaller version of the scenario with the sliders at `values`, and draw it."""
    try:
        small, note = shorten_scenario(apply_sliders(scenario, values, arms), budget_s)
        results, failed = run(small, progress=progress, quiet=True), ""
    except RunError as error:
        results, failed = error.results, str(error)
    except InputError as error:
        return Redrawn([], error=str(error))
    if "workers" in values and values["workers"] < scenario.workers > MOST_WORKERS:
        note = f"{values['workers']:g} workers, and the scenario has {scenario.workers}. {note}"
    if results is None or results.is_empty:
        return Redrawn([], note, failed)
    return Redrawn(pictures(results), note, failed, animation_page(results), small.until == scenario.until)


def pictures(results: Results) -> list[Chart]:
    """Return the charts that this run has: loss, consensus distance, Σα and timeline."""
    found, end_s = over_time(results), float(results.probes["time_s"].max())
    for place, chart in enumerate(found):
        _dress(chart.figure, end_s, legend=place == 0)
    drawn = timeline_chart(results)
    if drawn is not None:
        legend = {"orientation": "h", "yref": "container", "y": 0.0, "yanchor": "bottom"}
        drawn.update_layout(margin={"l": 50, "r": 10, "t": 30, "b": 120}, legend=legend, font=FONT)
        found.append(Chart("timeline", "What each worker does", drawn))
    return found


def _dress(figure: go.Figure, end_s: float, legend: bool) -> None:
    """Give a chart the size and the margins of the page, and the time axis of all charts."""
    where = {"orientation": "h", "y": 1.02, "yanchor": "bottom", "x": 0}
    margin = {"l": 70, "r": 10, "t": 50 if legend else 15, "b": 55}
    time = {"range": [0, end_s]}
    figure.update_layout(height=PIXELS, margin=margin, showlegend=legend, legend=where, font=FONT, xaxis=time)
