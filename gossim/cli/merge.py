"""The `gossim merge` command."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from .options import Imports, Quiet, permit_imports
from .sweep import show_sweep


def merge_command(
    directories: Annotated[
        list[Path],
        typer.Argument(metavar="SWEEP_DIR…", help="Directories of all parts, written by gossim sweep --part."),
    ],
    out: Annotated[Path, typer.Option(metavar="DIR", help="The sweep directory to write.")],
    imports: Imports = False,
    quiet: Quiet = False,
) -> None:
    """Merge the parts of a sweep.

    The table and figures are the same as those of a single sweep over all points.

    Examples:
        gossim merge runs/part1 runs/part2 --out runs/merged
    """
    if imports:
        permit_imports(directories[0])
    from ..runner.merge import merge as merging

    show_sweep(merging(directories, out, imports), out, quiet)
