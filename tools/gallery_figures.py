"""The figures of the gallery: rows of panels that show the numbers which an entry's text quotes."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import LogLocator, NullFormatter, PercentFormatter, StrMethodFormatter

import gossim
from gossim.analysis import per_seed
from gossim.plots import arm_colours, style
from gossim.plots.drawing.marks import label_marks, mark_time_axis

WIDTH_INCHES = 9.0
"""On a page of 800 pixels, the text of a figure of this width is as large as the page's text."""

MEASURES = {
    "test_loss": ("test loss", "{:.2f}"),
    "train_loss": ("training loss", "{:.2f}"),
    "own_test_loss": ("test loss of the local models", "{:.2f}"),
    "test_accuracy": ("test accuracy", "{:.0%}"),
    "test_rmse": ("test error [miles per gallon]", "{:.1f}"),
    "consensus_distance": ("consensus distance", "{:.3g}"),
    "mean_error": ("squared error against the true mean", "{:,.0f}"),
    "gradient_gap": ("gradient gap", "{:.2f}"),
    "alpha_sum": ("sum of the weights α", "{:.2g}"),
    "megabytes_sent": ("megabytes sent", "{:.1f}"),
    "goodput": ("goodput", "{:.1%}"),
}
"""The label and the number format of each measure."""


def seconds(time_s: float) -> str:
    """Format a time with at least two digits."""
    return f"{time_s:.1f} s" if time_s < 9.95 else f"{time_s:.0f} s"


def curves(
    axes: Axes,
    results: gossim.Results,
    arms: Sequence[str],
    measure: str,
    is_log: bool = True,
    until_s: float | None = None,
) -> None:
    """Draw the median over the seeds of a measure against time, and the target if it refers to this measure."""
    rows = results.gaps if measure == "gradient_gap" else results.probes
    by_seed = rows.groupby(["arm", "time_s", "seed"])[measure].mean()
    medians = by_seed.groupby(level=["arm", "time_s"]).median()
    colours = arm_colours(results)
    for place, arm in enumerate(arms):
        zorder = 2 - 0.5 * place / len(arms)  # the first arm is on top
        curve = medians[arm].loc[:until_s]
        axes.plot(curve[curve > 0] if is_log else curve, color=colours[arm], linewidth=2, label=arm, zorder=zorder)
    axes.set(title=f"{MEASURES[measure][0]}, median".capitalize(), xlabel="simulated time [s]")
    axes.set_xlim(0, until_s or rows["time_s"].max())
    mark_time_axis(results, axes, arms)
    if is_log:
        _log_scale(axes)
    if measure == "test_accuracy":
        axes.yaxis.set_major_formatter(PercentFormatter(1))
    target = results.scenario.target
    if target and target.measure == measure:
        axes.axhline(target.goal, color="0.2", linestyle=":", linewidth=1.8)
        axes.set_title(f"{axes.get_title()}; dotted: target")


def _log_scale(axes: Axes) -> None:
    axes.set_yscale("log")
    low, high = axes.get_ylim()
    if high < 100 * low:
        axes.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
        axes.yaxis.set_major_formatter(StrMethodFormatter("{x:g}"))
    axes.yaxis.set_minor_formatter(NullFormatter())


def times(axes: Axes, results: gossim.Results, arms: Sequence[str]) -> None:
    """Draw each arm's median time to the model. If the median seed does not reach the target, the bar spans the run."""
    seeds = per_seed(results).set_index("arm")
    medians = results.standings()["median"][list(arms)]
    ends_s = seeds.groupby(level="arm")["time_s"].max()
    lengths_s = medians.where(np.isfinite(medians), ends_s)
    texts = [seconds(time_s) if math.isfinite(time_s) else "not reached" for time_s in medians]
    _bars(axes, results, lengths_s, seeds["time_to_model_s"], texts)
    for bar, time_s in zip(axes.patches, medians, strict=True):
        if not math.isfinite(time_s):
            bar.set(hatch="///", edgecolor=bar.get_facecolor(), facecolor="white", linewidth=1)
    axes.set(title="Time to the target, median", xlabel="simulated time [s]")


def final(axes: Axes, results: gossim.Results, arms: Sequence[str], measure: str, up_to: float | None = None) -> None:
    """Draw each arm's median final value of a measure, on an axis that ends at `up_to`."""
    seeds = per_seed(results).set_index("arm")
    seeds["megabytes_sent"] = seeds["bytes_sent"] / 1e6
    medians = seeds.groupby(level="arm")[measure].median()[list(arms)]
    label, form = MEASURES[measure]
    _bars(axes, results, medians, seeds[measure], [form.format(median) for median in medians])
    axes.set(title="At the end, median", xlabel=label, xlim=(0, up_to))
    if "%" in form:
        axes.xaxis.set_major_formatter(PercentFormatter(1))


def _bars(axes: Axes, results: gossim.Results, lengths: pd.Series, seeds: pd.Series, texts: Sequence[str]) -> None:
    """Draw a bar for each arm of `lengths`, with a dot for each seed that has a value, and a text at the right."""
    colours = arm_colours(results)
    axes.barh(range(len(lengths)), lengths, height=0.7, color=[colours[arm] for arm in lengths.index])
    axes.set_yticks(range(len(lengths)), lengths.index)
    for row, (arm, text) in enumerate(zip(lengths.index, texts, strict=True)):
        values = seeds[[arm]].to_numpy()
        rows = row + np.linspace(-0.2, 0.2, len(values))
        axes.scatter(values, rows, s=16, color="0.1", edgecolors="white", linewidths=0.5, zorder=3)
        axes.annotate(text, (1.02, row), xycoords=axes.get_yaxis_transform(), va="center")
    axes.set_ylim(len(lengths) - 0.4, -0.6)
    axes.grid(axis="y", visible=False)


PANELS: dict[str, Callable[..., None]] = {"curves": curves, "times": times, "final": final}


def panel_row(results: gossim.Results, panels: Sequence[Mapping[str, Any]], arms: Sequence[str]) -> Figure:
    """Draw panels side by side. Each has the `kind` of PANELS and its arguments, and by default these `arms`."""
    chosen = [{"arms": arms, **panel} for panel in panels]
    with_bars = [panel["arms"] for panel in chosen if panel["kind"] != "curves"]
    has_curves = len(with_bars) < len(chosen)
    bars_inches = 0.9 + 0.3 * max(map(len, with_bars), default=0)
    with style(WIDTH_INCHES):
        figure = Figure(figsize=(WIDTH_INCHES, max(bars_inches, 3.8) if has_curves else bars_inches))
        row = figure.subplots(1, len(chosen), squeeze=False)[0]
        for axes, panel in zip(row, chosen, strict=True):
            PANELS[panel.pop("kind")](axes, results, **panel)
        if not with_bars:  # otherwise the bars name the colours
            lines = {line.get_label(): line for axes in row for line in axes.get_legend_handles_labels()[0]}
            figure.legend(lines.values(), lines, loc="outside lower center", ncols=4, frameon=False)
        if not has_curves:
            for axes in row[1:]:
                axes.tick_params(labelleft=False)
        figure.draw_without_rendering()  # creates the ticks while the style is active
        label_marks(figure)
    return figure
