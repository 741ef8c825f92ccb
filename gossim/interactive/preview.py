"""Compute the preview for one setting of the sliders: shorten the scenario to fit a time budget, run it, and draw it."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import CancelledError
from typing import Any, NamedTuple

import plotly.graph_objects as go

from ..errors import InputError, RunError
from ..estimates.cost import cost
from ..estimates.limits import work_s
from ..files.trust import trusting
from ..report.curves import Chart, over_time
from ..report.page import animation_page
from ..results import Results
from ..runner.progress import NoProgress
from ..runner.run import run
from ..scenario.scenario import Scenario
from .sliders import MOST_WORKERS, apply_sliders
from .timeline import timeline_chart

PIXELS = 300
"""The height of a line chart, in pixels."""

FONT = {"size": 15}

FIRST_ARMS = 4
"""The number of arms selected initially. Each additional arm slows down the preview."""

AIM_S = 0.7
"""The target latency from a slider change to new figures, in seconds, excluding rendering in the browser."""

CALIBRATIONS = 3

LONGER_S = 8.0
"""The time budget, in estimated seconds, of the longer run that follows the quick one in order to reach the target."""


BUDGET_S = 0.35
"""The default time budget, in estimated seconds on one core.

The estimate can be off by a factor of two or three, so `measured_budget_s` calibrates the budget.
"""

REFUSED = 4
"""A run is rejected if even its shortest version exceeds both the given budget and this multiple of BUDGET_S."""

FEWEST_PROBES, MOST_PROBES = 20, 60

FEWEST_STEPS = 5.0
"""The minimum mean number of steps per worker."""

SAMPLES = 256
"""The number of samples on which losses are evaluated if the full dataset takes too long."""

SHORTEST = 0.1
"""Losses are evaluated on SAMPLES samples if less than this fraction of the run would otherwise fit in the budget."""

TRIES = 6


class Redrawn(NamedTuple):
    """The content to display for one setting of the sliders.

    Attributes:
        charts: The charts. Empty if nothing could be run.
        note: How the run differs from the full scenario.
        error: The error message, if the run was rejected or failed.
        animation: The HTML page of the animation.
        is_whole: False if the run stopped earlier than the scenario specifies.
    """

    charts: list[Chart]
    note: str = ""
    error: str = ""
    animation: str = ""
    is_whole: bool = True


class Cancellable(NoProgress):
    """A progress callback that aborts the run with CancelledError once `cancelled` is set."""

    cancelled = False

    def advance(self, time_s: float, gradient_steps: int) -> None:
        if self.cancelled:
            raise CancelledError


def first_arms(scenario: Scenario) -> list[str]:
    """Return the arms that are selected initially."""
    return list(scenario.arms)[:FIRST_ARMS]


def measured_budget_s(scenario: Scenario) -> float:
    """Calibrate the time budget with trial runs, so that a preview takes about AIM_S or less on this machine."""
    budget_s = BUDGET_S / 10
    outcome(scenario, {}, first_arms(scenario), budget_s)  # warm-up: the first run includes the imports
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
    """Run a shortened version of the scenario with the sliders set to `values`, and draw the results."""
    try:
        small, note = shorten_scenario(apply_sliders(scenario, values, arms), budget_s)
        results, failed = run(small, progress=progress, quiet=True), ""
    except RunError as error:
        results, failed = error.results, str(error)
    except InputError as error:
        return Redrawn([], error=str(error))
    if "workers" in values and values["workers"] < scenario.workers > MOST_WORKERS:
        note = f"Showing {values['workers']:g} workers; the scenario has {scenario.workers}. {note}"
    if results is None or results.is_empty:
        return Redrawn([], note, failed)
    return Redrawn(pictures(results), note, failed, animation_page(results), small.until == scenario.until)


def pictures(results: Results) -> list[Chart]:
    """Return the charts of loss, consensus distance, Σα and the timeline, omitting those without data."""
    found, end_s = over_time(results), float(results.probes["time_s"].max())
    for place, chart in enumerate(found):
        _dress(chart.figure, end_s, legend=place == 0)
    drawn = timeline_chart(results)
    if drawn is not None:
        legend = {"orientation": "h", "yref": "container", "y": 0.0, "yanchor": "bottom"}
        drawn.update_layout(margin={"l": 50, "r": 10, "t": 30, "b": 120}, legend=legend, font=FONT)
        found.append(Chart("timeline", "Worker timeline", drawn))
    return found


def _dress(figure: go.Figure, end_s: float, legend: bool) -> None:
    """Apply the lab's chart size and margins, and the time range shared by all charts."""
    where = {"orientation": "h", "y": 1.02, "yanchor": "bottom", "x": 0}
    margin = {"l": 70, "r": 10, "t": 50 if legend else 15, "b": 55}
    time = {"range": [0, end_s]}
    figure.update_layout(height=PIXELS, margin=margin, showlegend=legend, legend=where, font=FONT, xaxis=time)


class Smaller(NamedTuple):
    """A shortened scenario, and a note that describes what was reduced."""

    scenario: Scenario
    note: str


def shorten_scenario(scenario: Scenario, budget_s: float = BUDGET_S) -> Smaller:
    """Reduce the scenario to the initial part of its first seed that is estimated to run within `budget_s` seconds.

    Raises:
        InputError: If even the shortest run takes too long.
    """
    few, most_s = _fitted(scenario, budget_s, samples=None), max(budget_s, REFUSED * BUDGET_S)
    if (few.share < SHORTEST or work_s(few.scenario) > budget_s) and _has_samples(scenario):
        few = _fitted(scenario, budget_s, SAMPLES)
    if work_s(few.scenario) > most_s:
        raise InputError(
            f"even a short run takes about {work_s(few.scenario):.1f} s, too long for interactive use: choose fewer "
            "workers or arms"
        )
    return Smaller(few.scenario, " ".join(_describe(scenario, few)))


class _Fitted(NamedTuple):
    scenario: Scenario
    share: float
    samples: int | None


def _fitted(scenario: Scenario, budget_s: float, samples: int | None) -> _Fitted:
    share, least = 1.0, _least_share(scenario)
    for _ in range(TRIES):
        small = _shortened(scenario, share, samples)
        if (estimated_s := work_s(small)) <= budget_s or share == least:
            break
        share = max(share * min(0.9 * budget_s / estimated_s, 0.9), least)
    return _Fitted(small, share, samples)


def _least_share(scenario: Scenario) -> float:
    """Return the smallest fraction of the run in which workers average at least FEWEST_STEPS steps in every arm."""
    steps = [cost(arm).steps / arm.workers for arm in scenario.arms.values()]
    return min(1.0, FEWEST_STEPS / max(min(steps), 1))


def _shortened(scenario: Scenario, share: float, samples: int | None) -> Scenario:
    """Return the scenario with one seed, truncated to the fraction `share` of its length."""
    data = scenario.written() | {"repeats": 1}
    for own in _sections(data):
        if isinstance(own.get("until"), dict):
            own["until"] = {key: _part(key, value, share) for key, value in own["until"].items()}
        if samples is not None and isinstance(own.get("problem"), dict) and (own is data or "data" in own["problem"]):
            own["problem"]["evaluate"] = {"train_samples": samples, "test_samples": samples}
        end_s = (own.get("until") or data.get("until") or {}).get("time_s")
        if end_s and isinstance(own.get("probe"), dict) and isinstance(own["probe"].get("every_s"), int | float):
            every_s = min(max(own["probe"]["every_s"], end_s / MOST_PROBES), end_s / FEWEST_PROBES)
            own["probe"]["every_s"] = every_s
    with trusting(scenario.trust):
        return Scenario.parse(data, "these values")


def _sections(data: dict[str, Any]) -> Iterator[dict[str, Any]]:
    yield data
    yield from (own for own in data["arms"].values() if isinstance(own, dict))


def _part(key: str, value: Any, share: float) -> Any:
    if value is None or share == 1:
        return value
    return max(1, round(value * share)) if key == "gradient_steps" else float(f"{value * share:.2g}")


def _has_samples(scenario: Scenario) -> bool:
    return scenario.problem is not None and scenario.problem.data is not None


def _describe(scenario: Scenario, few: _Fitted) -> Iterator[str]:
    small = few.scenario
    units = {"time_s": "s of simulated time", "gradient_steps": "gradient steps", "epochs": "epochs"}
    if few.share < 1:
        ends, whole = small.until.model_dump(), scenario.until.model_dump()
        parts = [f"{ends[key]:g} of {whole[key]:g} {unit}" for key, unit in units.items() if whole.get(key)]
        yield f"This is a shortened run: {' or '.join(parts)}."
    if scenario.repeats > 1:
        yield f"Showing one of {scenario.repeats} seeds."
    if few.samples is not None:
        yield f"Losses are measured on {few.samples} samples."
    if small.probe.every_s != scenario.probe.every_s:
        yield f"There is a probe every {small.probe.every_s:.3g} s instead of every {scenario.probe.every_s:g} s."
