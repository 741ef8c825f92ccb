"""Draw the overview of a run: the timeline, the loss, the consensus distance and the weights α in one figure."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, NamedTuple

import matplotlib as mpl
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ..analysis.scored_model import scored_model
from ..analysis.varied import typical_arms
from ..analysis.verdicts.order import ArmOrder
from ..analysis.verdicts.paired import RunComparison
from ..formatting import column_words, listed
from ..tables.run_data import RunData
from .alpha import draw_weights_of_arm, weight_entries, weighted_arms
from .consensus import Disagreement, disagreement, draw_disagreement, hidden_sawteeth
from .drawing.arm_styles import arm_look
from .drawing.layout import entries_of, finish_sections
from .drawing.lines import arm_remarks, band, by_time, lines
from .losses import shown_loss
from .metrics import is_of_scored_model, label_measure
from .names import as_label, as_text
from .style import SHOWN_WORKERS, SIZES, SLIDE_INCHES, fixed_width, inches, of_first_seed, points, title
from .timeline import activity_entries, draw_timeline_of_arm, window_of
from .uniform import uniform_figures

MAX_ARM_PANELS = 2
"""The number of arms whose timelines, and whose weights, are shown."""

MAX_CURVES = 16
"""The maximum number of arms whose curves are shown."""

MAX_LINEAR_RANGE = 100
"""Consensus distances that differ by more than this factor get a logarithmic axis."""

MIN_TWO_COLUMNS_INCHES = 7.0
"""In a narrower figure, the panels of a section are stacked."""

FONT_SCALE = 0.85
"""The size of text relative to other figures. The smallest text is 13 pixels high if the figure is 800 pixels wide."""


class _Section(NamedTuple):
    """A row of panels below a heading.

    Attributes:
        heading: What the panels show.
        height: The height of a panel, in inches at slide size.
        panels: For each panel, the function that draws it.
        entries: Returns the legend, given the panels that were drawn.
        note: A remark above the legend.
    """

    heading: str
    height: float
    panels: Sequence[Callable[[Axes], None]]
    entries: Callable[[list[Axes]], dict[str, Any]]
    note: str = ""


def overview(results: RunData) -> Figure | None:
    """Draw the timeline, the loss, the consensus distance and the mixing weights in one figure.

    The first arm and its baseline take precedence if there is no room for all arms. Of varied values,
    one is chosen at which something happens.
    """
    first, *others = typical_arms(results)
    baseline = ArmOrder(RunComparison(results)).baselines.of(first)
    arms = list(dict.fromkeys([first, baseline or first, *others, *results.scenario.arms]))
    uniform = uniform_figures(results)
    candidates = [
        None if "timeline" in uniform else _timelines(results, arms),
        _curves(results, arms),
        None if "alpha" in uniform else _weights(results, arms),
    ]
    sections = [section for section in candidates if section]
    if not sections:
        return None
    fonts = {key: FONT_SCALE * points(size) for key, size in SIZES.items() if key.endswith(("labelsize", "fontsize"))}
    pads = {key: points(9 if key.startswith("x") else 5) for key in SIZES if key.endswith(".pad")}
    with mpl.rc_context({**fonts, **pads, "axes.titlesize": fonts["axes.labelsize"]}):
        return _draw_sections(results, sections)


def _draw_sections(results: RunData, sections: list[_Section]) -> Figure:
    is_narrow = (fixed_width() or SLIDE_INCHES) < MIN_TWO_COLUMNS_INCHES
    rows = [len(section.panels) if is_narrow else 1 for section in sections]
    heights = [count * section.height + 0.4 for count, section in zip(rows, sections, strict=True)]
    figure = Figure(figsize=inches(SLIDE_INCHES, sum(heights) + 0.5))
    figure.suptitle(title(results))
    grid = figure.add_gridspec(len(sections), 1, height_ratios=heights)
    legends = {}
    for index, (count, section) in enumerate(zip(rows, sections, strict=True)):
        part = figure.add_subfigure(grid[index])
        part.suptitle(section.heading, fontsize=points(16), fontweight="bold", fontfamily="sans-serif")
        panels = list(part.subplots(count, len(section.panels) // count, squeeze=False).flat)
        for draw, axes in zip(section.panels, panels, strict=True):
            axes.set_xlabel(results.time_label)
            draw(axes)
        legends[part] = (section.entries(panels), section.note)
    return finish_sections(figure, legends)


def _timelines(results: RunData, arms: list[str]) -> _Section | None:
    recorded = set(results.timeline["arm"].unique())
    available = [arm for arm in arms if arm in recorded]
    shown = available[:MAX_ARM_PANELS]
    if not shown:
        return None
    window = window_of(results, shown)

    def draw(arm: str, axes: Axes) -> None:
        draw_timeline_of_arm(results, arm, window, axes)
        workers = results.scenario.arms[arm].workers
        if workers > SHOWN_WORKERS and arm not in window.unrecorded:
            axes.set_ylabel(f"{SHOWN_WORKERS} of {workers:,} workers")

    most = min(max(results.scenario.arms[arm].workers for arm in shown), SHOWN_WORKERS)
    return _Section(
        _heading("Timeline", _first_seed(results), _some_of(shown, available)),
        1.3 + 0.25 * max(most, 3),
        [partial(draw, arm) for arm in shown],
        lambda _: activity_entries(results, shown, window),
    )


def _weights(results: RunData, arms: list[str]) -> _Section | None:
    weighted = [arm for arm in weighted_arms(results) if len(of_first_seed(results, "probes", arm)) > 1]
    shown = [arm for arm in arms if arm in weighted][:MAX_ARM_PANELS]
    if not shown:
        return None
    return _Section(
        _heading("Mixing weights α", _first_seed(results), _some_of(shown, weighted)),
        2.9,
        [partial(draw_weights_of_arm, results, arm) for arm in shown],
        lambda _: weight_entries(results, shown),
    )


def _curves(results: RunData, arms: list[str]) -> _Section | None:
    """Return the section with the progress of the arms, and with their consensus distance if their workers differ."""
    shown = [arm for arm in results.scenario.arms if arm in arms[:MAX_CURVES]]
    probes = results.probes[results.probes["arm"].isin(shown)]
    measure = _progress_measure(results)
    curves = by_time(results, probes, measure)
    if curves.empty:
        return None

    panels: list[Callable[[Axes], None]] = []
    subjects = []
    apart = disagreement(results, probes, "consensus_distance")
    if apart and not _spans_magnitudes(apart):
        apart = apart._replace(
            curves=by_time(results, probes, apart.measure), logarithmic=None, agreeing=[], agreed_s={}
        )

    if measure != "gradient_steps" or not apart:
        panels.append(partial(_draw_progress, results, curves, measure))
        subjects.append(_name_of(measure))

    drawn = set(curves["arm"])
    note = ""
    if apart:
        drawn |= set(apart.curves["arm"])
        note = _about_zeros(results, apart)
        panels.append(partial(_draw_distance, results, apart))
        subjects.append("consensus distance")

    subject = " and ".join(subjects)
    heading = _heading(subject[0].upper() + subject[1:], band(curves), _some_of(shown, arms))
    return _Section(heading, 3.9, panels, partial(_arm_entries, results, shown, drawn), note)


def _spans_magnitudes(apart: Disagreement) -> bool:
    means = apart.curves.groupby(["arm", "time_s"])[apart.measure].mean()
    return bool(means.max() > MAX_LINEAR_RANGE * means[means > 0].min())


def _name_of(measure: str) -> str:
    return as_text(column_words(measure))


def _progress_measure(results: RunData) -> str:
    """Return the measure of the target, or else the loss, the error of plain averaging, or the gradient steps."""
    target = results.scenario.target
    probes = results.probes
    candidates = [target.measure if target else None, shown_loss(results), "mean_error"]
    columns = (name for name in candidates if name and name != "consensus_distance" and name in probes)
    return next((name for name in columns if probes[name].notna().any()), "gradient_steps")


def _draw_progress(results: RunData, curves: pd.DataFrame, measure: str, axes: Axes) -> None:
    """Draw one measure of the arms, with the target. An error of averaging is drawn like a distance."""
    words = _name_of(measure)
    if measure in ("mean_error", "consensus_variance") and (errors := disagreement(results, curves, measure)):
        draw_disagreement(results, errors, axes)
        axes.set_ylabel(words)
        return
    if is_of_scored_model(results, measure):
        words += f", {scored_model(results)}"
    lines(results, curves, axes, "time_s", measure)
    label_measure(results, axes, measure, "gradient steps of all workers" if measure == "gradient_steps" else words)


def _draw_distance(results: RunData, apart: Disagreement, axes: Axes) -> None:
    draw_disagreement(results, apart, axes)
    axes.set_ylabel(r"distance, mean of $\|x_m - \bar{x}\|$")


def _about_zeros(results: RunData, apart: Disagreement) -> str:
    """Name the arms whose consensus distance is 0 at times that their curves do not show."""
    seed = " a seed of" if results.scenario.repeats > 1 else ""
    cases = {
        "is 0 throughout in": apart.agreeing,
        f"reaches 0 in{seed}": list(apart.agreed_s),
        "is 0 after each average, which the curve misses, in": hidden_sawteeth(results, apart.curves),
    }
    clauses = [f"{words} {as_text(listed(arms))}" for words, arms in cases.items() if arms]
    if apart.logarithmic is not None and apart.logarithmic["time_s"].min() > 0:
        clauses.insert(0, "starts at 0, which the logarithmic axis cannot show")
    return f"The consensus distance {'; it '.join(clauses)}." if clauses else ""


def _arm_entries(results: RunData, shown: list[str], drawn: set[str], panels: list[Axes]) -> dict[str, Any]:
    """Return the legend of the curves: the arms, and the target. A single worker among clusters is marked."""
    arms = results.scenario.arms
    has_clusters = any(arm.workers > 1 for arm in arms.values())
    remarks = arm_remarks(results)
    entries: dict[str, Any] = {}
    for arm in shown:
        label = f"{arm} (1 worker)" if has_clusters and arms[arm].workers == 1 else arm
        if arm in drawn or remarks[arm]:
            entries[as_label(label + remarks[arm])] = mpl.lines.Line2D(
                [], [], **arm_look(results, arm), linewidth=points(2.5)
            )
    if target := results.scenario.target:
        label = f"target {target.goal:g}"
        entries |= {text: line for text, line in entries_of(panels).items() if text == label}
    return entries


def _heading(subject: str, *notes: str) -> str:
    details = "; ".join(filter(None, notes))
    return f"{subject} ({details})" if details else subject


def _first_seed(results: RunData) -> str:
    return f"seed {results.scenario.seed}" if results.scenario.repeats > 1 else ""


def _some_of(shown: list[str], arms: list[str]) -> str:
    return f"{len(shown)} of {len(arms):,} arms" if len(shown) < len(arms) else ""
