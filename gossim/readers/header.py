"""Finds the line that names the columns of a table, below any titles, and the columns in it."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Sequence
from itertools import islice
from typing import NamedTuple

from ..errors import MANY, InputError, closest, nearest
from .cells import Line, TableText
from .column_units import stated_units, stem
from .numerals import readings

SEARCHED = 200
"""The number of lines among which the header is looked for."""


class ColumnError(InputError):
    """No column has the name that is looked for, or several have."""


class Wanted(NamedTuple):
    """A column to look for by its `name`, and else by one of its `stems` with any unit, as `down` in `down_ms`."""

    name: str
    stems: tuple[str, ...] = ()
    may_be_empty: bool = False

    def places(self, names: Sequence[str]) -> list[int]:
        """Return the places of the names that fit best. Letter case, spaces and underscores count only if two fit."""
        return (
            [at for at, name in enumerate(names) if name == self.name]
            or [at for at, name in enumerate(names) if name and fold_name(name) == fold_name(self.name)]
            or next(filter(None, (_with_stem(names, each) for each in self.stems)), [])
        )


def _with_stem(names: Sequence[str], wanted: str) -> list[int]:
    return [at for at, name in enumerate(names) if name[:1].isalpha() and wanted in (stem(name), name.lower())]


def fold_name(name: str) -> str:
    """Return a name without what a reader would not notice: letter case, and the kind and number of spaces."""
    return re.sub(r"[\s_]+", " ", unicodedata.normalize("NFKC", name)).strip().casefold()


def find_header(text: TableText, columns: Sequence[Wanted]) -> tuple[str, Line]:
    """Return the separator and the header: the widest line that names all of these columns.

    Raises:
        InputError: If no line does.
    """
    found: list[tuple[tuple[bool, int], str, Line]] = []
    for separator in text.separators:
        if separator == " " and (found or text.likely_separator() in ";\t|"):  # a title may have the names as words
            break
        for line in islice(text.lines(separator, strict=False), SEARCHED):
            names = _names(line, columns)
            names = names[1:] if separator == " " and names[0] in ("#", "%") else names
            if all(column.places(names) for column in columns):
                follows_names = bool(found) and (found[-1][1], found[-1][2].number) == (separator, line.number - 1)
                if follows_names and not line.is_comment and len(names) > 1 and len(names) != len(found[-1][2].cells):
                    found.pop()  # a title with the names in it
                found.append(((names == line.cells, sum(map(bool, names))), separator, Line(line.number, names)))
            elif found and found[-1][1] == separator and all(map(readings, names)):
                break  # the rows have begun
    if not found:
        raise _missing(text, columns)
    _, separator, header = max(found, key=lambda each: each[0])
    _refuse_numbers(text.file, header)
    return separator, header


def _names(line: Line, columns: Sequence[Wanted]) -> list[str]:
    """Return the names in a line. numpy writes `# ` before its header."""
    first, *others = line.cells
    if not line.is_comment or any(column.name == first for column in columns):
        return line.cells
    return [first.lstrip("#%/ ") or first, *others]


def _refuse_numbers(file: str, header: Line) -> None:
    """Raise InputError if the header is a sample. pandas names columns 0, 1, 2, …, which is fine from three on."""
    names = header.cells
    if all(map(readings, names)) and (len(names) == 2 or names != [str(place) for place in range(len(names))]):
        shown = ", ".join(names[:3]) + (", …" if len(names) > 3 else "")
        raise InputError(
            f"{file}, line {header.number}: has only numbers ({shown}), and must be a header that names the columns"
        )


def _missing(text: TableText, columns: Sequence[Wanted]) -> InputError:
    """Return the error about the first column that the most likely header does not have."""
    separator = text.likely_separator().replace(" ", ",")
    lines = [line for line in islice(text.lines(separator), SEARCHED) if not line.is_comment]
    if len(lines) < 2:
        return InputError(f"{text.file}: has no rows under its header")
    header = max(lines, key=lambda line: sum(bool(cell) and not readings(cell) for cell in line.cells))
    _refuse_numbers(text.file, header)
    column = next((column for column in columns if not column.places(header.cells)), columns[0]).name
    return ColumnError(f"{text.file}: has no column '{column}'{_other(column, header.cells)}")


def _other(column: str, header: Sequence[str]) -> str:
    """Return a hint at the column that was probably meant, but never one in another unit."""
    units = stated_units(column).units
    alike = [name for name in header if name and (not units or stated_units(name).units in ((), units))]
    if closest(column, alike):
        return nearest(column, alike)
    names = [name for name in header if name]
    return f"; it has {', '.join(names) if 0 < len(names) <= MANY else f'{len(names)} others'}"
