"""Write and delete the files that people edit, such as figures and YAML files, without losing an edit."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from ..base.files.atomic import atomic_path, delete, link, make_folder, rename
from ..base.files.guards import path_errors
from ..base.files.written import is_as_written, is_regular, record
from ..base.process.call_cache import call_cache, is_in_call, log_warnings
from .earlier_runs import is_kept, next_earlier


class Writer:
    """Writes to a destination that the user has named, and overwrites whatever is there."""

    @contextmanager
    def replacing(self, path: Path) -> Iterator[Path]:
        """Yield a temporary path that replaces `path`, as `atomic_path` does."""
        with atomic_path(path, lasting=True) as draft:
            yield draft

    def write(self, path: Path, content: str | bytes) -> None:
        with self.replacing(path) as draft:
            draft.write_bytes(content.encode() if isinstance(content, str) else content)


OVERWRITING = Writer()


class KeptFiles(Writer):
    """Writes and deletes files in the output directory `home`. What gossim has not written is kept in `earlier/`.

    The folder in `earlier/` is created with the first such file, and a warning names it.
    """

    def __init__(self, home: Path):
        self.home = home
        self._folder: Path | None = None

    @contextmanager
    def replacing(self, path: Path) -> Iterator[Path]:
        with atomic_path(path, lasting=True) as draft:
            yield draft
            record(path, draft.read_bytes())  # first, so that a file that equals its replacement counts as written

            if path.is_symlink():
                self.keep([path])
            elif path.is_file() and not (is_as_written(path) or is_kept(self.home, path)):
                link(path, self._place_for(path))  # it must not be missing after a kill, as it may mark the directory

    def describe(self, file: Path, text: str, is_same: Callable[[], bool]) -> None:
        """Store the description of some work, such as its scenario, unless the file already describes that work.

        Args:
            file: The file.
            text: The description.
            is_same: Returns whether a file that the user has written or edited describes the work, in whatever form.
        """
        with path_errors(file):
            if is_regular(file) and (file.read_bytes() == text.encode() or (not is_as_written(file) and is_same())):
                return
        self.write(file, text)

    def discard(self, *paths: Path) -> None:
        """Delete those of these files that are as gossim wrote them, and keep the others."""
        files = [path for path in paths if path.is_symlink() or is_regular(path)]
        self.keep([file for file in files if not is_as_written(file)])
        delete(*files)

    def keep(self, files: Sequence[Path]) -> None:
        """Move these files, which keep their paths relative to `home`."""
        for file in files:
            rename(file, self._place_for(file))

    def _place_for(self, file: Path) -> Path:
        """Return an unused path in `earlier/` for a file, and create its folder."""
        relative = file.absolute().relative_to(self.home.absolute())
        if self._folder is None or os.path.lexists(self._folder / relative):
            self._folder = next_earlier(self.home)
            subject = f"files that you may have written or edited, such as {relative},"
            log_warnings([f"{self.home}: {subject} are kept in {self._folder}"])

        make_folder((self._folder / relative).parent)
        return self._folder / relative


def kept_in(directory: Path) -> KeptFiles:
    """Return the `KeptFiles` for a directory.

    Within a call, a directory shares that of the outermost one that was asked for, so a command gives one warning.
    """
    if not is_in_call():
        return KeptFiles(directory)

    known: dict[Path, KeptFiles] = call_cache().setdefault(KeptFiles, {})
    path = directory.absolute()
    for folder in reversed(path.parents):
        if folder in known and os.pardir not in path.relative_to(folder).parts:
            return known[folder]
    return known.setdefault(path, KeptFiles(directory))
