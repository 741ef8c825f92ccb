"""Store the curves of the runs on GoSGD's slides as CSV, and draw their figures: `python -m tools.slides [RUNS]`.

A run that the folder RUNS lacks is drawn from its stored curves. docs/findings/slides.md has the command of each.
"""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import pandas as pd
import seaborn as sns
import typer
from matplotlib.figure import Figure

import gossim

FOLDER = Path(__file__).resolve().parents[1] / "docs" / "findings" / "slides"

LABELS = {
    "time_s": "simulated time [s]",
    "steps_per_worker": "steps per worker",
    "test_loss": "test loss",
    "test_accuracy": "test accuracy",
    "consensus_distance": "consensus distance",
    "gradient_gap": "gradient gap",
}
STORED = ["arm", "seed", *LABELS, "train_loss", "alpha_sum", "bytes_sent"]

PANELS = {
    "batch_size": [("steps_per_worker", "test_loss"), ("steps_per_worker", "test_accuracy")],
    "weights": [("time_s", "test_loss"), ("time_s", "gradient_gap")],
    "experiment": [("steps_per_worker", "test_loss"), ("time_s", "test_loss"), ("time_s", "consensus_distance")],
    "straggler": [("time_s", "test_loss"), ("time_s", "test_accuracy")],
}
"""The x and y of each panel, by the name of the scenario without `slides_`."""

COLOURS = {
    "pull": "#0173b2",
    "pull_always": "#b2182b",
    "synchronous": "#de8f05",
    "backup": "#029e73",
    "single": "#555555",
    "p_0.1": "#56b4e9",
    "p_1": "#d55e00",
    "p_1_rescaled": "#cc78bc",
    "batch_16": "#b0a4dc",
    "batch_128": "#7a5cb8",
    "batch_1024": "#3f007d",
}
DASHES = dict.fromkeys(COLOURS, ()) | {"single": (1, 1), "synchronous": (4, 1.5), "backup": (3, 1, 1, 1)}
"""An arm has the same colour and dashes in every figure, and no two arms share a colour."""


def curves_of(results: gossim.Results) -> pd.DataFrame:
    curves = results.probes
    workers = curves["arm"].map({name: arm.workers for name, arm in results.scenario.arms.items()})
    curves = curves.assign(steps_per_worker=curves["gradient_steps"] / workers)
    if len(results.gaps):
        curves = curves.merge(results.gaps.groupby(["arm", "seed", "time_s"], as_index=False)["gradient_gap"].mean())
    return curves.filter(items=STORED).dropna(axis="columns", how="all")


def figure_of(curves: pd.DataFrame, panels: list[tuple[str, str]]) -> Figure:
    """Draw the median of the seeds, with a band for their range."""
    steps = curves.groupby(["arm", "time_s"])["steps_per_worker"].transform("median")  # the seeds share only the times
    curves = curves.assign(steps_per_worker=steps)

    figure = Figure(figsize=(10, 3.4), layout="constrained")
    for number, (axes, (x, y)) in enumerate(zip(figure.subplots(1, len(panels)), panels, strict=True)):
        options = {"hue": "arm", "style": "arm", "palette": COLOURS, "dashes": DASHES, "legend": number == 0}
        sns.lineplot(curves, x=x, y=y, estimator="median", errorbar=("pi", 100), ax=axes, **options)
        axes.set(xlabel=LABELS[x], ylabel=LABELS[y])
        axes.grid(alpha=0.3)
    return figure


def main(runs: Annotated[Path, typer.Argument()] = Path("runs")) -> None:
    for name, panels in PANELS.items():
        file = FOLDER / f"{name}.csv"
        if (run := runs / f"slides_{name}").is_dir():
            curves_of(gossim.Results.open(run)).to_csv(file, index=False, lineterminator="\n")
        if file.exists():
            figure_of(pd.read_csv(file), panels).savefig(file.with_suffix(".png"), dpi=110)


if __name__ == "__main__":
    typer.run(main)
