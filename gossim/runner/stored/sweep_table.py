"""The table of a sweep, with one row for each point, arm and seed."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pandas as pd

from ...analysis.measures.logged import logged_name
from ...analysis.measures.run import MeasuredRun
from ...analysis.measures.summary import APPENDED, final_columns, spent_columns
from ...analysis.measures.throughput import THROUGHPUT, USEFUL_THROUGHPUT
from ...base.files.atomic import atomic_path
from ...scenario.scenario import Scenario
from ...scenario.sweep import Sweep
from ...timing.settings.measure_names import MEAN_DISTANCE


def point_rows(scenario: Scenario, run: MeasuredRun | None) -> list[dict[str, Any]]:
    """Return the rows of a point in the table. Without results, all are `failed`."""
    rows = pd.DataFrame([(arm, seed) for arm in scenario.arms for seed in scenario.seeds], columns=["arm", "seed"])
    if run is None:
        rows["status"] = "failed"
    else:
        status = run.tasks[["arm", "seed", "status"]]
        rows = rows.merge(status, how="left").fillna({"status": "failed"}).merge(run.with_own_scores(), how="left")
        if not scenario.has_restarts and USEFUL_THROUGHPUT not in rows:  # other points of the sweep may have restarts
            rows[USEFUL_THROUGHPUT] = rows[THROUGHPUT]
    return list(rows.to_dict("records"))


def write_table(path: Path, sweep: Sweep, rows: dict[str, list[dict[str, Any]]]) -> pd.DataFrame:
    """Write the `sweep_table`, and return it."""
    table = sweep_table(sweep, rows)
    with atomic_path(path, lasting=True) as temporary_file:
        table.to_parquet(temporary_file, engine="pyarrow", index=False)
    return table


def has_rows(file: Path, rows: pd.DataFrame) -> bool:
    """Return whether a stored table has these values, whatever its dtypes."""
    try:
        stored_rows = pd.read_parquet(file)
    except Exception:  # pyarrow raises many different exception types for damaged files
        return False
    return bool(stored_rows.to_csv() == rows.to_csv())


def sweep_table(sweep: Sweep, rows: dict[str, list[dict[str, Any]]]) -> pd.DataFrame:
    """Return the table of a sweep, given the rows of each point by its name."""
    cells = zip(*(sweep.cells(key) for key in sweep.keys), strict=True)
    values = [dict(zip(sweep.keys, row, strict=True)) for row in cells]

    columns = {column for point in sweep.points for row in rows.get(point.name, ())[:1] for column in row}
    measures = _measures(sweep)
    probed = [row for point in sweep.points for row in rows.get(point.name, ()) if row.get("time_s", 0) > 0]
    optional = [MEAN_DISTANCE]
    if any(point.scenario.has_restarts for point in sweep.points):
        optional.append(USEFUL_THROUGHPUT)
    measures += [name for name in optional if probed and name not in measures and all(name in row for row in probed)]
    own_scores = dict.fromkeys(f"own_{name}" for point in sweep.points for name in point.scenario.measured)
    measures += [name for name in own_scores if name in columns and name not in measures]
    measures += sorted(column for column in columns if logged_name(column) is not None)
    measures += [name for name in APPENDED if name in columns and name not in measures]

    records: list[dict[str, Any]] = []
    for swept, point in zip(values, sweep.points, strict=True):
        records += [{**swept, **row} for row in rows.get(point.name, ())]
    table = pd.DataFrame(records, columns=[*sweep.keys, "arm", "seed", "status", *measures])
    return table.astype({**dict.fromkeys(measures, "float64"), "seed": "int64"})


def _measures(sweep: Sweep) -> list[str]:
    """Return the numeric columns of `per_seed` that follow from the scenarios alone."""
    targeted = dict.fromkeys(name for point in sweep.points for name in spent_columns(point.scenario))
    final = dict.fromkeys(column for point in sweep.points for column in final_columns(point.scenario))
    return [*final, "steps_per_s", "idle_share", *targeted]
