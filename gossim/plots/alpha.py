"""Plot how the gossip weight α is distributed among the workers."""

from __future__ import annotations

import pandas as pd
from matplotlib import colormaps
from matplotlib.figure import Figure

from ..cluster.compute.stragglers import Persistent
from ..tables.run_data import RunData
from .drawing.layout import entries_of, finish_figure
from .drawing.panels import bottom_panels, panels
from .names import HIDDEN, as_text
from .style import SHOWN_WORKERS, of_first_seed, points, title


def alpha(results: RunData) -> Figure | None:
    """Draw a stacked area chart of the weight α in the first seed.

    There is one band per worker, one for messages in flight and, on top, one for lost weight. A line shows Σα.
    """
    arms = [arm for arm in results.scenario.arms if of_first_seed(results, "probes", arm)["alpha_sum"].notna().any()]
    if not arms:
        return None
    figure, grid = panels(len(arms), width=11, height=4.2)
    for axes, arm in zip(grid, arms, strict=True):
        probes = of_first_seed(results, "probes", arm)
        held = _worker_weights(results, arm, probes["time_s"])
        rest = probes[["alpha_in_flight", "alpha_lost"]].to_numpy().T
        bands = [*held.to_numpy().T, *rest]
        # Bands that are always zero are omitted from the legend.
        names = [name if band.any() else HIDDEN + name for name, band in zip(("in flight", "lost"), rest, strict=True)]
        axes.stackplot(
            held.index,
            bands,
            colors=[*_band_colours(results, arm, list(held.columns)), "#f2b701", "#d9d9d9"],
            labels=[*(_band_name(results, arm, column) for column in held.columns), *names],
            linewidth=points(0.4),
            edgecolor="white",
            step="post",
        )
        axes.plot(probes["time_s"], probes["alpha_sum"], color="black", linewidth=points(3), label=r"$\Sigma\alpha$")
        axes.set(title=as_text(arm), xlabel="", ylabel=r"weight $\alpha$", ylim=(0, 1.1))
        if probes["time_s"].max() > 0:
            axes.set_xlim(0, probes["time_s"].max())
    figure.suptitle(title(results))
    for axes in bottom_panels(grid):
        axes.set_xlabel(f"{results.time_words} [s]")
    # The arm with the most bands comes first, so that it determines the order of the legend.
    entries = entries_of(sorted(grid, key=lambda axes: -len(axes.collections)))
    return finish_figure(figure, entries)


def _worker_weights(results: RunData, arm: str, times: pd.Series) -> pd.DataFrame:
    """Return the weight of each worker, with one row per time. Above SHOWN_WORKERS workers, return only the sum."""
    columns = ["time_s", "worker", "alpha"]
    pieces = results.pieces_of_run("workers", arm, results.scenario.seed, columns)
    shown = (piece[piece["time_s"].isin(times)] for piece in pieces)
    if results.scenario.arms[arm].workers <= SHOWN_WORKERS:
        return pd.concat(list(shown)).pivot(index="time_s", columns="worker", values="alpha")
    summed = pd.concat([piece.groupby("time_s")["alpha"].sum() for piece in shown])
    return summed.groupby(level="time_s").sum().to_frame("all workers")


def _stragglers(results: RunData, arm: str) -> set[int]:
    """Return the workers that the scenario configures as persistent stragglers."""
    rules = [rule for rule in results.scenario.arms[arm].compute.stragglers if isinstance(rule, Persistent)]
    return {worker for rule in rules if rule.factor > 1 for worker in rule.workers or ()}


def _band_colours(results: RunData, arm: str, columns: list[int | str]) -> list[tuple[float, float, float]]:
    """Return shades of blue for normal workers and shades of red for stragglers."""
    slow = _stragglers(results, arm)
    shades = len(columns) + 3
    blue = colormaps["Blues"]
    red = colormaps["Reds"]
    return [
        (red((n + 3) / shades) if column in slow else blue((n + 2) / shades))[:3] for n, column in enumerate(columns)
    ]


def _band_name(results: RunData, arm: str, column: int | str) -> str:
    if isinstance(column, str):
        return column
    return f"worker {column} (slow)" if column in _stragglers(results, arm) else f"worker {column}"
