"""The safetensors files of trained models, in a run directory or in memory."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from ..base.errors import InputError
from ..base.files.atomic import atomic_path
from ..base.files.guards import path_errors, reject_symlinks

FOLDER = "models"

MAX_NAME_LENGTH = 60
"""The number of characters of an arm's name that the name of its folder keeps."""

Models = Mapping[int | None, bytes]
"""The contents of one task's files: the scored model under the key None, and local models by worker."""

MODEL_FILE = re.compile(r"\d+_[^/]*/seed_\d+/(mean|worker_\d+|\.(mean|worker_\d+)-\w{8})\.safetensors")
"""Matches the paths that gossim writes within `FOLDER`, including temporary files."""


def relative_path(arm_index: int, arm: str, seed: int, worker: int | None) -> Path:
    """Return the path of a model within a run directory.

    The folder starts with `arm_index`, because a file system may not tell all names of arms apart.
    """
    name = re.sub(r"[^A-Za-z0-9_.-]", "_", arm)[:MAX_NAME_LENGTH].rstrip(".")
    stem = "mean" if worker is None else f"worker_{worker}"
    return Path(FOLDER, f"{arm_index}_{name}", f"seed_{seed}", f"{stem}.safetensors")


@dataclass(frozen=True)
class ModelFiles:
    """The saved models of a run.

    Attributes:
        directory: The run directory, or None if the files are kept `in_memory`.
        lasting: Whether to flush files to disk, so that they survive a power failure.
        in_memory: The content of each file, by its relative path.
    """

    directory: Path | None = None
    lasting: bool = True
    in_memory: dict[Path, bytes] = field(default_factory=dict, repr=False)

    def write(self, arm_index: int, arm: str, seed: int, models: Models) -> None:
        """Store the models of a task. Raises OSError, or InputError instead of following a symbolic link."""
        for worker, content in models.items():
            relative = relative_path(arm_index, arm, seed, worker)
            if self.directory is None:
                self.in_memory[relative] = content
                continue
            path = self.path(relative)
            path.parent.mkdir(parents=True, exist_ok=True)
            with atomic_path(path, self.lasting) as temporary:
                temporary.write_bytes(content)

    def path(self, relative: Path) -> Path:
        """Return the path of a file. Raises InputError if there is no directory, or a symbolic link on the way."""
        if self.directory is None:
            raise InputError("the models of this run are in memory; give `out` to gossim.run to have them in files")
        reject_symlinks(*(self.directory / part for part in (relative, *relative.parents[:-1])))
        return self.directory / relative

    def read(self, relative: Path) -> bytes:
        """Return the content of a file. Raises InputError."""
        if relative in self.in_memory:
            return self.in_memory[relative]
        path = self.path(relative)
        if not path.is_file():
            raise InputError(f"{path}: is missing; run again with --force to restore it")
        with path_errors(path):
            return path.read_bytes()

    def holds(self, path: Path) -> bool:
        """Return whether `path` leads to a file that `clear` deletes."""
        if self.directory is None or not (path := path.resolve()).is_relative_to(self.directory.resolve() / FOLDER):
            return False
        return bool(MODEL_FILE.fullmatch(path.relative_to(self.directory.resolve() / FOLDER).as_posix()))

    def clear(self) -> None:
        """Delete the models of an earlier run, and the folders that become empty. Other files are kept."""
        if self.directory is None or not (folder := self.directory / FOLDER).is_dir() or folder.is_symlink():
            return
        for path in list(folder.glob("*/*/*")):
            is_linked = path.parent.is_symlink() or path.parent.parent.is_symlink()
            if MODEL_FILE.fullmatch(path.relative_to(folder).as_posix()) and not (is_linked or path.is_dir()):
                path.unlink()
                for parent in path.parents[:3]:
                    if not any(parent.iterdir()):
                        parent.rmdir()
