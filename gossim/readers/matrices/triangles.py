"""Matrices of which only the half above or below the diagonal is filled in."""

from __future__ import annotations

from collections.abc import Sequence

from ..text.cells import Line
from ..text.header import fold_name
from ..text.numerals import number_or_nan, readings, without_unit

BLANKS = ("", "-", "–", "—", "x", "nan", "na", "n/a")


def with_blank_half_mirrored(lines: list[Line]) -> list[Line] | None:
    """Return the lines with the blank half of a labelled matrix copied from the other, or None if it has none."""
    for header_index, header in enumerate(lines[:-2]):
        labels = [fold_name(cell) for cell in header.cells if cell]
        start = header_index + 1
        for size in (len(labels), len(labels) - 1):  # without or with a corner
            rows = lines[start : start + size]
            if size > 1 and [fold_name(row.cells[0]) for row in rows] == labels[-size:]:
                filled = _mirrored_rows(rows)
                if filled is None:
                    return None
                return [*lines[:start], *filled, *lines[start + size :]]
    return None


def _mirrored_rows(rows: list[Line]) -> list[Line] | None:
    """Fill the blank half of rows that each begin with a label. Return None unless they are a triangle."""
    size = len(rows)
    padding = [""] * size
    cells = [(row.cells[1:] + padding)[:size] for row in rows]
    is_too_wide = any(any(row.cells[size + 1 :]) for row in rows)
    if is_too_wide or not _has_one_half(cells):
        return None

    filled = []
    for i, row in enumerate(rows):
        values = [_first_not_blank(cells[i][j], cells[j][i]) for j in range(size)]
        filled.append(Line(row.number, [row.cells[0], *values]))
    return filled


def _has_one_half(cells: list[list[str]]) -> bool:
    pairs = [(cells[i][j], cells[j][i]) for j in range(len(cells)) for i in range(j)]
    only_below = all(_only_first_is_blank(above, below) for above, below in pairs)
    only_above = all(_only_first_is_blank(below, above) for above, below in pairs)
    return only_below or only_above


def _only_first_is_blank(cell: str, opposite: str) -> bool:
    if cell.lower() not in BLANKS:
        return False
    has_unit = bool(without_unit([opposite])[1])
    return has_unit or _is_nonzero(opposite)


def _is_nonzero(cell: str) -> bool:
    """Return whether a cell is a number other than 0, which would be a diagonal that has shifted."""
    return bool(readings(cell)) and number_or_nan(cell) != 0


def _first_not_blank(cell: str, opposite: str) -> str:
    for text in (cell, opposite):
        if text.lower() not in BLANKS:
            return text
    return "0"


def zero_half(numbers: Sequence[float], size: int) -> str | None:
    """Return "above" or "below" if only that half is all zeros. `numbers` are by row, without the diagonal."""
    halves = ["above" if i < j else "below" for i in range(size) for j in range(size) if i != j]
    filled = {half for half, number in zip(halves, numbers, strict=True) if number}
    if len(filled) != 1:
        return None
    return "below" if "above" in filled else "above"


def mirrored(numbers: Sequence[float], size: int) -> list[float]:
    """Replace each zero by the number of the opposite direction. `numbers` are by row, without the diagonal."""
    by_link = dict(zip(((i, j) for i in range(size) for j in range(size) if i != j), numbers, strict=True))
    return [number or by_link[j, i] for (i, j), number in by_link.items()]
