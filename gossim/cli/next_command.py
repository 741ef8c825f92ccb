"""The commands that a run suggests, in a form that can be pasted into a shell."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ..errors import InputError

if TYPE_CHECKING:
    from ..scenario.scenario import Scenario


def controls_command(scenario: Scenario, path: Path, options: dict[str, Any]) -> str | None:
    """Return the command that adds controls to a run, or None if the run compares nothing or cannot have controls.

    Args:
        scenario: The scenario of the run.
        path: The scenario as the user named it.
        options: The user's options by flag: a value, a list of values, True for a switch, or None or False if it was
            not given. `--out` gets a suffix, because its directory already holds another run.
    """
    from ..analysis.controls.arms import CONTROLS, ControlRules

    if len(scenario.arms) == 1 or set(CONTROLS) & set(scenario.arms):
        return None
    try:
        ControlRules(scenario)
    except InputError:
        return None
    words = ["gossim", "run", f"./{path}" if str(path).startswith("-") else str(path)]
    for flag, given in options.items():
        if given is True:
            words.append(flag)
        elif given and flag == "--out":
            named = os.path.abspath(given) if given.name in ("", "..") else given
            words += [flag, f"{named},controls"]
        elif given:
            for value in given if isinstance(given, list) else [given]:
                words += [flag, str(value)]
    return shell_line([*words, "--controls"])


def shell_line(words: list[str]) -> str:
    """Join the words of a command, quoted for the shell of this platform."""
    return subprocess.list2cmdline(words) if sys.platform == "win32" else shlex.join(words)
