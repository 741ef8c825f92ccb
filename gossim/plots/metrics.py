"""Plot the metrics of the mean model against simulated time."""

from __future__ import annotations

from collections.abc import Sequence

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ..analysis.measures.sampled_distance import depends_on_phase
from ..analysis.measures.scored_model import scored_model
from ..base.formatting import column_words
from ..problems.scoring.metrics import SUBOPTIMALITY, of_mean_model, on_part, part_of
from ..tables.run_data import RunData
from .drawing.arm_panels import curve_panels, draw_curves, finish_curves, has_arm_panels
from .drawing.axes import draw_goal, is_positive, log_scale
from .drawing.layout import entries_of, finish_figure
from .drawing.lines import band_note, by_time, draw_lines, with_phase_remark
from .drawing.panels import panels
from .drawing.rounding import shade_rounding
from .losses import unit_of
from .names import as_text
from .style import title


def metrics(results: RunData, columns: Sequence[str] = ()) -> Figure | None:
    """Draw each metric over time, such as the accuracy, as a mean over seeds with an error band.

    Like losses, metrics for which lower is better use a logarithmic axis. `columns` selects other measures.
    """
    by_measure = {name: by_time(results, results.probes, name) for name in columns or requested_metrics(results)}
    by_measure = {name: curves for name, curves in by_measure.items() if not curves.empty}
    if not by_measure:
        return None

    bands = dict.fromkeys(filter(None, map(band_note, by_measure.values())))
    x_label = "; ".join([results.time_label, *bands])
    if any(depends_on_phase(results.scenario, measure) for measure in by_measure):
        x_label = with_phase_remark(results, x_label)
    subject = _measure_name(results, columns[-1]).capitalize() if columns else "Metrics against time"

    if len(by_measure) == 1 and has_arm_panels(results):
        ((measure, curves),) = by_measure.items()
        figure, grid = curve_panels(results, curves)
        draw_curves(results, curves, grid, "time_s", measure)
        for axes in grid:
            label_measure(results, axes, measure, _measure_name(results, measure))
        return finish_curves(results, figure, grid, subject, x_label)

    figure, grid = panels(len(by_measure), 12, 5.5)
    for axes, (measure, curves) in zip(grid, by_measure.items(), strict=True):
        draw_lines(results, curves, axes, "time_s", measure)
        label_measure(results, axes, measure, _measure_name(results, measure))
        axes.set_xlabel("")
    figure.suptitle(title(results, subject))
    figure.supxlabel(x_label, fontsize="medium")
    return finish_figure(figure, entries_of(grid))


def _measure_name(results: RunData, measure: str) -> str:
    words = as_text(column_words(measure))
    return f"{words} of the {scored_model(results)}" if is_of_scored_model(results, measure) else words


def requested_metrics(results: RunData) -> list[str]:
    """Return the columns of `probes` for the scenario's metrics. With two runs, return only those that both have."""
    requested = []
    for arm in results.scenario.arms.values():
        if arm.problem and arm.problem.metrics:
            requested += [metric.column for metric in arm.problem.metrics]
    target = results.scenario.target
    if target is not None and part_of(target.measure) and not target.measure.endswith("_loss"):
        requested.append(of_mean_model(target.measure))

    columns = dict.fromkeys(on_part(part, name) for name in requested for part in ("validation", "test"))
    return [
        name for name in columns if all(name in run.probes and run.probes[name].notna().any() for run in results.runs)
    ]


def is_of_scored_model(results: RunData, measure: str) -> bool:
    return measure in results.scenario.measured and bool(part_of(measure)) and of_mean_model(measure) == measure


def label_measure(results: RunData, axes: Axes, measure: str, label: str) -> None:
    """Set the label and scale of a measure's axis, and draw the target if it refers to this measure."""
    scenario = results.scenario
    better = scenario.measured[measure].better if measure in scenario.measured else None
    axes.set(ylabel=f"{label}{as_text(unit_of(scenario, measure))}")
    if better is not None:
        axes.set_ylabel(f"{axes.get_ylabel()}\n({better} is better)")
    if better == "lower" and (measure == SUBOPTIMALITY or is_positive(axes)):
        log_scale(axes)
        shade_rounding(results, axes, measure)

    if scenario.target is not None and scenario.target.measure == measure:
        goal = scenario.target.goal
        draw_goal(axes, goal, f"target {goal:g}")
