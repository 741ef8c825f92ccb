"""The paths of the files of a run. None of them leads out of the run's directory."""

from __future__ import annotations

import stat
from pathlib import Path

from ..errors import InputError
from ..files.guards import path_errors, reject_special_file
from . import manifest as manifests
from .columns import TABLES

COMPARED_WITH = "compared_with_"


class RunPaths:
    """The paths of the files of one run, in the directory `path`."""

    def __init__(self, path: Path):
        self.path = path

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
        own = {"manifest.json", "scenario.yaml", *(f"{name}.parquet" for name in TABLES)}
        if path.name in own and cls(path.resolve().parent)._status():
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
        if not self._is_own(path):
            raise InputError(f"{path}: is not a file of this directory, and is not followed out of it")
        return path

    def _is_own(self, path: Path) -> bool:
        """Return whether `path` is a file in this directory, or does not exist."""
        with path_errors(self.path):
            try:
                found = path.resolve(strict=True)
            except FileNotFoundError:
                return not path.is_symlink()
            except RuntimeError:  # a circle of links
                return False
            return found.is_relative_to(self.path.resolve()) and stat.S_ISREG(found.stat().st_mode)

    def _status(self) -> str | None:
        """Return the status in the manifest, or None without a manifest."""
        path = self._manifest_file()
        return manifests.status(path) if path else None

    def _manifest_file(self) -> Path | None:
        """Return the path of manifest.json, or None if it leads out of the directory or cannot be read."""
        path = self.path / "manifest.json"
        try:
            return path if self._is_own(path) else None
        except InputError:
            return None
