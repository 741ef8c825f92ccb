"""The sections of a figure that show the progress of the arms, and their consensus distance."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

import matplotlib as mpl
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.ticker import EngFormatter

from ..analysis.answer import compare_results, work_at_probes
from ..analysis.comparisons.distances import far_rows
from ..analysis.measures.final_measures import RATES, final_measures
from ..analysis.measures.optional_measures import ALPHA_SUM
from ..analysis.measures.sampled_distance import with_sampled_distances
from ..analysis.measures.scored_model import scored_model
from ..analysis.measures.settling import errors_end_s
from ..analysis.measures.summary import SPENT
from ..base.formatting import column_words
from ..tables.run_data import RunData
from ..timing.settings.measure_names import MEAN_DISTANCE
from .consensus import Disagreement, disagreement_of, draw_disagreement, hidden_sawteeth, join_arm_names
from .drawing.arm_panels import arms_by_panel, draw_curves, has_arm_panels
from .drawing.arm_styles import arm_style
from .drawing.axes import GUIDE
from .drawing.bands import center
from .drawing.layout import entries_of
from .drawing.lines import arm_remarks, band_note, by_steps, by_time, continuation_note, until
from .drawing.sections import Section, section_heading, subset_note
from .metrics import is_of_scored_model, label_measure
from .names import as_label, as_text
from .style import points

MAX_CURVES = 16
"""The maximum number of arms whose curves are shown."""

MAX_CURVE_PANELS = 4
"""The maximum number of arms that are shown if each has a panel for its variants."""

STEP_COUNTS = ("gradient_steps", "useful_steps", "samples", "minibatches")
"""The measures of progress in a run without a loss."""

MAX_LINEAR_RANGE = 100
"""Consensus distances that differ by more than this factor get a logarithmic axis."""


class Plot(NamedTuple):
    """The curves of one measure, with the function that draws them."""

    subject: str
    curves: pd.DataFrame
    draw: Callable[[list[Axes]], None]
    note: str = ""


def curve_sections(results: RunData, arms: list[str]) -> list[Section]:
    """Return the sections with the progress of the arms, and with their consensus distance if their workers differ."""
    shown = arms_with_curves(results, arms)
    end_s = errors_end_s(results)
    probes = until(results.probes[results.probes["arm"].isin(shown)], end_s)
    measure = _progress_measure(results)
    if measure == "gradient_steps":
        measure, counts = work_at_probes(results, probes)
        probes = probes.assign(**{measure: counts})
    curves = by_time(results, probes, measure)
    if curves.empty:
        return []

    distance = distance_plot(results, probes)
    plots = [distance] if distance else []
    if measure not in STEP_COUNTS or not distance:
        plots.insert(0, progress_plot(results, curves, measure))
    notes = [band_note(curves), subset_note(shown, arms), continuation_note(results, end_s)]
    return sections_of(results, plots, shown, notes)


def sections_of(results: RunData, plots: list[Plot], shown: list[str], notes: list[str]) -> list[Section]:
    """Return one section for all plots or, if each arm has a panel for its variants, one for each plot."""
    if has_arm_panels(results):
        return [
            Section(
                heading=section_heading(plot.subject, *notes),
                height=3.4,
                plots=[plot.draw],
                entries=entries_of,
                note=plot.note,
                panels_per_plot=len(arms_by_panel(results, plot.curves)),
            )
            for plot in plots
        ]

    drawn = {arm for plot in plots for arm in plot.curves["arm"].unique()}
    section = Section(
        heading=section_heading(" and ".join(dict.fromkeys(plot.subject for plot in plots)), *notes),
        height=3.9,
        plots=[plot.draw for plot in plots],
        entries=partial(_arm_entries, results, shown, drawn),
        note=plots[-1].note,
    )
    return [section]


def arms_with_curves(results: RunData, arms: list[str]) -> list[str]:
    """Return the first of `arms` for which there is room, in the order of the scenario."""
    if not has_arm_panels(results):
        return [arm for arm in results.scenario.arms if arm in arms[:MAX_CURVES]]
    variants = results.scenario.variants
    originals = list(dict.fromkeys(variants[arm].arm for arm in arms))[:MAX_CURVE_PANELS]
    return [arm for arm, variant in variants.items() if variant.arm in originals]


def distance_plot(results: RunData, probes: pd.DataFrame) -> Plot | None:
    probes, sampled = with_sampled_distances(results, probes)
    disagreement = disagreement_of(results, probes, "consensus_distance")
    if disagreement is None:
        return None

    if not _spans_magnitudes(disagreement):
        disagreement = disagreement._replace(logarithmic=None, agreed_s={})
        if not has_arm_panels(results):  # a linear axis can show 0, but that is not worth a panel
            disagreement = disagreement._replace(curves=by_time(results, probes, disagreement.measure), agreeing=[])

    far = _far_worker(results, set(probes["arm"]))
    note = _distance_note(results, disagreement, sampled)
    if far:
        note = f"Thin line: worker {far[1]} in {as_text(far[0])}. {note}".strip()

    def draw(grid: list[Axes]) -> None:
        _draw_disagreement(results, disagreement, r"distance, mean of $\|x_m - \bar{x}\|$", grid)
        if far:
            _draw_own_distance(results, *far, grid[0])

    return Plot("consensus distance", disagreement.curves, draw, note)


def _far_worker(results: RunData, arms: set[str]) -> tuple[str, int] | None:
    """Return the arm and the worker that the screen of a plain run names first as far out."""
    comparison = compare_results(results)
    for row in [] if comparison.grid else far_rows(comparison):
        if row.name in arms and row.diagnostics.far_worker:
            return row.name, row.diagnostics.far_worker.worker
    return None


def _draw_own_distance(results: RunData, arm: str, worker: int, axes: Axes) -> None:
    chunks = results.pieces("workers", ["arm", "seed", "time_s", "worker", "distance"])
    rows = pd.concat(chunk[(chunk["arm"] == arm) & (chunk["worker"] == worker)] for chunk in chunks)
    means = by_time(results, rows, "distance").groupby("time_s")["distance"].agg(center())
    axes.plot(means.index, means, color=arm_style(results, arm)["color"], linewidth=points(1))


def _spans_magnitudes(disagreement: Disagreement) -> bool:
    means = disagreement.curves.groupby(["arm", "time_s"])[disagreement.measure].mean()
    return bool(means.max() > MAX_LINEAR_RANGE * means[means > 0].min())


def _name_of(measure: str) -> str:
    return "total mixing weight Σα" if measure == ALPHA_SUM else as_text(column_words(measure))


def _progress_measure(results: RunData) -> str:
    """Return the measure of the target, or else the loss, the error of plain averaging, or the gradient steps."""
    measures = final_measures(results.scenario, results.probes)
    if results.metric and results.metric in results.scenario.measured:
        measures.insert(0, results.metric)
    if results.metric in SPENT["bytes_sent"] and results.scenario.target:
        return results.scenario.target.measure

    for measure in measures:
        if measure not in ("consensus_distance", MEAN_DISTANCE, *RATES):
            return measure
    return "gradient_steps"


def progress_plot(results: RunData, curves: pd.DataFrame, measure: str) -> Plot:
    """Return the plot of one measure of the arms, with the target. An error of averaging is drawn like a distance."""
    words = _name_of(measure)
    target = results.scenario.target
    if results.metric in SPENT["bytes_sent"] and target and target.measure == measure:
        probes = results.probes[results.probes["arm"].isin(set(curves["arm"]))]
        probes = until(probes, errors_end_s(results))
        by_bytes = by_steps(results, probes, measure, "bytes_sent")
        return Plot(words, by_bytes, partial(draw_progress, results, by_bytes, measure, x="bytes_sent"))
    if measure in ("mean_error", "consensus_variance"):
        errors = disagreement_of(results, curves, measure)
        if errors is not None:
            return Plot(words, errors.curves, partial(_draw_disagreement, results, errors, words))
    return Plot(words, curves, partial(draw_progress, results, curves, measure))


def draw_progress(results: RunData, curves: pd.DataFrame, measure: str, grid: list[Axes], x: str = "time_s") -> None:
    words = f"{_name_of(measure)} of all workers" if measure in STEP_COUNTS else _name_of(measure)
    if is_of_scored_model(results, measure):
        words += f", {scored_model(results)}"
    draw_curves(results, curves, grid, x, measure)
    for axes in grid:
        if x == "bytes_sent":
            axes.set_xlabel("sent by all workers")
            axes.xaxis.set_major_formatter(EngFormatter("B"))
            axes.locator_params(axis="x", nbins=5)
        label_measure(results, axes, measure, words)


def _draw_disagreement(results: RunData, disagreement: Disagreement, label: str, grid: list[Axes]) -> None:
    draw_disagreement(results, disagreement, grid)
    grid[0].set_ylabel(label)


def _distance_note(results: RunData, disagreement: Disagreement, sampled: list[str]) -> str:
    """Name the arms whose curves show samples, and those whose distance is 0 at times that their curves do not show."""
    seed = " a seed of" if results.scenario.repeats > 1 else ""
    probed = disagreement.curves[~disagreement.curves["arm"].isin(sampled)]
    cases = {
        "is the mean between probes in": sampled,
        "is 0 at every probe in": disagreement.agreeing,
        f"reaches 0 in{seed}": list(disagreement.agreed_s),
        "is 0 after each average, which the curve misses, in": hidden_sawteeth(results, probed),
    }

    clauses = [f"{words} {as_text(join_arm_names(results, arms))}" for words, arms in cases.items() if arms]
    if disagreement.logarithmic is not None and disagreement.logarithmic["time_s"].min() > 0:
        clauses.insert(0, "starts at 0, which the logarithmic axis cannot show")
    return f"The consensus distance {'; it '.join(clauses)}." if clauses else ""


def _arm_entries(results: RunData, shown: list[str], drawn: set[str], panels: list[Axes]) -> dict[str, Any]:
    """Return the legend: the arms, and guides such as the target. A single worker among clusters is marked."""
    arms = results.scenario.arms
    variants = results.scenario.variants
    has_clusters = any(arm.workers > 1 for arm in arms.values())
    remarks = arm_remarks(results)

    entries: dict[str, Any] = {}
    for arm in shown:
        name_has_workers = arm in variants and "workers" in variants[arm].indices
        label = arm
        if has_clusters and arms[arm].workers == 1 and not name_has_workers:
            label += " (1 worker)"
        if arm in drawn or remarks[arm]:
            line = mpl.lines.Line2D([], [], **arm_style(results, arm), linewidth=points(2.5))
            entries[as_label(label + remarks[arm])] = line

    return entries | {text: line for text, line in entries_of(panels).items() if line.get_gid() == GUIDE}
