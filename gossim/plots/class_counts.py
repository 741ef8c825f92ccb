"""Plot the number of training samples per class and worker."""

from __future__ import annotations

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import MaxNLocator

from ..tables.run_data import RunData
from .drawing.layout import finish_figure
from .drawing.panels import bottom_panels, panels
from .names import as_text, shorten_text
from .style import title

MAX_ANNOTATED = 16
"""With up to this many workers and classes, each cell is annotated with its count."""


def class_counts(results: RunData) -> Figure | None:
    """Draw a heatmap of the samples by worker and class, for the first seed. Arms with the same partition share a
    panel.
    """
    seed = results.scenario.seed
    counts = results.class_counts
    partitions: dict[bytes, tuple[pd.DataFrame, list[str]]] = {}
    for arm, rows in counts[counts["seed"] == seed].groupby("arm", sort=False):
        content = rows[["worker", "label", "samples"]].to_numpy().tobytes()
        _, arms = partitions.setdefault(content, (rows, []))
        arms.append(str(arm))
    if not partitions:
        return None

    figure, grid = panels(len(partitions), 12, 5.5)
    for axes, (rows, arms) in zip(grid, partitions.values(), strict=True):
        _draw_heatmap(axes, rows, results.manifest.get("classes", {}).get(arms[0]))
        axes.set(title=as_text(", ".join(arms)), ylabel="class", xlim=(-0.5, counts["worker"].max() + 0.5))

    for axes in bottom_panels(grid):
        axes.set_xlabel(f"worker; seed {seed}")
    figure.suptitle(title(results, "Samples by class and worker"))
    return finish_figure(figure, {})


def _draw_heatmap(axes: Axes, rows: pd.DataFrame, names: list[str] | None) -> None:
    classes = len(names) if names else rows["label"].max() + 1
    cells = np.zeros((classes, rows["worker"].max() + 1))
    cells[rows["label"], rows["worker"]] = rows["samples"]
    image = axes.imshow(cells, cmap="Blues", vmin=0, aspect="auto", interpolation="nearest")
    axes.figure.colorbar(image, label="training samples", ticks=MaxNLocator(5, integer=True), pad=0.02)

    axes.grid(visible=False)
    for axis in (axes.xaxis, axes.yaxis):
        axis.set_major_locator(MaxNLocator(MAX_ANNOTATED, integer=True, min_n_ticks=1))
    if names and len(names) <= MAX_ANNOTATED:
        axes.set_yticks(range(len(names)), [as_text(shorten_text(name)) for name in names])

    if max(cells.shape) > MAX_ANNOTATED:
        return
    for worker, label, count in rows[["worker", "label", "samples"]].to_numpy():
        colour = "white" if count > 0.6 * cells.max() else "black"
        axes.text(worker, label, str(count), ha="center", va="center", size="small", color=colour, in_layout=False)
