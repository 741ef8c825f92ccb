"""The commands that a run suggests, in a form that can be pasted into a shell."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from ..base.formatting import shell_line


def controls_command(path: Path, options: dict[str, Any]) -> str:
    """Return the command that adds controls to a run.

    Args:
        path: The scenario as the user named it.
        options: The user's options by flag: a value, a list of values, True for a switch, or None or False if it was
            not given. `--out` gets a suffix, because its directory already holds another run.
    """
    words = ["gossim", "run", as_argument(path)]
    for flag, given in options.items():
        if given is True:
            words.append(flag)
        elif given and flag == "--out":
            words += [flag, f"{as_argument(given)},controls"]
        elif given:
            for value in given if isinstance(given, list) else [given]:
                words += [flag, str(value)]
    return shell_line([*words, "--controls"])


def as_argument(path: Path) -> str:
    """Write a path so that it is not taken for an option, and so that a suffix gives the name of a sibling."""
    if path.name in ("", ".."):
        return os.path.abspath(path)
    return f"./{path}" if str(path).startswith("-") else str(path)
