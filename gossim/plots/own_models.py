"""Plot the workers' local models next to the mean model, against simulated time."""

from __future__ import annotations

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ..tables.run_data import RunData
from .drawing.arm_styles import arm_style
from .drawing.layout import entries_of, finish_figure
from .drawing.lines import by_time, draw_lines, with_phase_remark
from .drawing.panels import panels
from .metrics import label_measure
from .style import title

PANELS = {
    "test_loss": ("mean model, on test data", "loss"),
    "own_test_loss": ("local models, on test data", "loss"),
    "own_test_accuracy": ("local models, on test data", "accuracy"),
    "own_share_loss": ("local models, each on its worker's training data", "loss"),
}
"""The title and y-axis label of each panel, by column of `probes`."""


def own_models(results: RunData) -> Figure | None:
    """Plot the mean loss and metrics of the workers' own models. A shaded band shows how much worse the worst 10% of
    the workers score on average.
    """
    probes = results.probes
    if "own_test_loss" not in probes:
        return None
    curves = {name: by_time(results, probes, name) for name in PANELS if name in probes}
    curves = {name: rows for name, rows in curves.items() if not rows.empty}
    if "own_test_loss" not in curves:
        return None

    figure, grid = panels(len(curves), 12, 3.6)
    grid[1].sharey(grid[0])
    for axes, (name, aligned) in zip(grid, curves.items(), strict=True):
        means = aligned.groupby(["arm", "time_s"], as_index=False)[[name]].mean()
        draw_lines(results, means.assign(seed=0), axes, "time_s", name)
        if name.startswith("own_"):
            _draw_band_to_worst(results, axes, means, name)

    for axes, name in zip(grid, curves, strict=True):
        panel_title, y_label = PANELS[name]
        axes.set_title(panel_title)
        label_measure(results, axes, name, y_label)

    figure.suptitle(title(results, "Each worker's own model"))
    label = f"{results.time_label}; band: from the mean of {_describe_scored_workers(results)} to their worst tenth"
    figure.supxlabel(with_phase_remark(results, label, set(curves["own_test_loss"]["arm"])), fontsize="medium")
    return finish_figure(figure, entries_of(grid))


def _draw_band_to_worst(results: RunData, axes: Axes, means: pd.DataFrame, column: str) -> None:
    """Shade the area between the mean score of each arm's workers and that of their worst tenth."""
    worst = column.replace("own_", "worst_")
    worst_means = by_time(results, results.probes, worst).groupby(["arm", "time_s"], as_index=False)[[worst]].mean()
    for arm, rows in means.merge(worst_means).groupby("arm"):
        colour = arm_style(results, str(arm))["color"]
        axes.fill_between(rows["time_s"], rows[column], rows[worst], color=colour, alpha=0.2, linewidth=0)


def _describe_scored_workers(results: RunData) -> str:
    sample_sizes = set()
    for arm in results.scenario.arms.values():
        size = arm.probe.own_models_sample
        if size and size < arm.workers:
            sample_sizes.add(size)

    if not sample_sizes:
        return "the workers"
    return f"a sample of {' or '.join(map(str, sorted(sample_sizes)))} workers"
