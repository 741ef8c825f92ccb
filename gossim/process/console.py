"""The standard streams of the process: consoles for rich output, and warnings."""

from __future__ import annotations

import io
import os
import sys
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from rich.console import Console


def show_warnings(warnings: list[str], quiet: bool = False) -> None:
    """Print warnings on the standard error stream."""
    console = new_console(stderr=True, quiet=quiet, soft_wrap=True)
    for warning in warnings:
        console.print(f"warning: {warning}", highlight=False, markup=False)


def configure_streams() -> None:
    """Let the standard streams print any string, escaping the characters that their encoding lacks.

    On Windows, redirected output defaults to a legacy code page. Use UTF-8 there, unless PYTHONIOENCODING is set.
    """
    encoding = "utf-8" if sys.platform == "win32" and not os.environ.get("PYTHONIOENCODING") else None
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding=encoding, errors="backslashreplace")


def new_console(**options: Any) -> Console:
    """Return a rich console that does not replace emoji codes. `options` are passed to its constructor."""
    from rich.console import Console

    return Console(emoji=False, **options)
