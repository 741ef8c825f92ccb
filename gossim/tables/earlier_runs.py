"""The folder `earlier/` of a run directory, with the runs that it held before, numbered from 1."""

from __future__ import annotations

import os
from pathlib import Path

from ..files.atomic import make_folder, rename
from ..files.guards import path_errors, reject_symlinks
from .run_directory import EARLIER, RunDirectory

MOVING = "moving"
"""The folder that gets a number once it has all files. After a kill, the next command finishes the move."""


def earlier_runs(path: Path) -> list[Path]:
    """Return the earlier runs of a run directory, the latest first."""
    folder = path / EARLIER
    if not os.path.isdir(folder) or folder.is_symlink():
        return []
    with path_errors(folder):
        runs = [run for run in folder.iterdir() if run.name.isdecimal() and not run.is_symlink()]
    return sorted(runs, key=lambda run: int(run.name), reverse=True)


def move_to_earlier(directory: RunDirectory) -> Path:
    """Move the run into `earlier/`, and return its new path. Other files stay. Raises InputError."""
    moving = directory.path / EARLIER / MOVING
    directory.require_usable()
    reject_symlinks(moving.parent, moving)
    with directory.reserved():
        make_folder(moving)
        for path in directory.own_paths():
            if os.path.lexists(path):
                rename(path, moving / path.name)
        number = 1 + max((int(run.name) for run in earlier_runs(directory.path)), default=0)
        kept = moving.with_name(str(number))
        rename(moving, kept)
    return kept


def finish_moving(directory: RunDirectory) -> None:
    """Finish a move that a kill has interrupted."""
    if os.path.isfile(directory.path / EARLIER / MOVING / "manifest.json"):
        move_to_earlier(directory)
