"""Figures as files: PNG, SVG and PDF."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import matplotlib as mpl
from matplotlib.figure import Figure

from ..files.atomic import atomic_path
from ..files.guards import path_errors, reject_symlinks, require_writable
from .fitting import NO_LAYOUT, named_in
from .style import Look, style

FORMATS = ("png", "svg")
"""The formats in which a run is drawn."""

EVERY_FORMAT = ("png", "svg", "pdf")

MOST_PIXELS = 4000
"""The longest side of a PNG. A very large figure gets fewer dots per inch."""


def write_figures(
    figures: Mapping[str, Figure],
    folder: Path,
    home: Path,
    formats: Sequence[str] = FORMATS,
    look: Look | None = None,
) -> list[Path]:
    """Write each figure in each of the formats.

    Args:
        figures: The figures, by the name of their files.
        folder: The folder to write to. It is created if necessary.
        home: The `figures` folder of a run or a sweep, in which nothing is written through a symbolic link.
        formats: Some of EVERY_FORMAT.
        look: The purpose for which the figures were drawn.

    Returns:
        The paths of the files.

    Raises:
        InputError: If they cannot be written.
    """
    written = []
    with path_errors(folder):
        require_writable(folder)
        if folder == home or home in folder.parents:
            reject_symlinks(home, folder)
        folder.mkdir(parents=folder != home, exist_ok=True)
        for name, figure in figures.items():
            for suffix in formats:
                path = folder / f"{name}.{suffix}"
                with atomic_path(path) as draft:
                    save(figure, draft, look)
                written.append(path)
    return written


def save(figure: Figure, path: Path, look: Look | None = None) -> None:
    """Write `figure` in the format of the path's ending. The same figure gives the same bytes."""
    about: dict[str, Any] = {}
    if path.suffix == ".svg":  # letters are shapes there, so names are added as text
        headline, names = named_in(figure)
        about = {"Date": None, "Title": headline, "Keywords": names}
    if path.suffix == ".pdf":
        about = {"Title": named_in(figure)[0], "CreationDate": None}
    with style(look=look), mpl.rc_context(NO_LAYOUT):
        dpi = min(mpl.rcParams["savefig.dpi"], MOST_PIXELS / max(figure.get_size_inches()))
        quickly: dict[str, Any] = {"pil_kwargs": {"compress_level": 2}} if path.suffix == ".png" else {}
        figure.savefig(path, metadata=about, dpi=dpi, **quickly)
