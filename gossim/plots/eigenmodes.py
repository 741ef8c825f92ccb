"""Plot how the consensus variance is divided among the eigenspaces of the mixing matrix, for the first seed."""

from __future__ import annotations

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from ..analysis.measures.contraction import rounding_floor
from ..tables.run_data import RunData
from .drawing.arm_styles import PALETTE
from .drawing.axes import log_scale
from .drawing.layout import finish_figure
from .drawing.lines import with_phase_remark
from .drawing.marks import mark_time_axis
from .drawing.panels import panels
from .names import as_text
from .style import of_first_seed, points, title

MAX_MODES = 6
"""The number of modes that are drawn one by one: those with the largest share of the variance, averaged over time."""

NEGLIGIBLE = 1e-6
"""A curve ends when it falls below this fraction of the smallest total."""

ALL = "all modes"
OTHERS = "other modes"


def eigenmodes(results: RunData) -> Figure | None:
    """Draw the workers' disagreement along the main eigenvectors of the mixing matrix, for arms with `probe.modes`."""
    recorded = [name for name, arm in results.scenario.arms.items() if arm.probe.modes]
    shown = {}
    for name in recorded:
        curves = _curves(results, name)
        if curves is not None:
            shown[name] = curves
    if not shown:
        return None

    figure, grid = panels(len(shown), 12, 5.5 if len(shown) == 1 else 4.2)
    for axes, (name, curves) in zip(grid, shown.items(), strict=True):
        _draw_curves(axes, curves)
        mark_time_axis(results, axes, [name])
        axes.set(title=as_text(name), xlabel="", ylabel=r"part of the mean of $\|x_m - \bar{x}\|^2$")

    figure.suptitle(title(results, "Consensus variance by eigenmode"))
    label = f"{results.time_label}; seed {results.scenario.seed}"
    figure.supxlabel(with_phase_remark(results, label, recorded), fontsize="medium")
    return finish_figure(figure, {})


def _curves(results: RunData, name: str) -> pd.DataFrame | None:
    """Return a labelled column for the total and for each mode shown, by time. Rounding errors are left out."""
    rows = of_first_seed(results, "modes", name)
    variances = rows.pivot_table(index="time_s", columns="mode", values="variance", aggfunc="last")
    total = variances.sum(axis=1)

    floor = (rounding_floor(results.scenario.arms[name], np.sqrt(total.to_numpy())) / 10) ** 2
    if floor:
        initial_total = total[total > 0].iloc[0]
        floors = np.maximum(floor, total * floor / initial_total)  # rounding errors grow with the total
    else:
        floors = total
    visible = variances.loc[total > floor, variances.gt(floors, axis=0).any()]
    if visible.empty:
        return None

    mean_shares = visible.div(total[visible.index], axis=0).mean()
    largest = sorted(mean_shares.nlargest(MAX_MODES).index)
    curves = {ALL: total}
    for mode, label in _mode_labels(rows, largest).items():
        curves[label] = variances[mode]
    if len(visible.columns) > len(largest):
        curves[OTHERS] = variances.drop(columns=largest).sum(axis=1)

    lowest = np.maximum(floors, NEGLIGIBLE * total[visible.index].min())
    return pd.DataFrame(curves).where(lambda frame: frame.gt(lowest, axis=0))


def _mode_labels(rows: pd.DataFrame, modes: list[int]) -> dict[int, str]:
    """Return a label such as `λ = 0.805 (×2)` for each mode, with enough digits to tell the eigenvalues apart."""
    by_mode = rows.drop_duplicates("mode").set_index("mode")
    eigenvalues = by_mode["eigenvalue"][modes]
    digits = next(n for n in range(3, 13) if eigenvalues.round(n).is_unique)

    labels = {}
    for mode in modes:
        labels[mode] = f"λ = {eigenvalues[mode]:.{digits}f}"
        multiplicity = by_mode["multiplicity"][mode]
        if multiplicity > 1:
            labels[mode] += f" (×{multiplicity})"
    return labels


def _draw_curves(axes: Axes, curves: pd.DataFrame) -> None:
    import seaborn as sns  # slow to import

    modes = [label for label in curves if label not in (ALL, OTHERS)]
    # Lines are interrupted where a mode vanishes, and not drawn across the gap.
    rows = curves.melt(ignore_index=False, var_name="mode", value_name="variance").reset_index()
    rows["stretch"] = rows["variance"].isna().cumsum()

    sns.lineplot(
        rows.dropna(),
        x="time_s",
        y="variance",
        hue="mode",
        size="mode",
        units="stretch",
        estimator=None,
        palette={ALL: "0.82", OTHERS: "0.3", **dict(zip(modes, PALETTE.values(), strict=False))},
        sizes={label: points(9 if label == ALL else 2.5) for label in curves},
        marker="o",
        markersize=points(5),
        markevery=max(1, len(curves) // 30),
        markeredgewidth=0,
        ax=axes,
    )
    log_scale(axes)
    sns.move_legend(axes, "center left", bbox_to_anchor=(1, 0.5), title=None, frameon=False, fontsize="small")
