"""A run directory: the files of one run on the disk."""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import stat
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pandas as pd

from ..errors import InputError
from ..files import trust
from ..files.atomic import atomic_path, drafts, write_text
from ..files.guards import path_errors, reject_special_file, reject_symlinks, require_writable
from ..files.lock import LOCK, locked
from ..scenario.scenario import Scenario, load
from ..scenario.warnings import log_warnings
from . import manifest as manifests
from . import parquet
from .columns import TABLES
from .frames import table, with_metrics
from .parts import Parts
from .run_data import RunData
from .stored_table import StoredTable, rows_of_runs

COMPARED_WITH = "compared_with_"


Tables = Mapping[str, Iterable[pd.DataFrame]]
"""The tables of a run by name, each as frames to be joined."""

TRIALS = "trials"
"""The folder with the trial runs of `gossim tune`, which exists before the final run."""

LOOKS, RETRY_PAUSE_S = 20, 0.05
"""How often, and with which pause, reading is repeated if tables and manifest do not belong together because they are
being replaced.
"""


MarkedTables = Mapping[str, tuple[pd.DataFrame | StoredTable, int]]
"""The tables of a run by name, each with its mark, as `read_table` returns them."""

SCENARIO = "scenario.yaml"

HASHED_BYTES = 2**22
"""How much of a file's end is hashed. Most tables are shorter. The end of a longer one has its last rows, and the sizes
and extreme values of all columns.
"""


class RunDirectory:
    """The files of one run. Each is written completely or not at all, the tables first and then the manifest.

    The manifest lists the arms and seeds whose rows the tables hold. After a kill between two files, tables may have
    more rows, which are ignored when they are read. Nothing is written or read through a symbolic link in the
    directory.

    Args:
        path: The directory.
        lasting: Whether tables survive a power cut. This costs some milliseconds per table.
    """

    def __init__(self, path: Path, lasting: bool = True):
        self.path = path
        self.lasting = lasting
        self._reserved = False

    @property
    def figures(self) -> Path:
        return self.path / "figures"

    @classmethod
    def reject_figure_folder(cls, folder: Path) -> None:
        """Raise InputError if figures in `folder` would replace those of a run, or be among its tables."""
        inside = folder.resolve()
        if any(cls(run)._status() for run in (inside, inside.parent if inside.name == "figures" else inside)):
            raise InputError(f"--out {folder}: is where a run keeps its own files; choose another directory")

    @classmethod
    def reject_run_file(cls, path: Path) -> None:
        """Raise InputError if writing to `path` would replace a file of a run, or a device."""
        reject_special_file(path)
        run_files = {"manifest.json", "scenario.yaml", *(f"{name}.parquet" for name in TABLES)}
        if path.name in run_files and cls(path.resolve().parent)._status():
            raise InputError(f"--out {path}: is a file of a run's own; choose another")

    def compared_with(self, name: str) -> Path:
        """Return the directory for the figures that compare this run with the run `name`."""
        return self.figures / f"{COMPARED_WITH}{name.replace('/', '_')}"

    @property
    def trace(self) -> Path:
        return self.path / "trace.json"

    @property
    def logs(self) -> Path:
        """The folder for the files of trackers."""
        return self.path / "logs"

    @property
    def report(self) -> Path:
        return self.path / "report.html"

    def own(self, name: str) -> Path:
        """Return the path of a file. Raises InputError if it leads out of the directory, or is not a file."""
        path = self.path / name
        if not self._is_inside(path):
            raise InputError(f"{path}: is not a file of this directory, and is not followed out of it")
        return path

    def _is_inside(self, path: Path) -> bool:
        """Return whether `path` is a file in this directory, or does not exist."""
        with path_errors(self.path):
            try:
                resolved = path.resolve(strict=True)
            except FileNotFoundError:
                return not path.is_symlink()
            except RuntimeError:  # a circle of links
                return False
            return resolved.is_relative_to(self.path.resolve()) and stat.S_ISREG(resolved.stat().st_mode)

    def _status(self) -> str | None:
        """Return the status in the manifest, or None without a manifest."""
        path = self._manifest_file()
        return manifests.status(path) if path else None

    def _manifest_file(self) -> Path | None:
        """Return the path of manifest.json, or None if it leads out of the directory or cannot be read."""
        path = self.path / "manifest.json"
        try:
            return path if self._is_inside(path) else None
        except InputError:
            return None

    @contextmanager
    def reserved(self, create: bool = True) -> Iterator[None]:
        """Keep other threads and processes from writing here until the `with` block ends.

        With `create`, create the directory if necessary. Raises InputError if another process is writing here.
        """
        if self._reserved:
            yield
            return
        with ExitStack() as lock:
            with path_errors(self.path):
                if create:
                    self.path.mkdir(parents=True, exist_ok=True)
                lock.enter_context(locked(self.path))
            self._reserved = True
            try:
                yield
            finally:
                self._reserved = False

    def require_usable(self) -> None:
        """Raise InputError if no run can be written here, even if the one that is here may be replaced."""
        with path_errors(self.path):
            require_writable(self.path)
            folder = next(filter(Path.exists, [self.path, *self.path.absolute().parents]), None)
        if folder is None:
            raise InputError(f"{self.path}: cannot be created: there is no drive {self.path.drive}")
        if folder != self.path and not (folder.is_dir() and os.access(folder, os.W_OK)):
            raise InputError(f"{self.path}: cannot be made, for {folder} is no directory one may write to")
        if not self.path.exists():
            return
        if not self.path.is_dir():
            raise InputError(f"{self.path}: is not a directory; choose another with --out")
        if self._status() is None and self._has_other_files():
            raise InputError(f"{self.path}: holds other files and no run; choose another directory with --out")
        if (self.path / LOCK).exists():
            with self.reserved():
                pass
        reject_symlinks(self.figures)

    def _has_other_files(self) -> bool:
        """Return whether there is anything but the remains of a killed gossim."""
        with path_errors(self.path):
            leftovers = {self.path / LOCK, self.path / TRIALS, *drafts(self.path)}
            return any(path not in leftovers for path in self.path.iterdir())

    def begin(self, scenario: Scenario, manifest: Mapping[str, Any]) -> None:
        """Prepare the directory for a new run, and delete what an earlier one left. Raises InputError.

        There are no tables until a task has ended.
        """
        with path_errors(self.path):
            reject_symlinks(self.figures)
            if self.figures.exists() and not self.figures.is_dir():
                raise InputError(f"{self.figures}: cannot be written to, because it is not a directory")
            # From here on, remains of an earlier run cannot be mistaken for this one, nor this one for other files.
            self.write_manifest({**manifest, "recorded": None})
            self.figures.mkdir(exist_ok=True)
            self._clear()
            write_text(self.path / SCENARIO, scenario.to_yaml(), self.lasting)
            self.write_manifest(manifest)

    def go_on(self, manifest: Mapping[str, Any], tables: Tables) -> None:
        """Prepare the directory to continue the same run, of which `tables` are known. Raises InputError."""
        with path_errors(self.path):
            reject_symlinks(self.figures)
            self.figures.mkdir(parents=True, exist_ok=True)
            for path in drafts(self.path):
                path.unlink(missing_ok=True)
            self.write_manifest(manifest)  # first, because the tables still hold rows of arms that start again
            self.write(manifest, tables)

    def _clear(self) -> None:
        """Delete what an earlier run has written, and temporary files. Links are deleted, but not their targets."""
        folders = [self.figures, *(f for f in self.figures.glob(f"{COMPARED_WITH}*") if not f.is_symlink())]
        for folder in (folder for folder in folders if folder.is_dir()):
            for path in [*folder.glob("*.png"), *folder.glob("*.svg"), *folder.glob("*.pdf"), *drafts(folder)]:
                if path.is_symlink() or path.is_file():
                    path.unlink()
        for path in (self.trace, self.report, *(self.path / f"{name}.parquet" for name in TABLES), *drafts(self.path)):
            path.unlink(missing_ok=True)
        if self.logs.is_symlink():
            self.logs.unlink()
        elif self.logs.is_dir():
            shutil.rmtree(self.logs)
        self.parts("").clear()

    @property
    def begun(self) -> dict[str, Any] | None:
        """Return the manifest of the run that is here, finished or not, or None if no run has recorded anything."""
        if self._status() is None:
            return None
        manifest = self.manifest()
        return None if manifest.get("recorded", 0) is None else manifest

    def parts(self, identity: str) -> Parts:
        """Return the files with which an unfinished run with this identity can continue."""
        return Parts(self.path / "unfinished", identity, self.lasting)

    def write_manifest(self, manifest: Mapping[str, Any]) -> None:
        """Replace only the manifest."""
        write_text(self.path / "manifest.json", _json(manifest), self.lasting)

    def write(self, manifest: Mapping[str, Any], tables: Tables) -> dict[str, str]:
        """Replace tables and manifest together. All are written before the first is replaced; the manifest comes last.

        Each table also states the number that the manifest calls `recorded`.

        Returns:
            The digests of the scenario and the tables, which the manifest has as `files`.
        """
        finished = manifest["status"] != "running"  # until then, the tables can be rebuilt from the parts
        with ExitStack() as replacements:  # the files are replaced in reverse order
            temporary_manifest = replacements.enter_context(atomic_path(self.path / "manifest.json", self.lasting))
            files = {SCENARIO: digest(self.path / SCENARIO)}
            for name in tables:
                temporary = replacements.enter_context(
                    atomic_path(self.path / f"{name}.parquet", self.lasting and finished)
                )
                parquet.write_table(tables[name], temporary, manifest["recorded"])
                files[f"{name}.parquet"] = digest(temporary)
            temporary_manifest.write_text(_json({**manifest, "files": files}), encoding="utf-8", newline="\n")
        return files

    def table(self, name: str) -> pd.DataFrame | StoredTable:
        """Return the table `name`, which stays on the disk if it is long. Raises InputError."""
        try:
            return parquet.read_table(name, self.own(f"{name}.parquet"))[0]
        except InputError as error:
            raise InputError(f"{self.path}: {error}") from None

    def manifest(self) -> dict[str, Any]:
        """Read manifest.json. Raises InputError, also if it is missing."""
        path = self._manifest_file()
        if path:
            manifests.require_supported_version(path)
        if path is None or manifests.status(path) is None:
            raise InputError(f"{self.path}: is not a run directory (it has no readable manifest.json)")
        return manifests.read_manifest(path)

    def read(self, imports: bool = False) -> RunData:
        """Return the results of the run. Raises InputError.

        With `imports`, your own algorithms that its scenario names are imported. The files that it names are not
        opened. A file that another run wrote, or a person, causes a warning.
        """
        for attempt in range(LOOKS):
            if attempt:
                time.sleep(RETRY_PAUSE_S)
            manifest = self.manifest()
            recorded = manifest.get("recorded", parquet.UNKNOWN)
            if recorded is None:
                continue
            if recorded == 0 and not manifest["runs"]:
                return self._checked(manifest, {name: table(name, []) for name in TABLES}, imports)
            try:
                tables = {
                    name: parquet.read_table(
                        name, self.own(f"{name}.parquet"), manifests.may_be_missing(manifest, name)
                    )
                    for name in TABLES
                }
            except InputError as error:
                raise InputError(f"{self.path}: {error}") from None
            if (consistent := consistent_tables(manifest, tables)) is None:
                continue
            changed = modified_files(self.path, manifest, tables)
            if changed and attempt < LOOKS - 1 and self._may_change(manifest):
                continue
            data = self._checked(manifest, consistent, imports)
            if changed:
                rule = "is not as this run wrote it; if another run wrote it, these results are not of one run"
                log_warnings([f"{self.path}: {', '.join(changed)} {rule}"])
            return data
        if recorded is None:
            raise InputError(f"{self.path}: the run was stopped before it recorded anything; run it again")
        raise InputError(f"{self.path}: cannot be read: its tables are older than manifest.json; run it again")

    def _may_change(self, manifest: dict[str, Any]) -> bool:
        """Return whether a process may still be writing here, after it wrote this manifest."""
        return manifest["status"] == "running" or _json(manifest) != _json(self.manifest())

    def _checked(self, manifest: dict[str, Any], tables: dict[str, Any], imports: bool) -> RunData:
        """Return the results if scenario, manifest and tables belong to one run."""
        path = self.own(SCENARIO)
        with trust.trusting(trust.Trust(imports=imports, files=False)):
            scenario = load(path)
        if unknown := manifests.unknown_tasks(manifest, scenario.arms, scenario.seeds):
            raise InputError(f"{self.path}: manifest.json does not fit scenario.yaml: there is no {unknown[0]}")
        try:
            tables["probes"] = _with_metrics(tables["probes"], scenario.metric_columns)
            data = RunData(scenario=scenario, manifest=manifest, **tables)
            parquet.check(data)
        except InputError as error:
            raise InputError(f"{self.path}: {error}") from None
        return data

    def read_recorded(self, imports: bool = False) -> RunData:
        """Return the results of the run. Raises InputError, also if the run recorded nothing."""
        data = self.read(imports)
        if data.is_empty:
            raise InputError(f"{self.path}: the run was stopped before it recorded anything")
        return data


def _with_metrics(probes: pd.DataFrame | StoredTable, metrics: Sequence[str]) -> pd.DataFrame | StoredTable:
    """Return the probes with exactly these metrics. A long table stays on the disk if it has their columns."""
    if isinstance(probes, pd.DataFrame):
        return with_metrics(probes, metrics)
    first = next(probes.pieces())
    return probes if list(with_metrics(first, metrics)) == list(first) else with_metrics(probes.frame(), metrics)


def _json(manifest: Mapping[str, Any]) -> str:
    return json.dumps(manifest, indent=2, ensure_ascii=False) + "\n"


def digest(path: Path) -> str:
    """Return the SHA-256 of the last HASHED_BYTES bytes of a file, which takes no time even if it has gigabytes."""
    with path.open("rb") as file:
        file.seek(max(0, path.stat().st_size - HASHED_BYTES))
        return hashlib.sha256(file.read()).hexdigest()


def modified_files(folder: Path, manifest: Mapping[str, Any], tables: MarkedTables) -> list[str]:
    """Return the files in `folder` that are not those of the manifest, because another run wrote them, or a person.

    After a kill, tables may be newer than the manifest, and are then not compared. Neither are the files of earlier
    versions, whose manifests have no digests.
    """
    recorded, written = manifest.get("recorded", parquet.UNKNOWN), manifest.get("files") or {}
    newer = {f"{name}.parquet" for name, (_, mark) in tables.items() if mark > recorded}
    names = [SCENARIO, *(f"{name}.parquet" for name in TABLES)]
    compared = [name for name in names if name in written and (name not in newer or manifest["status"] == "complete")]
    return [name for name in compared if (folder / name).is_file() and digest(folder / name) != written[name]]


def consistent_tables(manifest: Mapping[str, Any], tables: MarkedTables) -> dict[str, Any] | None:
    """Return the tables with only the rows that the manifest describes, or None if a table lacks some.

    The manifest is written last. So tables may be longer, if they are read before that, or after a kill in between.
    """
    recorded = manifest.get("recorded", parquet.UNKNOWN)
    if any(mark not in (parquet.UNKNOWN, recorded) and mark < recorded for _, mark in tables.values()):
        return None
    tasks = {(entry["arm"], entry["seed"]) for entry in manifest["runs"][:recorded]}
    newer = {name for name, (_, mark) in tables.items() if recorded != parquet.UNKNOWN and mark > recorded}
    return {name: _only(rows, tasks) if name in newer else rows for name, (rows, _) in tables.items()}


def _only(rows: pd.DataFrame | StoredTable, runs: set[tuple[str, int]]) -> pd.DataFrame | StoredTable:
    return rows.only(runs) if isinstance(rows, StoredTable) else rows_of_runs(rows, runs)
