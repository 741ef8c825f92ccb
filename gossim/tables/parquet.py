"""Write, read and validate the Parquet tables of a run directory.

Each file has a *mark*: the number of tasks whose rows it contains. Comparing the marks with the manifest shows whether
the files were written together.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable, Iterator, Sequence
from io import BytesIO
from pathlib import Path
from typing import BinaryIO

import numpy as np
import pandas as pd

from ..base.errors import InputError
from ..scenario.scenario import Scenario
from .columns import LATER, TABLES
from .frames import table
from .pieces import PIECE_ROWS, write_pieces
from .run_data import RunData
from .stored_table import StoredTable, unreadable_error, with_all_columns

MARK = "gossim_recorded"
"""The key of the mark in `DataFrame.attrs`, which pandas stores in the Parquet file."""

UNKNOWN = -1
"""The mark of a file that has none, for example because a user rewrote it with pandas."""

RUN = ["arm", "seed"]


def write_table(frames: Iterable[pd.DataFrame], path: Path | BinaryIO, recorded: int) -> None:
    """Write a table frame by frame. `recorded` is its mark: the number of tasks whose rows it contains."""
    write_pieces(frames, path, {MARK: recorded})


def read_table(name: str, path: Path, may_be_missing: bool = False) -> tuple[pd.DataFrame | StoredTable, int]:
    """Read a table. Columns that the file lacks are filled with missing values.

    Args:
        name: The name of the table.
        path: Its Parquet file.
        may_be_missing: Whether the run may not have written this table. If so, a missing file gives an empty table.

    Returns:
        The table and its mark. A long table is returned as a `StoredTable` and stays on disk.

    Raises:
        InputError: If the file is missing or does not contain this table.
    """
    if not path.exists():
        if may_be_missing and LATER.get(name) == {column.name for column in TABLES[name]}:
            return table(name, []), UNKNOWN
        raise InputError(f"the run's tables cannot be read: {name}.parquet is missing")
    frame, mark = _read(name, path, PIECE_ROWS)
    return (StoredTable(name, path) if frame is None else with_all_columns(name, frame)), mark


def read_frame(name: str, content: bytes) -> pd.DataFrame:
    """Read the whole table `name` from the bytes of its file. Raises InputError if they are not this table."""
    frame, _ = _read(name, BytesIO(content), sys.maxsize)
    assert frame is not None
    return with_all_columns(name, frame)


def _read(name: str, source: Path | BytesIO, max_rows: int) -> tuple[pd.DataFrame | None, int]:
    """Return the rows of a file, or None if it has more than `max_rows`, and its mark."""
    import pyarrow.parquet as pq

    try:
        with pq.ParquetFile(source) as file:  # pandas.read_parquet takes three times as long on a short table
            attributes = json.loads((file.metadata.metadata or {}).get(b"PANDAS_ATTRS", b"{}"))
            is_short = file.metadata.num_rows <= max_rows
            frame = file.read(use_threads=False).to_pandas(use_threads=False) if is_short else None
    except Exception as error:  # pyarrow raises many different exception types for damaged files
        raise unreadable_error(name, error) from None
    if frame is not None:
        frame.attrs = {}
    mark = attributes.get(MARK, UNKNOWN) if isinstance(attributes, dict) else UNKNOWN
    return frame, mark if isinstance(mark, int) else UNKNOWN


def check(data: RunData) -> None:
    """Check that the tables are consistent with their scenario and with each other.

    Raises:
        InputError: If a table has an unknown arm, seed or worker, or if rows of `probes` or `workers` are missing or
            duplicated. The table then belongs to another run or is damaged.
    """
    counts: dict[str, pd.Series] = {}
    for name in TABLES:
        piece_counts = []
        for piece in data.pieces(name):
            for problem in _scenario_mismatches(name, piece, data.scenario):
                raise InputError(f"{name}.parquet does not match scenario.yaml: {problem}")
            if name in ("probes", "workers"):
                piece_counts.append(piece.groupby(RUN)["time_s"].count())
        if piece_counts:
            counts[name] = (
                piece_counts[0] if len(piece_counts) == 1 else pd.concat(piece_counts).groupby(level=RUN).sum()
            )

    probe_counts = counts["probes"]
    row_counts = counts["workers"]
    for arm, seed in probe_counts.index.union(row_counts.index):
        probes = int(probe_counts.get((arm, seed), 0))
        workers = data.scenario.arms[arm].workers
        if row_counts.get((arm, seed), 0) != probes * workers:
            details = f"arm {arm!r} with seed {seed}, and probes.parquet has {probes} probes of {workers} workers"
            raise InputError(f"workers.parquet does not have one row per worker and probe for {details}")

    if not _is_in_order(data, "probes", ["time_s"]) and data.probes.duplicated([*RUN, "time_s"]).any():
        raise InputError("probes.parquet has two rows for the same time")
    keys = ["time_s", "worker"]
    if not _is_in_order(data, "workers", keys) and data.workers.duplicated([*RUN, *keys]).any():
        raise InputError("workers.parquet has two rows for the same worker at the same time")


def _is_in_order(data: RunData, table: str, by: Sequence[str]) -> bool:
    """Return whether the rows of each task are contiguous and strictly increasing in the columns `by`.

    gossim writes tables in this order, which rules out duplicates without loading the whole table. A file that another
    program wrote may have a different order.
    """
    seen_tasks: set[tuple[str, int]] = set()
    last: pd.DataFrame | None = None
    for piece in data.pieces(table, [*RUN, *by]):
        rows = piece if last is None else pd.concat([last, piece], ignore_index=True)
        if rows.empty:
            continue

        arms, seeds = (rows[name].to_numpy() for name in RUN)
        task_changes = (arms[1:] != arms[:-1]) | (seeds[1:] != seeds[:-1])
        increases = np.zeros(len(rows) - 1, dtype=bool)
        for name in reversed(by):
            values = rows[name].to_numpy()
            increases = (values[1:] > values[:-1]) | ((values[1:] == values[:-1]) & increases)
        if not (task_changes | increases).all():
            return False

        new = [
            (arms[index], seeds[index]) for index in (*([0] if last is None else []), *np.flatnonzero(task_changes) + 1)
        ]
        if len({*new, *seen_tasks}) < len(new) + len(seen_tasks):
            return False
        seen_tasks |= {*new}
        last = rows.iloc[-1:]
    return True


def _scenario_mismatches(name: str, frame: pd.DataFrame, scenario: Scenario) -> Iterator[str]:
    if frame.empty:  # most runs leave several tables empty, and pandas is slow to find that out
        return
    yield from (f"there is no arm {arm!r}" for arm in frame["arm"].unique() if arm not in scenario.arms)
    seeds = frame["seed"].unique()
    yield from (f"there is no seed {seed}" for seed in seeds if int(seed) not in scenario.seeds)
    # Servers also log, and an arm with fewer workers than sites is scored on every site.
    if name not in ("probes", "logs", "sites") and "worker" in frame:
        of_workers = (
            frame[frame["activity"] != "message"] if "activity" in frame else frame
        )  # servers also send messages
        for arm, indices in of_workers.groupby("arm")["worker"]:
            workers = scenario.arms[str(arm)].workers
            if indices.min() < 0 or indices.max() >= workers:
                yield f"arm {arm!r} has {workers} workers, but the table has worker {indices.max()}"
