"""Read a run, a sweep or a tuned sweep as the cells of a comparison."""

from __future__ import annotations

import itertools
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pandas as pd

from ...analysis.measures.cells import Cell
from ...analysis.measures.records import SweepData
from ...analysis.measures.run import diagnostics_at_point, measure_run
from ...base.errors import InputError
from ...base.files import yaml12
from ...base.files.guards import path_errors
from ...base.files.json_files import damaged
from ...base.files.trust import Trust, trusting
from ...scenario.edits import Edits
from ...scenario.sweep import Sweep
from ...scenario.variant_names import folder_name
from ...scenario.yaml_file import read_scenario
from ...tables.kept_files import kept_in
from ...tables.manifest import FINAL_STATUSES
from ...tables.own_files import TRIALS_TABLE
from ...tables.run_directory import RunDirectory
from ..grid_edges import choices
from .sweep_directory import SweepDirectory
from .sweep_table import point_rows, sweep_table

DEFINITION = "tuned_sweep.yaml"
POINTS = "points"
RUN = "run"
SEEDS_TABLE = "sweep.parquet"
"""The files and folders of a tuned sweep; see `gossim.runner.tuning.sweep`."""
HEADER = "# The request of a tuned sweep, which gossim tune has written.\n"
"""The first line of the definition, which tells it from a user's file of the same name."""


def write_definition(path: Path, sweep: Sweep, metric: str | None) -> None:
    """Store a tuned sweep, and the `--metric` for which it is tuned."""
    text = HEADER + yaml12.write({"metric": metric, "scenario": dict(sweep.data)})
    kept_in(path).describe(path / DEFINITION, text, lambda: is_tuned_sweep(path) and _describes(path, sweep, metric))


def _describes(path: Path, sweep: Sweep, metric: str | None) -> bool:
    try:
        stored = read_scenario(RunDirectory(path).checked_path(DEFINITION))
        with trusting(Trust(imports=False, files=False)):
            points = Sweep.parse(stored["scenario"]).points
    except (InputError, KeyError, TypeError):
        return False

    forms = [[(point.values, point.scenario.to_yaml()) for point in each] for each in (points, sweep.points)]
    return stored.get("metric") == metric and forms[0] == forms[1]


def is_tuned_sweep(path: Path) -> bool:
    file = path / DEFINITION
    with path_errors(path):
        return file.is_file() and file.read_text(encoding="utf-8", errors="replace").startswith(HEADER)


def tuned_metric(path: Path) -> str | None:
    """Return the `--metric` of a tuned sweep, or None if it has none or the directory is of another kind."""
    if not is_tuned_sweep(path):
        return None
    metric = read_scenario(RunDirectory(path).checked_path(DEFINITION)).get("metric")
    return metric if isinstance(metric, str) else None


def stored_cells(path: Path, imports: bool) -> list[Cell]:
    """Return the cells of a directory. A run is one cell. Raises InputError.

    Without `imports`, no code that the scenarios name is imported.
    """
    if is_tuned_sweep(path):
        return [
            _read_cell_or_error(values, RunDirectory(path / POINTS / folder_name(values) / RUN), imports)
            for values in _tuned_points(path)
        ]

    if (path / "sweep.yaml").is_file():
        store = SweepDirectory(path)
        with trusting(Trust(imports=imports, files=False)):
            points = store.sweep().points
        return [_read_cell_or_error(point.values, store.run_directory(point), imports) for point in points]
    return [_read_cell({}, RunDirectory(path), imports)]


def stored_sweep(path: Path, cells: list[Cell], imports: bool) -> SweepData:
    """Return a sweep with the table of its finished points, given its `stored_cells`."""
    with trusting(Trust(imports=imports, files=False)):
        sweep = SweepDirectory(path).sweep()
    sweep = sweep.with_edits(next((cell.results.scenario.edits for cell in cells if cell.results), Edits()))

    rows = {}
    diagnostics = {}
    for point, cell in zip(sweep.points, cells, strict=True):
        if cell.results and cell.results.manifest["status"] in FINAL_STATUSES:
            run = measure_run(cell.results)
            rows[point.name] = point_rows(point.scenario, run)
            diagnostics[point.name] = diagnostics_at_point(run)
    return SweepData(sweep, sweep_table(sweep, rows), {}, diagnostics)


def _tuned_points(path: Path) -> list[dict[str, Any]]:
    if not (path / SEEDS_TABLE).is_file():
        raise InputError(f"{path}: holds an unfinished tuned sweep; repeat the `gossim tune` command to finish it")
    file = RunDirectory(path).checked_path(DEFINITION)
    try:
        grid = read_scenario(file)["scenario"]["sweep"]
        return [dict(zip(grid, values, strict=True)) for values in itertools.product(*grid.values())]
    except (KeyError, TypeError, AttributeError):
        raise damaged(file, "it has no valid sweep") from None


def _read_cell_or_error(values: Mapping[str, Any], directory: RunDirectory, imports: bool) -> Cell:
    try:
        return _read_cell(values, directory, imports)
    except InputError as error:
        return Cell(values, None, {}, str(error))


def _read_cell(values: Mapping[str, Any], directory: RunDirectory, imports: bool) -> Cell:
    """Return a run, with the values that tuning chose for each arm if it was tuned."""
    results = directory.read_recorded(imports)
    file = directory.checked_path(TRIALS_TABLE)
    if not file.exists():
        return Cell(values, results, {})
    try:
        return Cell(values, results, choices(pd.read_parquet(file), results.scenario))
    except (ValueError, KeyError, OSError):
        raise damaged(file, "it is not a table of trials") from None
