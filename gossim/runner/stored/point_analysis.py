"""What a sweep keeps of the run at each point. It is stored, because finding it can take as long as a small run."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from ..._version import __version__
from ...analysis.measures import learning, records, shares
from ...analysis.measures.diagnosis import late_warnings
from ...analysis.measures.records import ArmDiagnostics
from ...analysis.measures.run import diagnostics_at_point, measure_run
from ...base.errors import InputError
from ...base.files.atomic import make_folder, write_text
from ...base.files.json_files import read_mapping
from ...scenario.scenario import Scenario
from ...tables.columns import TABLES
from ...tables.consistency import digest
from ...tables.run_data import RunData
from ...tables.run_directory import RunDirectory
from .sweep_table import point_rows

FOLDER = "analysed"

RECORDS = {
    name: kind
    for module in (records, shares, learning)
    for name, kind in vars(module).items()
    if isinstance(kind, type) and issubclass(kind, tuple)
}
"""The classes that a stored analysis can name. Unlike a pickle, it runs no other code."""


class PointAnalysis(NamedTuple):
    """The `rows` of a point in the table, the `diagnostics` of each arm, and the `warnings` that only its run gave."""

    rows: list[dict[str, Any]]
    diagnostics: dict[str, ArmDiagnostics]
    warnings: list[str]

    @classmethod
    def of(cls, scenario: Scenario, results: RunData) -> PointAnalysis:
        run = measure_run(results)
        return cls(point_rows(scenario, run), diagnostics_at_point(run), late_warnings(results))


def store_analysis(analysis: PointAnalysis, run: RunDirectory, scenario: Scenario) -> None:
    """Store the analysis of a finished run. One that holds an unknown type is not stored, and so is found again."""
    with suppress(TypeError):
        content = json.dumps({"of": _fingerprint(run, scenario), "analysis": _encoded(list(analysis))})
        make_folder(_file_of(run).parent)
        write_text(_file_of(run), content)


def stored_analysis(run: RunDirectory, scenario: Scenario) -> PointAnalysis | None:
    """Return the stored analysis of a run, or None if it is missing, damaged, or that of other files."""
    with suppress(InputError, OSError, KeyError, TypeError, ValueError):
        content = read_mapping(_file_of(run))
        if content["of"] == _fingerprint(run, scenario):
            return PointAnalysis(*_decoded(content["analysis"]))
    return None


def _file_of(run: RunDirectory) -> Path:
    return run.path.parents[1] / FOLDER / f"{run.path.name}.json"


def _fingerprint(run: RunDirectory, scenario: Scenario) -> str:
    """Return the digest of all that the analysis depends on."""
    files = [run.checked_path(f"{name}.parquet") for name in TABLES]
    tables = [digest(file) if file.exists() else None for file in files]
    parts = [__version__, scenario.to_yaml(), run.manifest()["runs"], tables]
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()


def _encoded(value: Any) -> Any:
    """Return a value for JSON. All but lists and plain scalars become a mapping from their type to their content."""
    if isinstance(value, np.ndarray | np.generic):
        return {"numpy": [value.dtype.name, value.tolist()]}
    if isinstance(value, list):
        return list(map(_encoded, value))
    if isinstance(value, Mapping):
        return {"dict": [[_encoded(key), _encoded(inner)] for key, inner in value.items()]}
    if isinstance(value, tuple):
        return {type(value).__name__: list(map(_encoded, value))}
    return value


def _decoded(stored: Any) -> Any:
    if isinstance(stored, list):
        return list(map(_decoded, stored))
    if not isinstance(stored, dict):
        return stored

    ((kind, content),) = stored.items()
    if kind == "numpy":
        dtype, numbers = content
        return np.array(numbers, dtype)[()]
    if kind == "dict":
        return dict(_decoded(content))
    if kind == "tuple":
        return tuple(_decoded(content))
    return RECORDS[kind](*_decoded(content))
