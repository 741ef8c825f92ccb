"""The standard streams of the process: consoles for rich output, and warnings."""

from __future__ import annotations

import copy
import io
import os
import sys
from dataclasses import replace
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from rich.console import Console
    from rich.table import Column, Table

UNLIMITED_WIDTH = 10_000

DEFAULTS = "defaults for omitted keys"
"""The subject of the line that states a scenario's defaults. It is listed with the warnings, but is only a note."""


def show_table(console: Console, table: Table, keys: int = 1) -> None:
    """Print a table within the width of the console. Columns that do not fit continue below, after the first `keys`."""
    from rich.measure import Measurement

    leading, others = table.columns[:keys], table.columns[keys:]
    for column in table.columns:
        column.no_wrap = False
        column.overflow = "fold"

    def part(columns: list[Column]) -> Table:
        shown = copy.copy(table)
        shown.columns = [replace(column, _index=index) for index, column in enumerate([*leading, *columns])]
        return shown

    def fits(columns: list[Column]) -> bool:
        options = console.options.update(width=UNLIMITED_WIDTH)
        return Measurement.get(console, options, part(columns)).maximum <= console.width

    if not fits(others):
        for column in leading:
            column.max_width = console.width // (keys + 1)
    groups: list[list[Column]] = [[]]
    for column in others:
        if groups[-1] and not fits([*groups[-1], column]):
            groups.append([])
        groups[-1].append(column)
    for group in groups:
        shown = part(group)
        shown.title = table.title if group is groups[0] else None
        shown.caption = table.caption if group is groups[-1] else None
        console.print(shown)


def show_warnings(warnings: list[str], quiet: bool = False) -> None:
    """Print warnings on the standard error stream."""
    console = new_console(stderr=True, quiet=quiet, soft_wrap=True)
    for warning in warnings:
        kind = "note" if warning.startswith(DEFAULTS) else "warning"
        console.print(f"{kind}: {warning}", highlight=False, markup=False)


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
