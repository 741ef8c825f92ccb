"""Keep the map or the ranking of an earlier release beside the work that replaces it.

The searches of these releases no longer exist, so their work is shown, but never continued.
"""

from __future__ import annotations

import os
from pathlib import Path

from ..decide.study.store import EARLIER
from ..files.atomic import make_folder, rename
from ..files.guards import reject_symlinks
from ..files.lock import LOCK, locked

MOVING = ".moving_to_"
"""The prefix of the folder that receives the earlier work, until it is complete."""


def shown_as_decided(kind: str, release: str) -> str:
    """Return the warning for a finished map or ranking."""
    return (
        f"this {kind} was made by gossim {release}, and is shown as it was decided; that release used another search, "
        "and some of its results have been withdrawn, so choose another --out for the current rules"
    )


def kept_beside(out: Path, kind: str, release: str) -> str:
    """Return the warning for a command that has to compute more."""
    return (
        f"{out}: holds a {kind} of gossim {release}, whose search no longer exists; it is kept in "
        f"{out / f'{EARLIER}{release}'}, and everything that this command needs is computed under the current rules"
    )


def finish_move(out: Path) -> None:
    """Complete `set_aside` if it was interrupted."""
    moving = next(out.glob(f"{MOVING}*"), None) if os.path.isdir(out) else None
    if moving is not None:
        reject_symlinks(moving)
        with locked(out):
            set_aside(out, moving.name.removeprefix(MOVING))


def set_aside(out: Path, release: str) -> None:
    """Move all that is in a locked directory into a folder in it."""
    moving = out / f"{MOVING}{release}"
    make_folder(moving)
    for path in sorted(out.iterdir()):
        if path.name not in (LOCK, moving.name):
            rename(path, moving / path.name)
    rename(moving, out / f"{EARLIER}{release}")
