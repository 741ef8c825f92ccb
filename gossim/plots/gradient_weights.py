"""Plot the weight of each gradient in the final model."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import matplotlib as mpl
from matplotlib import colormaps
from matplotlib.figure import Figure

from ..analysis.weights.gradient_weights import GradientWeights
from ..tables.run_data import RunData
from .drawing.arm_styles import arm_style
from .drawing.layout import entries_of, finish_figure
from .drawing.panels import bottom_panels, panels, single_panel
from .names import as_label, as_text
from .style import points, title

COLOUR_QUANTILE = 0.995
"""The quantile of the weights at which the colour scale is clipped, because a few may be far larger than the rest."""

TOLERANCE = 1e-6
"""A line within this distance of 1 is indistinguishable from the reference line at 1."""


def weight_sums(results: RunData, weights: Mapping[str, GradientWeights]) -> Figure | None:
    """Plot the sum of the gradient weights over the workers, for each step.

    The sum is 1 if the gradients or parameters of all workers are averaged synchronously.
    """
    weights = {arm: tables for arm, tables in weights.items() if tables.sums["a_sum"].notna().any()}
    if not weights:
        return None

    figure, axes = single_panel()
    axes.axhline(1, color="0.35", linestyle=":", linewidth=points(2))
    lines_at_one = 0
    for arm, tables in weights.items():
        # Keep the steps up to the last one with a used gradient.
        remaining_gradients = tables.sums["workers"].iloc[::-1].cumsum().iloc[::-1]
        used = tables.sums[remaining_gradients > 0]

        width = 2.5
        is_at_one = used["a_sum"].iloc[:-1].sub(1).abs() < TOLERANCE
        if is_at_one.mean() > 0.5:
            # If several lines coincide at 1, later ones are drawn wider so that they stay visible beneath.
            width = min(12, 3 + 3 * lines_at_one)
            lines_at_one += 1
        line_style = {**arm_style(results, arm), "linewidth": points(width), "markevery": 0.1}
        axes.plot(used["step"], used["a_sum"], label=as_label(arm), **line_style)

    label = r"$\Sigma_m\,a_m^\tau$ in the final model"
    axes.set(
        title=title(results, "Total weight of each step's gradients"),
        xlabel=r"$\tau$, the worker's own step",
        ylabel=label,
    )
    lowest = min(0.0, *(float(tables.sums["a_sum"].min()) for tables in weights.values()))
    axes.set_ylim(bottom=None if lowest < 0 else 0)
    axes.set_xlim(left=0)
    return finish_figure(figure, entries_of([axes]))


def weight_map(results: RunData, weights: Mapping[str, GradientWeights]) -> Figure | None:
    """Draw a heatmap of each gradient's weight in the final model, by worker and step. Unused gradients are white."""
    grids = {}
    for arm, tables in weights.items():
        used = tables.gradients[tables.gradients["used_s"].notna() & tables.gradients["a"].notna()]
        if not used.empty:  # a step can repeat after a restart, so its weights are summed
            grids[arm] = used.groupby(["worker", "step"])["a"].sum().unstack()
    if not grids:
        return None

    all_weights = [grid.stack() for grid in grids.values()]
    high = max(float(values.quantile(COLOUR_QUANTILE)) for values in all_weights)
    low = min(0.0, *(float(values.quantile(1 - COLOUR_QUANTILE)) for values in all_weights))
    colour_scale: dict[str, Any] = {"cmap": colormaps["magma_r"], "vmin": low, "vmax": high or 1.0}

    figure, axes = panels(len(grids), width=13, height=3.2)
    for panel, (arm, grid) in zip(axes, grids.items(), strict=True):
        steps = range(int(grid.columns.min()), int(grid.columns.max()) + 1)
        workers = range(results.scenario.arms[arm].workers)
        grid = grid.reindex(index=workers, columns=steps)
        extent = (steps[0] - 0.5, steps[-1] + 0.5, len(workers) - 0.5, -0.5)
        image = panel.imshow(grid.to_numpy(), aspect="auto", interpolation="nearest", extent=extent, **colour_scale)
        panel.set(title=as_text(arm), ylabel="worker")
        panel.yaxis.set_major_locator(mpl.ticker.MaxNLocator(8, integer=True))
        panel.grid(visible=False)

    axes[-1].set_xlim(-0.5, max(int(grid.columns.max()) for grid in grids.values()) + 0.5)
    for panel in bottom_panels(axes):
        panel.set_xlabel(r"$\tau$, the worker's own step")
    figure.suptitle(title(results, "Weight of each gradient"))
    figure.colorbar(image, ax=axes, label=r"$a_m^\tau$ in the final model", extend="both" if low < 0 else "max")
    return finish_figure(figure, {})
