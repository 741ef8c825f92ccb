"""Plot the workers' local models next to the mean model, against simulated time."""

from __future__ import annotations

from matplotlib.figure import Figure

from ..tables.run_data import RunData
from .drawing.arm_styles import arm_look
from .drawing.layout import entries_of, finish_figure
from .drawing.lines import by_time, lines, with_phase_remark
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
    curves = {name: rows for name in PANELS if name in probes and len(rows := by_time(results, probes, name))}
    if "own_test_loss" not in curves:
        return None

    figure, grid = panels(len(curves), 12, 3.6)
    grid[1].sharey(grid[0])
    for axes, (name, aligned) in zip(grid, curves.items(), strict=True):
        means = aligned.groupby(["arm", "time_s"], as_index=False)[[name]].mean()
        lines(results, means.assign(seed=0), axes, "time_s", name)
        worst = name.replace("own_", "worst_")
        if worst != name:
            worst_means = by_time(results, probes, worst).groupby(["arm", "time_s"], as_index=False)[[worst]].mean()
            for arm, arm_rows in means.merge(worst_means).groupby("arm"):
                colour = arm_look(results, str(arm))["color"]
                axes.fill_between(
                    arm_rows["time_s"], arm_rows[name], arm_rows[worst], color=colour, alpha=0.2, linewidth=0
                )

    for axes, name in zip(grid, curves, strict=True):
        axes.set_title(PANELS[name][0])
        label_measure(results, axes, name, PANELS[name][1])
    arms = results.scenario.arms.values()
    sampled = {count for arm in arms if (count := arm.probe.own_models_sample) and count < arm.workers}
    population = f"a sample of {' or '.join(map(str, sorted(sampled)))} workers" if sampled else "the workers"
    figure.suptitle(title(results, "Each worker's own model"))
    label = f"{results.time_label}; band: from the mean of {population} to their worst tenth"
    figure.supxlabel(with_phase_remark(results, label, set(curves["own_test_loss"]["arm"])), fontsize="medium")
    return finish_figure(figure, entries_of(grid))
