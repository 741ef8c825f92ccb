"""The folder `earlier/` of a directory, with the work that it held before, numbered from 1."""

from __future__ import annotations

import os
from pathlib import Path

from ..files.atomic import link, make_folder, rename
from ..files.guards import path_errors, reject_symlinks
from .run_directory import EARLIER, TRIALS, RunDirectory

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


def next_earlier(path: Path) -> Path:
    """Return the folder in which a directory keeps the next work that is replaced. It does not exist yet."""
    reject_symlinks(path / EARLIER)
    number = 1 + max((int(run.name) for run in earlier_runs(path)), default=0)
    return path / EARLIER / str(number)


def keep_files(path: Path, *patterns: str) -> Path:
    """Keep the matching files of a directory in a new folder of `earlier/`, and return it. They also stay in place."""
    kept = next_earlier(path)
    for pattern in patterns:
        for file in path.glob(pattern):
            if file.is_file() and not file.is_symlink():
                link(file, kept / file.relative_to(path))
    return kept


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
        kept = next_earlier(directory.path)
        rename(moving, kept)
    return kept


def finish_moving(directory: RunDirectory) -> None:
    """Finish a move that a kill has interrupted."""
    moving = directory.path / EARLIER / MOVING
    if os.path.isfile(moving / "manifest.json") or os.path.isdir(moving / TRIALS):
        move_to_earlier(directory)
