"""The files with which an unfinished run can continue.

There is one for each arm and seed that has ended, until all have, and further ones with the rows of those that have
many.
"""

from __future__ import annotations

import io
import json
import zipfile
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd
from pydantic import ValidationError

from ..errors import InputError, RunError
from ..files.atomic import atomic_path
from .columns import OPTIONAL, TABLES
from .frames import table
from .manifest import Entry
from .parquet import read_frame, write_table

ABOUT = "about.json"
"""A member of each file, with the run to which it belongs and the manifest's entry for the arm and seed."""

SUFFIX = ".part"


PROBED = ("probes", "workers", "gaps", "layers", "own_models")
"""The tables that grow during a run. The clock knows the others when the run has ended."""

Frames = dict[str, pd.DataFrame]
"""Tables by their names."""


class TablePiece(NamedTuple):
    """A file with rows of some tables, for one arm with one seed."""

    parts: Parts
    path: Path
    tables: Collection[str]

    def frame(self, name: str) -> pd.DataFrame:
        """Read the rows of a table. Raises RunError if the file is gone."""
        members = self.parts.read(self.path, f"{name}.parquet")
        if members is None or not (members or name in OPTIONAL):
            raise RunError(f"{self.path}: what was recorded is gone, or damaged")
        return frames_in(members, [name])[name]


class RecordedTables(NamedTuple):
    """The tables of one arm with one seed: first the rows in `pieces`, on the disk, then those in `frames`."""

    pieces: tuple[TablePiece, ...]
    frames: Frames

    def of(self, name: str) -> Iterator[pd.DataFrame]:
        """Yield the rows of the table `name`, piece by piece."""
        yield from (piece.frame(name) for piece in self.pieces if name in piece.tables)
        if name in self.frames:
            yield self.frames[name]


class Part(NamedTuple):
    """An arm with a seed that has ended: its `entry` in the manifest, and its tables."""

    entry: dict[str, Any]
    recorded: RecordedTables


class Parts:
    """The folder `unfinished/` of a run directory. Each file in it is complete, and flushed to the disk once it exists.

    Nothing in it is trusted: a file of another run, a damaged one or a symbolic link is treated as missing.

    Args:
        folder: The folder. It is created with the first file.
        identity: A digest of everything that decides the run's numbers. Files with another one belong to another run.
        lasting: Whether files survive a power cut.
    """

    def __init__(self, folder: Path, identity: str, lasting: bool = True):
        self.folder, self.identity, self.lasting = folder, identity, lasting

    def path(self, place: int, seed: int) -> Path:
        """Return the file for a seed of the arm at this place in the scenario."""
        return self.folder / f"{place}-{seed}{SUFFIX}"

    def checkpoint(self, place: int, seed: int) -> Path:
        """Return the file for the state of an arm with a seed that is running."""
        return self.folder / f"{place}-{seed}-under-way{SUFFIX}"

    def save(self, place: int, part: Part) -> None:
        """Store an arm with a seed that has ended, in place of its checkpoint. Raises OSError."""
        with self.written(self.path(place, part.entry["seed"])) as archive:
            about = {"identity": self.identity, "entry": part.entry, "pieces": len(part.recorded.pieces)}
            archive.writestr(ABOUT, json.dumps(about))
            put_frames(archive, part.recorded.frames)
        self.checkpoint(place, part.entry["seed"]).unlink(missing_ok=True)

    def load(self, place: int, arm: str, seed: int) -> Part | None:
        """Return the stored arm with a seed, or None if there is no usable file."""
        archive = self.read(self.path(place, seed))
        if archive is None:
            return None
        try:
            about = json.loads(archive[ABOUT])
            Entry.model_validate(about["entry"])
            frames = frames_in(archive, TABLES)
            pieces = self.pieces(place, arm, seed, int(about["pieces"]))
        except (InputError, ValidationError, KeyError, TypeError, ValueError):
            return None
        entry = about["entry"]
        if pieces is None or (entry["arm"], entry["seed"]) != (arm, seed) or not _belong_to(frames, arm, seed):
            return None
        return Part(entry, RecordedTables(pieces, frames))

    def ended(self, place: int, seed: int) -> TablePiece:
        """Return the tables of a stored arm with a seed, without its pieces."""
        return TablePiece(self, self.path(place, seed), tuple(TABLES))

    def save_piece(self, place: int, seed: int, number: int, frames: Frames) -> TablePiece:
        """Store rows of the PROBED tables of an arm with a seed that is running. Raises OSError."""
        piece = self._piece(place, seed, number)
        with self.written(piece.path) as archive:
            archive.writestr(ABOUT, json.dumps({"identity": self.identity}))
            put_frames(archive, frames)
        return piece

    def pieces(self, place: int, arm: str, seed: int, count: int) -> tuple[TablePiece, ...] | None:
        """Return the first `count` pieces of an arm with a seed, or None if one of them cannot be used. Each is read
        once.
        """
        pieces = tuple(self._piece(place, seed, number) for number in range(count))
        try:
            usable = all(_belong_to({name: piece.frame(name) for name in PROBED}, arm, seed) for piece in pieces)
        except (InputError, RunError):
            return None
        return pieces if usable else None

    def _piece(self, place: int, seed: int, number: int) -> TablePiece:
        return TablePiece(self, self.path(place, seed).with_stem(f"{place}-{seed}-rows-{number}"), PROBED)

    @contextmanager
    def written(self, path: Path) -> Iterator[zipfile.ZipFile]:
        """Yield an archive to write to. It gets this path when it is complete."""
        self.folder.mkdir(exist_ok=True)
        with atomic_path(path, self.lasting) as temporary, zipfile.ZipFile(temporary, "w") as archive:
            yield archive

    def read(self, path: Path, member: str | None = None) -> dict[str, bytes] | None:
        """Return the members of an archive in the folder, or one of them, if it belongs to this run."""
        if self.folder.is_symlink() or path.is_symlink() or not path.is_file():
            return None
        try:
            with zipfile.ZipFile(path) as archive:
                about = json.loads(archive.read(ABOUT))
                if not isinstance(about, Mapping) or about.get("identity") != self.identity:
                    return None
                if any(member.compress_type != zipfile.ZIP_STORED for member in archive.infolist()):
                    return None  # gossim never compresses them, and a small compressed file could hold terabytes
                return {name: archive.read(name) for name in archive.namelist() if member in (None, name)}
        except (OSError, ValueError, zipfile.BadZipFile, KeyError):
            return None

    def any(self) -> bool:
        """Return whether there are files, of this run or another."""
        return self.folder.is_dir() and any(self.folder.glob(f"[0-9]*{SUFFIX}"))

    def clear(self) -> None:
        """Delete the files, of this run or another, and the folder if nothing else is in it."""
        if self.folder.is_symlink() or not self.folder.is_dir():
            return
        for path in self.folder.iterdir():
            if path.suffix == SUFFIX and (path.is_symlink() or path.is_file()):
                path.unlink()
        if not any(self.folder.iterdir()):
            self.folder.rmdir()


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
