"""The files from which an unfinished run resumes.

Each finished task is stored in one ZIP archive, called a *part*, until the whole run has finished. A running task may
have a checkpoint. A task with many rows also stores them in additional archives, called *pieces*.
"""

from __future__ import annotations

import io
import json
import re
import shutil
import zipfile
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd
from pydantic import ValidationError

from ..base.errors import InputError, RunError
from ..base.files.atomic import TEMPORARY_NAME, atomic_path, delete, make_folder
from ..scenario.inputs.loaded_files import LOADED, Loaded, checked_record
from .columns import OPTIONAL, TABLES
from .frames import table
from .manifest import Entry, TaskEntry
from .model_files import ModelFiles, Models
from .parquet import read_frame, write_table

ABOUT = "about.json"
"""The archive member that holds the identity of the run and, for a finished task, its manifest entry."""

SUFFIX = ".part"

PART_FILE = re.compile(r"\d+-\d+(?:-under-way|-rows-\d+)?\.part")
"""Matches the names of a finished task, of a checkpoint, and of a piece of its tables."""

PROBED = ("probes", "workers", "gaps", "layers", "own_models", "sites", "pairwise", "modes", "parameters")
"""The tables that grow with every probe. The other tables are built when a task stops."""

Frames = dict[str, pd.DataFrame]
"""Tables by name."""


class TablePiece(NamedTuple):
    """An archive that contains rows of some `tables` for one task."""

    parts: Parts
    path: Path
    tables: Collection[str]

    def frame(self, name: str) -> pd.DataFrame:
        """Read the rows of the table `name`. Raises RunError if the file is missing or damaged."""
        members = self.parts.read(self.path, f"{name}.parquet")
        if members is None or not (members or name in OPTIONAL):
            raise RunError(f"{self.path}: the file with recorded results is missing or damaged")
        return frames_in(members, [name])[name]


class RecordedTables(NamedTuple):
    """The tables of one task: the rows in `pieces`, on disk, followed by those in `frames`, in memory.

    `models` holds the task's trained models until they are stored.
    """

    pieces: tuple[TablePiece, ...]
    frames: Frames
    models: Models | None = None

    def of(self, name: str) -> Iterator[pd.DataFrame]:
        """Yield the rows of the table `name`, piece by piece."""
        yield from (piece.frame(name) for piece in self.pieces if name in piece.tables)
        if name in self.frames:
            yield self.frames[name]


class StoredTask(NamedTuple):
    """A finished task: its `entry` in the manifest, and its tables."""

    entry: TaskEntry
    recorded: RecordedTables


class Parts:
    """The folder `unfinished/` of a run directory. Every file in it is written atomically.

    Its content is not trusted: a file from another run, a damaged file or a symbolic link is treated as missing.
    Methods identify a task by its `seed` and by `arm_index`, the index of its arm in the scenario.

    Args:
        folder: The folder. It is created when the first file is written.
        identity: A hash of everything that determines the results of the run. A file with a different identity belongs
            to another run.
        lasting: Whether to flush each file to disk, so that it survives a power failure.
    """

    def __init__(self, folder: Path, identity: str, lasting: bool = True):
        self.folder = folder
        self.identity = identity
        self.lasting = lasting

    def path(self, arm_index: int, seed: int) -> Path:
        """Return the path of the file for a finished task."""
        return self.folder / f"{arm_index}-{seed}{SUFFIX}"

    def checkpoint(self, arm_index: int, seed: int) -> Path:
        """Return the path of the checkpoint of a running task."""
        return self.folder / f"{arm_index}-{seed}-under-way{SUFFIX}"

    def save(self, arm_index: int, part: StoredTask) -> None:
        """Store a finished task, its models first, and delete its checkpoint. Raises OSError."""
        models = ModelFiles(self.folder.parent, self.lasting)
        models.write(arm_index, part.entry["arm"], part.entry["seed"], part.recorded.models or {})
        with self.written(self.path(arm_index, part.entry["seed"])) as archive:
            about = {"identity": self.identity, "entry": part.entry, "pieces": len(part.recorded.pieces)}
            archive.writestr(ABOUT, json.dumps(about))
            put_frames(archive, part.recorded.frames)
        delete(self.checkpoint(arm_index, part.entry["seed"]))

    def load(self, arm_index: int, arm: str, seed: int) -> StoredTask | None:
        """Return a finished task, or None if it has no usable file."""
        archive = self.read(self.path(arm_index, seed))
        if archive is None:
            return None
        try:
            about = json.loads(archive[ABOUT])
            Entry.model_validate(about["entry"])
            frames = frames_in(archive, TABLES)
            pieces = self.pieces(arm_index, arm, seed, int(about["pieces"]))
        except (InputError, ValidationError, KeyError, TypeError, ValueError):
            return None
        entry = about["entry"]
        if pieces is None or (entry["arm"], entry["seed"]) != (arm, seed) or not _belong_to(frames, arm, seed):
            return None
        return StoredTask(entry, RecordedTables(pieces, frames))

    def ended(self, arm_index: int, seed: int) -> TablePiece:
        """Return a handle to the tables in the file of a finished task, which exclude the rows in its pieces."""
        return TablePiece(self, self.path(arm_index, seed), tuple(TABLES))

    def save_piece(self, arm_index: int, seed: int, number: int, frames: Frames) -> TablePiece:
        """Store rows of the `PROBED` tables of a running task as the piece `number`. Raises OSError."""
        piece = self.piece(arm_index, seed, number)
        with self.written(piece.path) as archive:
            archive.writestr(ABOUT, json.dumps({"identity": self.identity}))
            put_frames(archive, frames)
        return piece

    def pieces(self, arm_index: int, arm: str, seed: int, count: int) -> tuple[TablePiece, ...] | None:
        """Return the first `count` pieces of a task, or None if any is unusable. Each is read to validate it."""
        pieces = tuple(self.piece(arm_index, seed, number) for number in range(count))
        try:
            usable = all(_belong_to({name: piece.frame(name) for name in PROBED}, arm, seed) for piece in pieces)
        except (InputError, RunError):
            return None
        return pieces if usable else None

    def piece(self, arm_index: int, seed: int, number: int) -> TablePiece:
        return TablePiece(self, self.path(arm_index, seed).with_stem(f"{arm_index}-{seed}-rows-{number}"), PROBED)

    @contextmanager
    def written(self, path: Path) -> Iterator[zipfile.ZipFile]:
        """Yield an archive to write to. It is moved to `path` once it is complete."""
        make_folder(self.folder)
        with atomic_path(path, self.lasting) as temporary, zipfile.ZipFile(temporary, "w") as archive:
            yield archive

    def read(self, path: Path, member: str | None = None, without: str | None = None) -> dict[str, bytes] | None:
        """Return the members of an archive: all, only `member`, or all `without` one.

        Returns None if the archive is unusable or from another run.
        """
        if self.folder.is_symlink() or path.is_symlink() or not path.is_file():
            return None

        try:
            with zipfile.ZipFile(path) as archive:
                about = json.loads(archive.read(ABOUT))
                if not isinstance(about, Mapping) or about.get("identity") != self.identity:
                    return None
                if any(member.compress_type != zipfile.ZIP_STORED for member in archive.infolist()):
                    return None  # gossim never compresses members, and a ZIP bomb could expand to terabytes
                if without is not None and archive.testzip() is not None:
                    return None  # the caller streams that member, and may stop before its checksum is verified
                names = [name for name in archive.namelist() if member in (None, name) and name != without]
                return {name: archive.read(name) for name in names}
        except (OSError, ValueError, zipfile.BadZipFile, KeyError):
            return None

    def take_checkpoint(self, arm_index: int, seed: int, other: Parts, other_index: int) -> None:
        """Copy the checkpoint of the same task in another run, with its pieces, if it is further. Raises OSError."""
        theirs = other.about(other.checkpoint(other_index, seed))
        ours = self.about(self.checkpoint(arm_index, seed))
        with suppress(KeyError, TypeError, zipfile.BadZipFile):  # it has none, or a damaged one
            if ours and (ours["windows"], ours["seconds"]) >= (theirs["windows"], theirs["seconds"]):
                return
            numbers = range(theirs["pieces"])
            delete(self.checkpoint(arm_index, seed))
            for number in numbers:
                self._copy(other, other.piece(other_index, seed, number).path, self.piece(arm_index, seed, number).path)
            self._copy(other, other.checkpoint(other_index, seed), self.checkpoint(arm_index, seed))

    def about(self, path: Path) -> dict[str, Any]:
        """Return the member `ABOUT` of an archive, which is empty if the archive is unusable."""
        members = self.read(path, ABOUT)
        return dict(json.loads(members[ABOUT])) if members else {}

    def _copy(self, other: Parts, path: Path, target: Path) -> None:
        """Copy an archive of another run, and give it this run's identity."""
        about = other.about(path)
        if not about:
            raise zipfile.BadZipFile(path)
        with zipfile.ZipFile(path) as source, self.written(target) as archive:
            archive.writestr(ABOUT, json.dumps(about | {"identity": self.identity}))
            for name in source.namelist():
                if name != ABOUT:
                    with source.open(name) as member, archive.open(name, "w", force_zip64=True) as copy:
                        shutil.copyfileobj(member, copy)

    def loaded(self) -> Iterator[Loaded]:
        """Yield the record of the user's files from each finished task and checkpoint, whatever its identity."""
        for path in sorted(self.folder.glob(f"[0-9]*{SUFFIX}")):
            if self.folder.is_symlink() or path.is_symlink() or not path.is_file():
                continue
            damage = OSError, ValueError, zipfile.BadZipFile, KeyError, AttributeError
            with suppress(*damage), zipfile.ZipFile(path) as archive:
                about = json.loads(archive.read(ABOUT))
                yield checked_record(about.get("entry", about).get(LOADED))

    def any(self) -> bool:
        """Return whether the folder contains files of this run or of any other."""
        return self.folder.is_dir() and any(self.folder.glob(f"[0-9]*{SUFFIX}"))

    def clear(self) -> None:
        """Delete the files of this run and of any other, then the folder if it is empty."""
        if self.folder.is_symlink() or not self.folder.is_dir():
            return
        for path in self.folder.iterdir():
            is_own = PART_FILE.fullmatch(path.name) or TEMPORARY_NAME.fullmatch(path.name)
            if is_own and (path.is_symlink() or path.is_file()):
                delete(path)
        if not any(self.folder.iterdir()):
            delete(self.folder)


def _belong_to(frames: Frames, arm: str, seed: int) -> bool:
    """Return whether all rows belong to this arm and seed."""
    return all((frame["arm"] == arm).all() and (frame["seed"] == seed).all() for frame in frames.values())


def put_frames(archive: zipfile.ZipFile, frames: Frames) -> None:
    """Write tables into an archive."""
    for name, frame in frames.items():
        if len(frame) or name not in OPTIONAL:
            write_table([frame], content := io.BytesIO(), 1)
            archive.writestr(f"{name}.parquet", content.getvalue())


def frames_in(members: Mapping[str, bytes], names: Collection[str]) -> Frames:
    """Read these tables from the members of an archive. Raises InputError, or KeyError if one is missing."""
    absent = [name for name in OPTIONAL if f"{name}.parquet" not in members]
    return {name: table(name, []) if name in absent else read_frame(name, members[f"{name}.parquet"]) for name in names}
