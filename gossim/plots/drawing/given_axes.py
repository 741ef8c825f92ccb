"""Draw a figure of one panel into axes of the user's. Its title and its layout stay on a figure that is discarded."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure, SubFigure

from ...base.errors import InputError
from ..names import from_label

_given: ContextVar[Axes | None] = ContextVar("given", default=None)


@contextmanager
def drawing_into(axes: Axes) -> Iterator[None]:
    token = _given.set(axes)
    try:
        yield
    finally:
        _given.reset(token)


def subplots(figure: Figure | SubFigure, rows: int = 1, columns: int = 1, **options: Any) -> np.ndarray:
    """Return a grid of new panels, `(rows, columns)`, or the given axes. Raises InputError if one is too few."""
    given = _given.get()
    if given is None:
        return np.asarray(figure.subplots(rows, columns, squeeze=False, **options))
    if rows * columns > 1:
        raise several_panels()
    return np.array([[given]])


def several_panels() -> InputError:
    return InputError("ax: this figure has several panels; choose one column of `probes`, or fewer `arms`")


def finish_given_axes(figure: Figure, entries: Mapping[str, Any], heading: str | None) -> bool:
    """Give the user's axes the labels of a figure and its legend. Returns False if there are no such axes."""
    given = _given.get()
    if given is None:
        return False
    given.set_xlabel(given.get_xlabel() or figure.get_supxlabel())
    given.set_ylabel(given.get_ylabel() or figure.get_supylabel())
    lines, labels = (list(entries.values()), list(entries)) if entries else given.get_legend_handles_labels()
    if lines:
        given.legend(lines, list(map(from_label, labels)), title=heading)
    return True


def require_room_for(sections: int) -> None:
    """Raise InputError if there are given axes, and a figure has several sections."""
    if _given.get() is not None and sections > 1:
        raise several_panels()
