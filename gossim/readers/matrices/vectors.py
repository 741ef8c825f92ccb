"""Reader for a number, a vector or one vector per line: a text table, or a NumPy `.npy` or `.npz` file."""

from __future__ import annotations

import math
import re
import unicodedata
from collections.abc import Sequence
from enum import IntEnum, auto
from pathlib import Path
from typing import NamedTuple

import numpy as np

from ...base.errors import InputError, did_you_mean
from ...base.limits import VALUE_CELLS
from ..from_file import Reading, cache_by_file
from ..text.cells import Line, TableText, require_table_size, without_trailing_comment
from ..text.header import HEADER_SEARCH_LINES, ColumnSpec, fold_name
from ..text.numerals import Rule, is_failed_number, numbers_in, readings, require
from ..text.table import is_row_of_units, without_summary_rows
from .arrays import array_errors, array_names, load_arrays
from .labels import (
    Labelled,
    are_distinct,
    as_integers,
    have_same_labels,
    is_numbering,
    matching_order,
    order_note,
    worker_order,
)

FINITE = Rule("a finite number", math.isfinite)

MEASUREMENT = re.compile(r"\W*\d[\d.,]* ?[^\d\s]*")
"""A number with a unit or a sign of currency, such as `21 °C`. A column of these is no text to skip."""

MAX_SKIPPED_SHOWN = 3


WORKER_COLUMN = re.compile(r"((global|world) ?)?(worker|rank)( ?(id|index|idx|number|no|name))?")
ID_COLUMN = re.compile(r"(node|agent|client|peer|machine|host|process)( ?(id|index|idx|number|no|name))?|(.+ )?id|name")
INDEX_COLUMN = re.compile(r"index|idx|unnamed: \d+")
"""The folded names of columns that identify workers."""


class LabelKind(IntEnum):
    """What a column of labels holds. Of several such columns, the first in this order numbers the workers."""

    WORKER = auto()
    ID = auto()
    NAME = auto()
    INDEX = auto()


class Arrangement(NamedTuple):
    """The rows and the columns of a table that hold values, in the order of their use, and the workers' labels."""

    rows: list[int]
    columns: list[int]
    labels: tuple[str, ...]

    @property
    def shape(self) -> tuple[int, ...]:
        """The shape of the values. One row or one column gives a vector."""
        shape = (len(self.rows), len(self.columns))
        return (math.prod(shape),) if 1 in shape else shape


@cache_by_file
def read_vectors(file: str, column: str | None) -> Reading[Labelled[np.ndarray]]:
    """Read a float64 array. A table with one row or one column gives a vector.

    Args:
        file: The file to read.
        column: The name of the only column to read from a table, or of the array in an `.npz` file.

    Raises:
        InputError: If the file does not hold such an array. The message names the file, line and column.
    """
    if Path(file).suffix.lower() in (".npy", ".npz"):
        return Reading(Labelled(_read_array(file, column)), [])

    require_table_size(file, VALUE_CELLS)
    text = TableText(file)
    separator = text.likely_separator()
    notes: list[str] = []
    header, rows, margin = _header_and_rows(file, list(text.lines(separator)), separator, column, notes)

    chosen = None
    if column is not None:
        matches = ColumnSpec(column).indices_in(header)
        if len(matches) != 1:
            raise InputError(f"{file}: must have exactly one column '{column}'{did_you_mean(column, header)}")
        chosen = matches[0]

    columns = list(zip(*(row.cells for row in rows), strict=True))
    used = arrange_values(file, header, columns, chosen, notes)
    cells = [rows[row].cells[position] for row in used.rows for position in used.columns]

    def where(index: int) -> str:
        row, position = divmod(index, len(used.columns))
        return f"{file}, line {rows[used.rows[row]].number}, column {margin + used.columns[position] + 1}: "

    numbers = numbers_in(cells, separator, where, notes)
    require(FINITE, numbers, cells, where)
    return Reading(Labelled(np.reshape(numbers, used.shape), used.labels), notes)


def skipped_lines_hint(file: str, column: str | None) -> str:
    """Name the last lines that `read_vectors` skips, because a bad cell can make a row pass for a header or comment."""
    if Path(file).suffix.lower() in (".npy", ".npz"):
        return ""
    text = TableText(file)
    separator = text.likely_separator()
    lines = list(text.lines(separator))
    _, rows, _ = _header_and_rows(file, lines, separator, column, [])

    contents = {line.number: separator.join(line.cells) for line in lines}
    skipped = sorted(set(range(1, lines[-1].number + 1)) - {row.number for row in rows})
    shown = [f"line {number} ({contents.get(number, '')!r:.60})" for number in skipped[-MAX_SKIPPED_SHOWN:]]
    return f"; no value is read from {', '.join(shown)}" if shown else ""


def arrange_values(
    source: str,
    header: Sequence[str],
    columns: Sequence[Sequence[str]],
    chosen: int | None,
    notes: list[str],
    index_columns: int = 0,
) -> Arrangement:
    """Separate the labels of a table from its values, and put the values in the order of the workers.

    Args:
        source: The name of the table, for messages.
        header: The name of each column; empty if the table has no header.
        columns: The cells of each column.
        chosen: The only column of values, or None for all columns that hold no labels.
        notes: The list to which assumptions are appended.
        index_columns: The number of leading columns that are known to hold labels.
    """
    label_columns = [column for column in _label_columns(header, columns, index_columns) if column != chosen]
    if chosen is None:
        value_columns = [column for column in range(len(columns)) if column not in label_columns]
    else:
        value_columns = [chosen]
    if not value_columns:  # the only numbers are in a column with a name such as `rank`
        value_columns = [max(label_columns)]
        label_columns.remove(value_columns[0])

    # If there is only text, it stays, so that the error names a cell.
    text_columns = [column for column in value_columns if _is_text_column(columns[column])]
    if len(text_columns) < len(value_columns):
        value_columns = [column for column in value_columns if column not in text_columns]
        notes += [f"{source}: {_ordinal(column - index_columns)} holds text, and is skipped" for column in text_columns]

    if chosen is None:
        for column in label_columns:
            if column >= index_columns:
                which = _ordinal(column - index_columns)
                notes.append(f"{source}: {which} is read as the names of the workers, not as values")
    unused = _unused_numbering(header, columns, label_columns, chosen)
    if unused is not None:
        notes.append(
            f"{source}: {_ordinal(unused - index_columns)} is not read as labels; if it numbers the workers, name it "
            "`worker` in a header line"
        )

    return _in_worker_order(source, header, columns, label_columns, value_columns, notes)


def _in_worker_order(
    source: str,
    header: Sequence[str],
    columns: Sequence[Sequence[str]],
    label_columns: list[int],
    value_columns: list[int],
    notes: list[str],
) -> Arrangement:
    """Order the rows by the first column of labels, or the values of a single row by the header."""
    height = len(columns[0])
    names = [header[column] for column in value_columns] if header else []
    if height == 1 and len(names) > 1:  # one column for each worker
        order = worker_order(names)
        return Arrangement([0], [value_columns[index] for index in order], tuple(names[index] for index in order))

    rows = list(range(height))
    if not label_columns:
        return Arrangement(rows, value_columns, ())
    labels = list(columns[label_columns[0]])
    if not are_distinct(labels):
        notes.append(f"{source}: its labels repeat, so the workers are numbered in the order of the rows")
        return Arrangement(rows, value_columns, ())

    order = worker_order(labels)
    labels = [labels[row] for row in order]
    if order != rows:
        notes.append(order_note(source, labels, "rows"))
    if len(names) == height and have_same_labels(labels, names):  # a square matrix, such as a Hessian
        value_columns = [value_columns[index] for index in matching_order(labels, names, source, notes)]
    return Arrangement(order, value_columns, tuple(labels))


def _is_text_column(cells: Sequence[str]) -> bool:
    """Return whether a column holds names or remarks, and no number. A single cell may be a mistyped number."""
    filled = [cell for cell in cells if cell and not is_failed_number(cell)]
    if len(cells) == 1 or any(map(_is_value, filled)):
        return False
    return not all(MEASUREMENT.fullmatch(cell) or cell in ("True", "False") for cell in filled)


def _ordinal(column: int) -> str:
    return f"column {column + 1}" if column else "the first column"


def _unused_numbering(
    header: Sequence[str], columns: Sequence[Sequence[str]], label_columns: list[int], chosen: int | None
) -> int | None:
    """Return a column that may number the workers although it is not read as labels, or None."""
    others = [column for column in range(len(columns)) if column not in label_columns]
    only_counts_rows = all(
        header and _is_index(header[column]) and is_numbering(columns[column]) for column in label_columns
    )
    if len(others) < 2 or not only_counts_rows:
        return None
    for column in others if header else others[:1]:
        if column == chosen or not _may_number_workers(columns[column]):
            continue
        changes_the_order = not is_numbering(columns[column])
        if changes_the_order or (column == 0 and chosen is None):
            return column
    return None


def _is_index(name: str) -> bool:
    return not name or INDEX_COLUMN.fullmatch(fold_name(name)) is not None


def _label_columns(header: Sequence[str], columns: Sequence[Sequence[str]], index_columns: int) -> list[int]:
    """Return the columns that name or number the workers. The first is the one that decides their order."""
    if len(columns) == 1:
        return []
    kinds: dict[int, LabelKind] = {}
    for column, cells in enumerate(columns):
        name = fold_name(header[column]) if header else None
        is_leading = len(kinds) == column and len(cells) > 1
        is_index = column < index_columns or (column == 0 and name == "")
        is_worker = name is not None and WORKER_COLUMN.fullmatch(name) is not None
        is_id = name is not None and ID_COLUMN.fullmatch(name) is not None
        is_index |= name is not None and INDEX_COLUMN.fullmatch(name) is not None

        if not as_integers(cells):
            are_names = any(cells) and not any(map(_is_value, cells))
            if is_index or (are_names and (is_leading or is_worker or is_id)):
                kinds[column] = LabelKind.NAME
        elif is_worker:
            kinds[column] = LabelKind.WORKER
        elif is_id:
            kinds[column] = LabelKind.ID
        elif is_index or (column == 0 and is_leading and header and _first_counts_rows(columns)):
            kinds[column] = LabelKind.INDEX
    return sorted(kinds, key=kinds.__getitem__)


def _first_counts_rows(columns: Sequence[Sequence[str]]) -> bool:
    """Return whether the first column numbers the rows. If all others hold text, it has the values instead."""
    first, *others = columns
    return is_numbering(first) and first[0].isdecimal() and not all(map(_is_text_column, others))


def _may_number_workers(cells: Sequence[str]) -> bool:
    return len(cells) > 2 and is_numbering([cells[index] for index in worker_order(cells)])


def _is_value(cell: str) -> bool:
    """Return whether a cell is meant as a number, even if it cannot be used as one."""
    return bool(readings(unicodedata.normalize("NFKC", cell))) or is_failed_number(cell)


def _header_and_rows(
    file: str, lines: list[Line], separator: str, column: str | None, notes: list[str]
) -> tuple[list[str], list[Line], int]:
    """Return the header, which may be empty, rows of the same width, and the number of empty columns before them."""
    rows = [without_trailing_comment(line) for line in lines if not line.is_comment]
    start = _first_row(rows, column)
    above = rows[:start]
    rows = rows[start:]
    if not rows:
        raise InputError(f"{file}: has no numbers")

    for line in lines:
        if line.is_comment and line.number > rows[0].number and readings(line.cells[0].lstrip("#%/ ")):
            notes.append(f"{file}, line {line.number}: rows that begin like this are read as comments, not as values")
            break

    margin = min(_filled_range(row).start for row in rows)
    width = max(_filled_range(row).stop for row in rows)
    header = _header(file, above, rows, separator, column, notes) or _commented_header(lines, rows[0], column)
    if header:
        margin = min(margin, _filled_range(Line(0, header)).start)
        width = len(header)
    elif _filled_range(rows[0]).stop != width:
        width = len(rows[0].cells)
    elif _may_have_decimal_commas(rows, separator):
        cells = ",".join(rows[0].cells)
        notes.append(f"{file}, line {rows[0].number}: {cells} is read as two cells; one number needs a decimal point")

    for row in rows:
        if any(row.cells[width:]) or len(row.cells) < width:
            first = "the header" if header else "the first line"
            raise InputError(f"{file}, line {row.number}: has {len(row.cells)} cells, but {first} has {width}")
        if row.cells[:width] == header and not all(map(readings, header)):
            raise InputError(f"{file}, line {row.number}: is the header again; each table needs a separate file")
    rows = [Line(row.number, row.cells[margin:width]) for row in rows]
    return header[margin:], without_summary_rows(file, rows, notes), margin


def _filled_range(line: Line) -> range:
    """Return the columns from the first to the last cell that is not empty."""
    filled = [column for column, cell in enumerate(line.cells) if cell]
    return range(filled[0], filled[-1] + 1)


def _first_row(lines: list[Line], column: str | None) -> int:
    """Return the index of the first line below the titles, the header and a row of units."""
    leading = lines[:HEADER_SEARCH_LINES]
    start = 0
    while start < len(leading) and _is_text(leading[start], lines[-1]):
        start += 1

    if column is not None and start < len(leading):  # the header may consist of numbers
        names_the_column = bool(ColumnSpec(column).indices_in(leading[start].cells))
        if names_the_column and (start == 0 or readings(column)):
            return start + 1
    return start


def _is_text(line: Line, last: Line) -> bool:
    """Return whether a line is a title or a header. pandas leaves the first name empty, and may number the others."""
    if not any(map(_is_value, line.cells)):
        return True
    first = line.cells[min(_filled_range(last).start, len(line.cells) - 1)]
    if not first or WORKER_COLUMN.fullmatch(fold_name(first)):
        return True
    words = sum(bool(cell) and not _is_value(cell) for cell in line.cells)
    return first[0].isalpha() and not _is_value(first) and words > len(_filled_range(last))


def _header(
    file: str, above: list[Line], rows: list[Line], separator: str, column: str | None, notes: list[str]
) -> list[str]:
    """Return the names of the columns among the lines `above` the rows, or an empty list if there are only titles."""
    if len(above) > 1 and _has_units(above[-1]) and not _has_known_name(above[-1], column):
        above = above[:-1]
    if not above:
        return []

    line = above[-1]
    names = line.cells[: _filled_range(line).stop]
    width = _filled_range(rows[0]).stop
    has_full_line_above = len(above) > 1 and len(_filled_range(above[-2])) == len(_filled_range(rows[0]))
    if has_full_line_above and not _has_known_name(line, column):
        is_narrower = len(_filled_range(line)) < len(_filled_range(rows[0])) and separator != " "
        if _has_known_name(above[-2], column) or (is_narrower and names[0]):
            raise InputError(f"{file}, line {line.number}: {' '.join(names)!r}: must have a number in each column")
        notes.append(f"{file}, line {line.number}: is read as the header, and the line above it as a title")

    if len(names) == width or column is not None or (len(names) > width and separator != " "):
        return names
    if _may_have_decimal_commas(rows, separator):
        raise InputError(
            f"{file}, line {rows[0].number}: {','.join(rows[0].cells)} may be one number or two cells; write the "
            "numbers with a decimal point, or name both columns in the header"
        )
    if len(names) == width - 1 > 1 and _may_number_workers([row.cells[0] for row in rows]):
        return ["", *names]  # R writes no name above its row names
    notes.append(f"{file}, line {line.number}: is read as a title, because it does not name every column")
    return []


def _may_have_decimal_commas(rows: list[Line], separator: str) -> bool:
    """Return whether rows of two integers could also be one column of numbers with decimal commas."""
    has_two_columns = separator == "," and _filled_range(rows[0]).stop == 2
    return has_two_columns and all(re.fullmatch(r"-?\d+(,\d+)?,*", ",".join(row.cells)) for row in rows)


def _has_units(line: Line) -> bool:
    """Return whether a line has a known unit, or only dashes and words in brackets."""
    return is_row_of_units(line.cells) or all(re.fullmatch(r"-?|[(\[].*[)\]]", cell) for cell in line.cells)


def _has_known_name(line: Line, column: str | None) -> bool:
    """Return whether a line names the column of the workers, or the one that the scenario selects."""
    if column is not None and ColumnSpec(column).indices_in(line.cells):
        return True
    return any(WORKER_COLUMN.fullmatch(fold_name(cell)) for cell in line.cells)


def _commented_header(lines: list[Line], first_row: Line, column: str | None) -> list[str]:
    """Return the names in a comment above the rows, as NumPy writes it, if one of them is known."""
    comments = [line for line in lines[:HEADER_SEARCH_LINES] if line.is_comment and line.number < first_row.number]
    if not comments:
        return []
    unmarked = [cell.lstrip("#%/ ") for cell in comments[-1].cells]
    names = [name for name in unmarked if name]
    is_header = len(names) == len(first_row.cells) and _has_known_name(Line(0, names), column)
    return names if is_header else []


def _read_array(file: str, name: str | None) -> np.ndarray:
    with array_errors(file, "numpy.save or numpy.savez"):
        names = array_names(file)
        if names is None and name is not None:
            raise InputError(f"{file}: holds one array without a name; remove `column`")
        if names is not None and name not in names and (name is not None or len(names) != 1):
            raise InputError(f"{file}: has the arrays {', '.join(names)}; name one with `column`")
        (array,) = load_arrays(file, names if name is None else [name])
    if array.dtype.kind not in "biuf" or not array.size or not np.isfinite(array).all():
        raise InputError(f"{file}: must hold finite real numbers, at least one")
    return array.astype(np.float64, copy=False)
