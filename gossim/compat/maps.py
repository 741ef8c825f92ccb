"""Continue a stored map under its own rules. One of gossim 0.3 or 0.4 can only be shown.

In 0.3, the folder of a cell is a run directory with an arm for each family. In 0.4, its `cell.json` has their times.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from ..analysis.comparisons.paired_tasks import paired_tasks
from ..analysis.comparisons.significance import by_median
from ..analysis.measures.censored import Times, median
from ..analysis.measures.run import measure_run
from ..analysis.measures.summary import TIME_TO_MODEL
from ..controls.arms import describe_control
from ..controls.names import WITHOUT_COMMUNICATION
from ..decide.map.cells import CELLS, RECORD, TABLE, MapRules, folder_of, table_of, write_table
from ..decide.map.decision import NO_FAMILY, Decision, column_of, decided_row, row_of
from ..decide.map.entrants import FAMILIES
from ..decide.map.grid import Cell, Grid, cell_scenario
from ..errors import InputError
from ..files.guards import path_errors
from ..files.json_files import damaged, read_mapping
from ..files.lock import locked
from ..results import Results
from ..runner.identity import Identity, list_changes
from ..runner.stored.manifest import is_finished, stale_dependencies
from ..scenario.scenario import Scenario
from ..tables.own_files import SCENARIO, TRIALS
from ..tables.run_directory import RunDirectory
from .earlier_work import finish_move, kept_beside, set_aside, shown_as_decided
from .map_entrants import StoredMapRules, with_even_probes

DECIDED = ("soonest", "resolved", "lead", "beats_controls")
"""The columns of the table that hold the verdict on a cell."""


class _Unfinished(Exception):
    """A cell lacks the results that its decision needs."""


class StoredMap:
    """What the directory `out` means for a map that is requested in it.

    Attributes:
        rules_type: The rules that choose the entrants.
        set_aside: Makes room for new work and calls `warn`, if the stored map cannot continue. Otherwise, it is None.
    """

    def __init__(self, out: Path, force: bool, warn: Callable[[list[str]], None]):
        finish_move(out)
        self._out = out
        self._force = force
        self._warn = warn
        self._release = release_of_map(out) or ""
        self.rules_type = MapRules if force else StoredMapRules
        self.set_aside = self._set_aside if self._release else None

    def _set_aside(self) -> None:
        self._warn([kept_beside(self._out, "map", self._release)])
        set_aside(self._out, self._release)

    def as_decided(
        self, scenario: Scenario, grid: Grid, seeds: int, draw: Callable[[pd.DataFrame], None]
    ) -> tuple[pd.DataFrame, list[str]] | None:
        """Return the table and a warning, if the map cannot continue but has all requested cells."""
        if self._force or not self._release:
            return None
        table = show_earlier_map(scenario, self._out, grid, seeds, draw)
        return None if table is None else (table, [shown_as_decided("map", self._release)])


def release_of_map(out: Path) -> str | None:
    """Return the earlier release that began the map in `out`, if any."""
    with path_errors(out):
        cells = out / CELLS
        if any(cells.glob(f"*/{TRIALS}/*/{SCENARIO}")):
            return "0.3"
        record = next((path for pattern in ("*", f"*/{TRIALS}") for path in cells.glob(f"{pattern}/{RECORD}")), None)
    return "0.4" if record and "versions" in read_mapping(record) else None


def show_earlier_map(
    scenario: Scenario, out: Path, grid: Grid, seeds: int, draw: Callable[[pd.DataFrame], None]
) -> pd.DataFrame | None:
    """Draw a map and return its table, or None unless all its cells are finished.

    The table is written unless it is still there.

    Raises:
        InputError: If a cell is that of another scenario.
    """
    try:
        rows = {cell.name: _row(scenario, out, grid, cell, seeds) for cell in grid.cells}
    except _Unfinished:
        return None
    table = table_of(grid, rows)
    with locked(out):
        if (out / TABLE).exists() and _restore_verdicts(table, out / TABLE):
            draw(table)
        else:
            write_table(out, table, draw)
    return table


def _restore_verdicts(table: pd.DataFrame, file: Path) -> bool:
    """Give each cell the verdict of the stored row with its times, because a release may have used other tests.

    Returns:
        Whether the stored table has all cells.
    """
    try:
        stored = pd.read_csv(file)
    except (ValueError, OSError):
        raise damaged(file, "it is not a table") from None
    families = [name for name in FAMILIES if column_of(name) in table]
    times = [f"{column_of(name)}_s" for name in families]
    if not {*DECIDED, *times} <= set(stored):
        return False
    matched_rows = 0
    for row in table.index:
        same = stored[np.isclose(stored[times], table.loc[row, times].to_numpy(float)).all(axis=1)]
        if same.empty:
            continue
        matched_rows += 1
        decided = same.loc[row if row in same.index else same.index[0]]
        if (decided["soonest"], decided["resolved"]) != (table["soonest"][row], table["resolved"][row]):
            is_open = decided["soonest"] != NO_FAMILY and not decided["resolved"]
            table.loc[row, "rivals"] = ", ".join(name for name in families if is_open and name != decided["soonest"])
            table.loc[row, "within"] = math.nan
        for column in DECIDED:
            table.loc[row, column] = decided[column]
    return matched_rows == len(table)


def _row(scenario: Scenario, out: Path, grid: Grid, cell: Cell, seeds: int) -> dict[str, Any]:
    cluster = cell_scenario(with_even_probes(scenario), cell)
    folder = RunDirectory(out / folder_of(grid, cell))
    if folder.checked_path(RECORD).exists():
        record = read_mapping(folder.path / RECORD)
        _require_same_cluster(cluster, folder, record)
        try:
            return _row_of_0_4(record, cluster.probe.every_s, seeds)
        except (TypeError, KeyError, AttributeError, ValueError):
            raise damaged(folder.path / RECORD, "it has no valid `names` and `finalists`") from None
    run = RunDirectory(out / CELLS / cell.name)
    if run.begun is None:
        raise _Unfinished
    _require_same_cluster(cluster, run, run.manifest())
    results = Results.of(run.read())
    if results.scenario.repeats != seeds or not is_finished(results.manifest, results.scenario):
        raise _Unfinished
    return row_of_0_3(results)


def _require_same_cluster(cluster: Scenario, folder: RunDirectory, header: dict[str, Any]) -> None:
    def shared(identity: Identity) -> Identity:
        sections = {key: value for key, value in identity.scenario.items() if key not in ("arms", "repeats", "unused")}
        return identity._replace(scenario=sections, versions={})

    changes = shared(Identity.of(cluster)).changes(shared(Identity.stored(folder, header)))
    if changes := changes or stale_dependencies(folder.path, header, cluster):
        raise InputError(
            f"{folder.path}: holds a cell of another map; choose another directory with --out; the requested map "
            f"differs: {list_changes(changes)}"
        )


def _row_of_0_4(record: dict[str, Any], resolution_s: float, seeds: int) -> dict[str, Any]:
    finalists = record["finalists"]
    if any(len(finalist["times_s"]) > seeds for finalist in finalists.values()):
        raise _Unfinished  # fewer seeds would decide the cell again

    def times_of(name: str, count: int) -> Times:
        if name not in finalists or len(finalists[name]["times_s"]) < count:
            raise _Unfinished
        finalist = finalists[name]
        return Times(finalist["times_s"][:count], resolution_s, min(finalist["missed_until_s"][:count]))

    families = [name for name in record["names"] if name in FAMILIES]
    controls = [name for name in record["names"] if name in WITHOUT_COMMUNICATION]
    row = decided_row(families, controls, times_of, seeds)
    return row | {column_of(name): str(finalists[name]["description"]) for name in families}


def row_of_0_3(results: Results) -> dict[str, Any]:
    """Return the row of a cell, in which every pair of families counts as a comparison."""
    comparison = paired_tasks(measure_run(results))
    arms = results.scenario.arms
    times = dict(iter(comparison.rows.groupby("arm")[TIME_TO_MODEL]))
    families = [name for name in arms if name in FAMILIES]
    leader, *others = by_median({name: times[name] for name in families})
    pairs = max(1, math.comb(len(families), 2))
    verdicts = {other: comparison.verdict(other, leader, TIME_TO_MODEL, pairs) for other in others}
    rivals = [name for name, verdict in verdicts.items() if verdict.outcome == "unresolved"]
    decision = Decision(leader, rivals, verdicts, dict.fromkeys(families, results.scenario.repeats))
    medians_s = {name: median(times[name]) for name in arms}
    least_leads = [comparison.least_median_s(other, leader) / (medians_s[leader] or math.nan) for other in others]
    row = row_of(decision, medians_s, least_leads, leader in comparison.against_controls(as_one_family=True).winners)
    return row | {column_of(name): describe_control(arms[name]) for name in families}
