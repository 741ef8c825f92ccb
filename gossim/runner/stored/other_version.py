"""Before a command writes into a directory of another version of gossim, that work moves into `earlier/`."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from ...base.errors import InputError, printable
from ...base.files.lock import locked
from ...base.formatting import joined
from ...base.process.call_cache import warn_once
from ...tables.earlier_runs import is_moving, move_to_earlier
from ...tables.layouts import SWEEP, TUNED_SWEEP, Layout
from ...tables.migrations import changed_defaults
from ...tables.own_files import SCENARIO
from ...tables.run_directory import RunDirectory
from ..identity import list_changes, versions
from .other_probes import folders_with_scenario


def other_version(path: Path, layout: Layout) -> str:
    """Return the versions of gossim, other than this one, that have written the work in a directory, as words."""
    others = layout.versions(path) - {versions()["gossim"]}
    return printable(joined(sorted(others))) if others else ""


def former_defaults(path: Path, layout: Layout) -> list[str]:
    """Describe the changed defaults that the first run in a directory of another version has used."""
    points = [file.parent for file in sorted(path.glob(f"points/**/{SCENARIO}"))]
    folders = folders_with_scenario(path) or points
    for folder in folders[:1]:
        with suppress(InputError):  # a damaged run is set aside anyway
            return changed_defaults(RunDirectory(folder).scenario(), other_version(path, layout))
    return []


def must_move(path: Path, layout: Layout) -> bool:
    """Return whether `set_aside_other_version` would move anything."""
    return is_moving(path, layout) or bool(other_version(path, layout))


def set_aside_other_version(path: Path, layout: Layout, check: Callable[[], object] = lambda: None) -> None:
    """Move the work of another version into `earlier/`, and say so. This also finishes a move after a kill.

    Args:
        path: The directory, which must not be locked.
        layout: The kind of work that the command writes. Work of another kind stays.
        check: Called before anything moves. It raises InputError if the command cannot start.
    """
    if not must_move(path, layout):
        return
    check()
    with locked(path):
        if not must_move(path, layout):  # another process was faster
            return
        kept = move_to_earlier(path, layout)

    if version := other_version(kept, layout):
        moved = f"{path}: held the work of gossim {version}, so this command starts afresh."
        if changes := former_defaults(kept, layout):
            moved += f" Changed since: {list_changes(changes)}."
        warn_once(f"{moved} The earlier results are kept in {kept}. {how_to_use(kept, layout)}")


def how_to_use(path: Path, layout: Layout) -> str:
    """Say how to read the work of another version, or how to finish it."""
    quoted = shlex.quote(str(path))
    if not layout.is_finished(path):
        version = other_version(path, layout)
        return f"They are unfinished. To finish them, install gossim {version}, and pass --out {quoted}"
    command = "plot" if layout in (SWEEP, TUNED_SWEEP) else "report"
    return f"To read them: gossim {command} {quoted}"
