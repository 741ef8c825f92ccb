"""Plot the running average of the model next to the model itself, against simulated time."""

from __future__ import annotations

from matplotlib.figure import Figure

from ..tables.run_data import RunData
from .drawing.layout import entries_of, finish_figure
from .drawing.lines import band_note, by_time, draw_lines
from .drawing.panels import panels
from .metrics import label_measure
from .style import title

PREFIX = "averaged_"


def running_average(results: RunData) -> Figure | None:
    """Plot how the mean model scores with and without a running average of its parameters. The score is the one that
    the scenario's target uses, or the loss if that is not available.
    """
    target = results.scenario.target
    wanted = [target.measure.removeprefix(PREFIX)] if target else []
    recorded = [name for name in [*wanted, "test_loss", "train_loss"] if PREFIX + name in results.probes]
    if not recorded:
        return None

    measure = recorded[0]
    columns = {"mean model": measure, "running average": PREFIX + measure}
    curves = {name: by_time(results, results.probes, column) for name, column in columns.items()}
    if any(rows.empty for rows in curves.values()):
        return None

    figure, grid = panels(2, 12, 4.2)
    grid[1].sharey(grid[0])
    for axes, (name, column) in zip(grid, columns.items(), strict=True):
        draw_lines(results, curves[name], axes, "time_s", column)
        axes.set_title(name)
    for axes, column in zip(grid, columns.values(), strict=True):
        label_measure(results, axes, column, measure.replace("_", " "))

    figure.suptitle(title(results, "Running average of the model"))
    notes = [results.time_label, band_note(curves["mean model"])]
    figure.supxlabel("; ".join(filter(None, notes)), fontsize="medium")
    return finish_figure(figure, entries_of(grid))
