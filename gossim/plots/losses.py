"""Plot the loss against simulated time, gradient steps, cost and energy."""

from __future__ import annotations

from functools import partial

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ..analysis.measures.scored_model import scored_model
from ..problems.scoring.metrics import SUBOPTIMALITY
from ..scenario.scenario import Scenario
from ..tables.run_data import RunData
from .drawing.arm_panels import curve_panels, draw_curves, finish_curves, has_arm_panels
from .drawing.axes import is_positive, log_scale
from .drawing.layout import entries_of, finish_figure
from .drawing.lines import band_note, by_steps, by_time, draw_lines
from .drawing.panels import panel_row, single_panel
from .drawing.rounding import shade_rounding
from .names import as_text
from .style import current_look, points, title

PER_WORKER = "mean gradient steps per worker"
ALL_WORKERS = "gradient steps of all workers together"


def loss(results: RunData) -> Figure | None:
    """Plot the loss of the mean model against simulated time, as a mean over seeds with an error band."""
    measure = shown_loss(results)
    if measure is None:
        return None
    curves = by_time(results, results.probes, measure)
    if curves.empty:
        return None

    has_room = "validation_loss" in results.probes and not (current_look().captioned or has_arm_panels(results))
    if has_room:
        validation = by_time(results, results.probes, "validation_loss")
        if not validation.empty:
            return _beside_validation(results, {"validation_loss": validation, measure: curves})
    return _plot_loss(results, curves, "time_s", measure, "Loss against time", results.time_label)


def _plot_loss(results: RunData, curves: pd.DataFrame, x: str, measure: str, subject: str, label: str) -> Figure:
    figure, grid = curve_panels(results, curves)
    draw_curves(results, curves, grid, x, measure)
    for axes in grid:
        _format_loss_axis(results, axes, measure)
    return finish_curves(results, figure, grid, subject, "; ".join(filter(None, [label, band_note(curves)])))


def _beside_validation(results: RunData, curves: dict[str, pd.DataFrame]) -> Figure:
    figure, panels = panel_row(2)
    for axes, (measure, aligned) in zip(panels, curves.items(), strict=True):
        draw_lines(results, aligned, axes, "time_s", measure)
    for axes, measure in zip(panels, curves, strict=True):
        _format_loss_axis(results, axes, measure)
    figure.suptitle(title(results, "Loss against time"))
    figure.supxlabel("; ".join(filter(None, [results.time_label, band_note(aligned)])), fontsize="medium")
    return finish_figure(figure, entries_of(panels))


def loss_by_steps(results: RunData) -> Figure | None:
    """Plot the loss against the steps per worker, and against the total number of steps.

    The total over all M workers measures the work done. Steps per worker correspond to the rounds of a synchronous
    algorithm, the "iterations" by which methods are often compared. If all arms have the same number of workers, the
    figure has one panel with two x-axes; otherwise it has two panels. Many variants get one panel per arm, with the
    total alone.
    """
    measure = shown_loss(results)
    if measure is None:
        return None
    curves = by_steps(results, results.probes, measure)
    if curves.empty:
        return None
    if has_arm_panels(results):
        return _plot_loss(results, curves, "gradient_steps", measure, "Loss against gradient steps", ALL_WORKERS)

    workers = curves["arm"].map({arm: settings.workers for arm, settings in results.scenario.arms.items()})
    curves["steps_per_worker"] = curves["gradient_steps"] / workers
    counts = sorted(set(workers))
    if len(counts) > 1:
        return _two_panels(results, curves, measure)

    M = counts[0]
    figure, axes = single_panel()
    draw_lines(results, curves, axes, "steps_per_worker", measure)
    _format_loss_axis(results, axes, measure)
    label = PER_WORKER if M > 1 else "gradient steps"
    x_label = "\n".join(filter(None, [label, band_note(curves)]))
    axes.set(xlabel=x_label, title=title(results, "Loss against gradient steps"))
    if M > 1:
        above = axes.secondary_xaxis("top", functions=(partial(np.multiply, M), lambda steps: np.divide(steps, M)))
        above.set_xlabel(ALL_WORKERS.replace("all", f"all {M}"))
    return finish_figure(figure, entries_of([axes]))


def loss_by_cost(results: RunData) -> Figure | None:
    """Plot the loss against cost if the scenario has `prices`, and against energy if the scenario has `watts`."""
    measure = shown_loss(results)
    if measure is None:
        return None

    probes = results.probes
    currency = as_text(results.scenario.currency)
    labels = {"cost": f"cost [{currency}]" if currency else "cost", "energy_kwh": "energy [kWh]"}
    curves = {name: by_steps(results, probes.dropna(subset=name), measure, name) for name in labels if name in probes}
    if all(aligned.empty for aligned in curves.values()):
        return None

    figure, _ = panel_row(2) if len(curves) == 2 else single_panel()
    for axes, (name, aligned) in zip(figure.axes, curves.items(), strict=True):
        draw_lines(results, aligned, axes, name, measure)
        _format_loss_axis(results, axes, measure)
        axes.set_xlabel("\n".join(filter(None, [labels[name], band_note(aligned)])))

    spent = " and ".join(name.removesuffix("_kwh") for name in curves)
    figure.suptitle(title(results, f"Loss against {spent}"))
    return finish_figure(figure, entries_of(figure.axes))


def shown_loss(results: RunData) -> str | None:
    """Return the first of `suboptimality`, `test_loss` and `train_loss` that every run has recorded, or None."""
    if all(run.scenario.has_suboptimality and run.probes[SUBOPTIMALITY].notna().any() for run in results.runs):
        return SUBOPTIMALITY
    for measure in ("test_loss", "train_loss"):
        if all(run.probes[measure].notna().any() for run in results.runs):
            return measure
    return None


def _two_panels(results: RunData, curves: pd.DataFrame, measure: str) -> Figure:
    figure, panels = panel_row(2)
    labels = {"steps_per_worker": PER_WORKER, "gradient_steps": ALL_WORKERS}
    for axes, steps in zip(panels, labels, strict=True):
        draw_lines(results, curves, axes, steps, measure)

    for axes, label in zip(panels, labels.values(), strict=True):
        _format_loss_axis(results, axes, measure)
        axes.set_xlabel(label)
    are_side_by_side = panels[1].get_subplotspec().colspan.start > 0  # type: ignore[union-attr]
    if are_side_by_side:
        panels[1].set_ylabel("")

    figure.suptitle(title(results, "Loss against gradient steps"))
    figure.supxlabel(band_note(curves), fontsize="small")
    return finish_figure(figure, entries_of(panels))


def _format_loss_axis(results: RunData, axes: Axes, measure: str) -> None:
    """Label the loss axis, make it logarithmic if all values are positive, and draw the target."""
    unit = as_text(unit_of(results.scenario, measure))
    axes.set(ylabel=f"{measure.replace('_', ' ')} of the {scored_model(results)}{unit}")
    if measure == SUBOPTIMALITY or is_positive(axes):
        log_scale(axes)
        shade_rounding(results, axes, measure)

    target = results.scenario.target
    goal = target.goal if target and target.measure == measure else None
    if goal:
        axes.axhline(goal, color="0.35", linestyle=":", linewidth=points(2.5), label=f"target {goal:g}")


def unit_of(scenario: Scenario, measure: str) -> str:
    """Return the unit of a measure in brackets if all arms agree on it, and an empty string otherwise."""
    measures_by_arm = [arm.probed_measures for arm in scenario.arms.values()]
    units = {measures[measure].unit for measures in measures_by_arm if measure in measures}
    return f" [{units.pop()}]" if len(units) == 1 and units != {""} else ""
