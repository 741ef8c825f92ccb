"""The command line that a manifest may store. The arguments of a user's script can hold secrets."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from dataclasses import dataclass

from .call_cache import call_state


@dataclass
class _OwnCommand:
    arguments: Sequence[str] = ()


def declare_own_arguments(arguments: Sequence[str]) -> None:
    """State that the current call is a command of gossim with these arguments."""
    call_state(_OwnCommand).arguments = arguments


def command_line() -> list[str]:
    """Return the name of the program, followed by its arguments only if they are gossim's own."""
    return [*sys.argv[:1], *call_state(_OwnCommand).arguments]
