"""Check that the files of a run belong together, and are as gossim wrote them."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pandas as pd

from ..base.errors import InputError
from ..base.files import trust
from ..base.files.json_files import damaged
from ..scenario.question import without_question
from ..scenario.yaml_file import read_scenario
from . import parquet
from .columns import TABLES
from .migrations import former_scenario_digest
from .own_files import (
    SCENARIO,
)
from .stored_table import StoredTable, rows_of_runs

MarkedTables = Mapping[str, tuple[pd.DataFrame | StoredTable, int]]
"""The tables of a run by name, each with its mark, as returned by `parquet.read_table`."""

HASHED_BYTES = 2**22
"""The number of bytes that are hashed at the end of a file.

Most tables are shorter. The end of a longer table contains its last rows and the Parquet footer, which has the sizes
and extreme values of all columns.
"""


def stored_content(file: Path) -> dict[str, Any]:
    """Return the content of a stored scenario as it is written. Raises InputError."""
    with trust.trusting(trust.Trust(imports=False, files=False)):
        content = read_scenario(file)
    if not isinstance(content, dict):
        raise damaged(file, "it must be a mapping of keys to values")
    return content


def digest(path: Path) -> str:
    """Return the SHA-256 of the last `HASHED_BYTES` bytes of a table, or of a scenario's content without its question.

    Raises:
        InputError: If the scenario cannot be read.
    """
    if path.name == SCENARIO:
        content = without_question(stored_content(path))
        return hashlib.sha256(json.dumps(content).encode()).hexdigest()

    with path.open("rb") as file:
        file.seek(max(0, path.stat().st_size - HASHED_BYTES))
        return hashlib.sha256(file.read()).hexdigest()


def has_digest(path: Path, written: str) -> bool:
    """Return whether a file has the digest that the manifest has recorded for it."""
    try:
        return written == digest(path) or (
            path.name == SCENARIO and written == former_scenario_digest(path.read_bytes())
        )
    except InputError:
        return False


def modified_files(folder: Path, manifest: Mapping[str, Any], tables: MarkedTables) -> list[str]:
    """Return the names of the files in `folder` whose hashes differ from those in the manifest.

    Tables of an unfinished run that are newer than the manifest are skipped, because a killed process may leave them.
    So are the files for which the manifest has no hash.
    """
    recorded = manifest.get("recorded", parquet.UNKNOWN)
    written = manifest.get("files") or {}
    newer = {f"{name}.parquet" for name, (_, mark) in tables.items() if mark > recorded}
    names = [SCENARIO, *(f"{name}.parquet" for name in TABLES)]
    compared = [name for name in names if name in written and (name not in newer or manifest["status"] == "complete")]
    return [name for name in compared if (folder / name).is_file() and not has_digest(folder / name, written[name])]


def consistent_tables(manifest: Mapping[str, Any], tables: MarkedTables) -> dict[str, Any] | None:
    """Return the tables restricted to the tasks in the manifest, or None if a table is older than it.

    The manifest is written last. A table therefore has additional rows if it is read before the manifest is replaced,
    or if the process was killed in between.
    """
    recorded = manifest.get("recorded", parquet.UNKNOWN)
    if any(mark not in (parquet.UNKNOWN, recorded) and mark < recorded for _, mark in tables.values()):
        return None
    tasks = {(entry["arm"], entry["seed"]) for entry in manifest["runs"][:recorded]}
    newer = {name for name, (_, mark) in tables.items() if recorded != parquet.UNKNOWN and mark > recorded}
    return {name: _select_runs(rows, tasks) if name in newer else rows for name, (rows, _) in tables.items()}


def _select_runs(rows: pd.DataFrame | StoredTable, tasks: set[tuple[str, int]]) -> pd.DataFrame | StoredTable:
    return rows.only(tasks) if isinstance(rows, StoredTable) else rows_of_runs(rows, tasks)
