"""The kinds of output directories: which of their files are gossim's, and how to tell that the work has finished."""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from ..base.errors import InputError
from ..base.files.guards import path_errors
from ..base.files.json_files import read_mapping
from ..base.files.written import is_regular
from ..scenario.yaml_file import read_scenario
from .columns import TABLES
from .manifest import FINAL_STATUSES, status
from .migrations import awaited_result, versions_in
from .model_files import FOLDER as MODELS
from .own_files import SCENARIO, SUPERSEDED, TRIALS, TRIALS_TABLE


class Layout(NamedTuple):
    """The files and folders at the top of a directory that one kind of command writes.

    Attributes:
        markers: The names by which the kind is recognized. One of them suffices.
        moved: The names of all other paths, except the `benchmark_folders`.
        copied: Patterns of the files that a command may take as its input. They also stay when the work moves.
        headers: Patterns of the JSON files that record the version of gossim.
        is_finished: Returns whether the work in a directory is complete.
    """

    markers: tuple[str, ...]
    moved: tuple[str, ...]
    copied: tuple[str, ...]
    headers: tuple[str, ...]
    is_finished: Callable[[Path], bool]

    def is_in(self, path: Path) -> bool:
        return any(os.path.lexists(path / name) for name in self.markers)

    def paths_in(self, path: Path) -> list[Path]:
        """Return the existing paths that move with the work in a directory, apart from the markers."""
        paths = [path / name for name in self.moved if os.path.lexists(path / name)]
        return [*paths, *benchmark_folders(path)] if self is RANKING else paths

    def versions(self, path: Path) -> set[str]:
        """Return the versions of gossim that have written the work in a directory."""
        if not self.is_in(path):
            return set()
        return {version for header in _mappings(path, *self.headers) for version in versions_in(header)}


def _mappings(path: Path, *patterns: str) -> Iterator[dict[str, Any]]:
    """Yield the content of the matching JSON files. A damaged one is left to the code that needs it."""
    with path_errors(path):
        files = [file for pattern in patterns for file in sorted(path.glob(pattern))]
    for file in filter(is_regular, files):
        with suppress(InputError):
            yield read_mapping(file)


def _is_finished_run(path: Path) -> bool:
    return status(path / "manifest.json") in FINAL_STATUSES


def _has_all_points(path: Path) -> bool:
    try:
        points = math.prod(map(len, read_scenario(path / "sweep.yaml")["sweep"].values()))
    except (InputError, KeyError, TypeError, AttributeError):
        return False
    return sum(map(_is_finished_run, path.glob("points/*"))) >= points


def benchmark_folders(path: Path) -> list[Path]:
    """Return the folders of a ranking that hold the results of entrants."""
    return [folder for folder in sorted(path.glob("*/")) if not folder.is_symlink() and any(_entries_in(folder))]


def _entries_in(folder: Path) -> Iterator[dict[str, Any]]:
    return (entry for entry in _mappings(folder, "[!.]*.json") if "asked" in entry)


def _has_all_scores(path: Path) -> bool:
    entries = [entry for folder in benchmark_folders(path) for entry in _entries_in(folder)]
    return bool(entries) and all(awaited_result(entry) in entry for entry in entries)


def _has_content(name: str) -> Callable[[Path], bool]:
    return lambda path: is_regular(path / name) and (path / name).stat().st_size > 0


def _of_run(prefix: str) -> tuple[str, ...]:
    return f"{prefix}manifest.json", f"{prefix}{TRIALS}/*/*.json"


RUN = Layout(
    markers=("manifest.json", TRIALS),
    moved=(
        *(f"{name}.parquet" for name in TABLES),
        *(SUPERSEDED, TRIALS_TABLE, "trace.json", "report.html", "figures", "logs", MODELS, "unfinished"),
    ),
    copied=(SCENARIO,),
    headers=_of_run(""),
    is_finished=_is_finished_run,
)

SWEEP = Layout(
    markers=("sweep.yaml",),
    moved=("sweep.parquet", "tasks.json", "probes.json", "analysed", "figures", "report.html", "points"),
    copied=("sweep.yaml",),
    headers=("points/*/manifest.json",),
    is_finished=_has_all_points,
)

TUNED_SWEEP = Layout(
    markers=("tuned_sweep.yaml",),
    moved=("sweep.parquet", "figures", "report.html", "points"),
    copied=(),
    headers=("points/*/run/manifest.json", f"points/*/{TRIALS}/*/*.json"),
    is_finished=_has_content("sweep.parquet"),
)

MAP = Layout(
    markers=("cells",),
    moved=("map.csv", "figures"),
    copied=(),
    headers=("cells/*/*.json", f"cells/*/{TRIALS}/*.json", f"cells/*/{TRIALS}/*/*.json"),
    is_finished=_has_content("map.csv"),
)

RANKING = Layout(
    markers=("rules.json",),
    moved=("ranking.html", "ranking.png"),
    copied=(),
    headers=("rules.json", "*/*.json"),
    is_finished=_has_all_scores,
)

ADVICE = Layout(
    markers=("advice.txt",),
    moved=("report.html", "pilot", "run", "what_if", "16_bit", "timing", "timing_what_if"),
    copied=(SCENARIO, "what_if.yaml", "16_bit.yaml", "timing*.yaml", "*-????????.csv"),
    headers=_of_run("*/"),
    is_finished=_has_content("advice.txt"),
)
