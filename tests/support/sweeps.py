"""A small sweep."""

from __future__ import annotations

from typing import Any

from gossim.analysis.answer import answer_text
from gossim.analysis.comparisons.sweeps import median_speedups
from gossim.analysis.measures.some_arms import combine_runs
from gossim.results import SweepResults
from gossim.runner.stored.stored_cells import stored_cells
from gossim.runner.stored.sweep_table import sweep_table
from gossim.scenario.sweep import Point, Sweep, override_sweep
from support.scenarios import BASE

PUSH = "arms.push.algorithm.push_probability"


SWEPT: dict[str, Any] = {
    **BASE,
    "title": "A small sweep",
    "repeats": 2,
    "target": {"test_loss": 0.5},
    "arms": {
        "push": {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}},
        "together": {"algorithm": {"name": "allreduce"}},
    },
    "sweep": {"workers": [2, 4], PUSH: [0.1, 1.0]},
}


class Watched:
    """Records the progress, and may stop the sweep after some points."""

    def __init__(self, stop_after: int | None = None):
        self.stop_after = stop_after
        self.begun: tuple[int, int] | None = None
        self.points: list[tuple[Point, str | None]] = []

    def begin(self, points: int, done: int) -> None:
        self.begun = (points, done)

    def point(self, point: Point, error: str | None) -> None:
        self.points.append((point, error))
        if len(self.points) == self.stop_after:
            raise KeyboardInterrupt


def sweep_of(data, *source):
    """Return what `gossim.sweep` makes of a file with these data, without running it. Raises ScenarioError."""
    return Sweep.parse(data, *source)


def with_settings(data, changes, source):
    """Return the data of a sweep after `--set`. Raises ScenarioError."""
    return override_sweep(data, changes, source)


def sweep_results_with(sweep, rows):
    """Return the results of a sweep whose points gave these rows, by their names."""
    return SweepResults(sweep, sweep_table(sweep, rows), {})


def speedups_in(results):
    """Return the numbers in the figure of a sweep's speedups."""
    return median_speedups(results)


def table_on_screen(results):
    return answer_text(results, 120)


def curves_of_points(folder):
    """Return the points of a sweep as the arms of one run, as `gossim plot` draws them, and those that are missing."""
    cells = stored_cells(folder, imports=False)
    missing = [f"without {cell.label}: {cell.missing}" for cell in cells if not cell.results]
    return combine_runs({cell.label: cell.results for cell in cells if cell.results}), missing
