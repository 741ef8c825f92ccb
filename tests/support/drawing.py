"""Runs without figures, or with few of them, and figures without a layout, because both take most of a test's time."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from matplotlib.figure import Figure

import gossim.plots
from gossim.plots import comparable
from gossim.plots.drawing import arm_styles
from gossim.plots.drawing import layout as panel_layout
from gossim.plots.figure_files import save
from gossim.results import Results, ResultsSideBySide, SweepResults
from gossim.runner import figures
from gossim.runner.stored.sweep_directory import SweepDirectory


@contextmanager
def no_figures() -> Iterator[None]:
    """Runs and sweeps write no figures, and say in the manifest that they are drawn.

    So it is in every test that does not ask for more.
    """
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(figures, "_draw_all", lambda *_: None)
        patch.setattr(SweepDirectory, "draw", lambda *_: None)
        yield


@contextmanager
def tables_only() -> Iterator[None]:
    """Let reports and tuned sweeps write their text and tables, with empty figures."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("gossim.report.page.charts", lambda _: [])
        patch.setattr("gossim.report.page.animation", lambda _: None)
        patch.setattr("gossim.plots.comparison.draw_comparison", lambda *_: Figure(figsize=(0.1, 0.1)))
        yield


@contextmanager
def no_layout() -> Iterator[None]:
    """Leave the panels of figures where matplotlib first puts them. Their labels may then overlap."""

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(panel_layout, "_arrange_panels", lambda *_: None)
        patch.setattr(panel_layout, "_hide_overlapping_ticks", lambda _: False)
        yield


@contextmanager
def unfitted_text() -> Iterator[None]:
    """Do not fit the text of figures either, for tests that only read the drawn values."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(panel_layout, "_prepare_layout", lambda *_: None)
        patch.setattr(panel_layout, "_freeze_layout", lambda *_: None)
        yield


@contextmanager
def layout() -> Iterator[None]:
    """Arrange the panels of figures, as outside of tests."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(panel_layout, "_arrange_panels", ARRANGE)
        patch.setattr(panel_layout, "_hide_overlapping_ticks", HIDE_TICKS)
        yield


@contextmanager
def drawn() -> Iterator[None]:
    """Let runs and sweeps draw their figures, in this process."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(figures, "_draw_all", lambda results, out, jobs, announce: DRAW_RUN(results, out, 1, announce))
        patch.setattr(SweepDirectory, "draw", DRAW_SWEEP)
        yield


@contextmanager
def only(*names: str) -> Iterator[None]:
    """Let runs, pairs of runs and sweeps draw only these figures."""
    with drawn(), pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            gossim.plots, "FIGURES", {name: make for name, make in gossim.plots.FIGURES.items() if name in names}
        )
        patch.setattr(gossim.plots, "COMPARED", tuple(name for name in gossim.plots.COMPARED if name in names))
        weights = {name: make for name, make in gossim.plots.WEIGHT_FIGURES.items() if name in names}
        patch.setattr(gossim.plots, "WEIGHT_FIGURES", weights)
        for name in SWEPT.keys() - set(names):
            patch.setattr(f"gossim.plots.{SWEPT[name]}", lambda *_: None)
        yield


ARRANGE = panel_layout._arrange_panels
HIDE_TICKS = panel_layout._hide_overlapping_ticks
DRAW_RUN, DRAW_SWEEP = figures._draw_all, SweepDirectory.draw

FIGURE_NAMES = list(gossim.plots.FIGURES)

SWEPT = {"trends": "trends", "sweep": "draw_measure", "speedup": "draw_speedup"}
"""What draws each figure of a sweep."""


def figure_of(results: Results | ResultsSideBySide | SweepResults, name: str) -> Figure:
    """Return one figure of a run, a pair of runs or a sweep."""
    with only(name):
        return results.plot()[name]


def colours_of(results):
    return arm_styles.arm_colours(results)


def dashes_of(results):
    return arm_styles.arm_dashes(results)


def why_not_drawn(pair):
    """Return the reason for each figure in which two runs cannot be compared."""
    return comparable.left_out(pair)


def figures_of_weights(results, weights_by_arm):
    return gossim.plots.draw_weights(results, weights_by_arm)


def pixels_of(figure, folder):
    """Return the bytes of the PNG file that gossim writes of a figure."""
    save(figure, folder / "figure.png")
    return (folder / "figure.png").read_bytes()
