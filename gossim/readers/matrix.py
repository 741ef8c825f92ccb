"""Reader for square matrices of latencies or bandwidths, with optional row and column labels."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple

from ..errors import InputError
from ..schema.unit_names import UNITS, normalise_unit, unit_key
from .cells import Line, TableText
from .edges import ENDS
from .from_file import Reading, cache_by_file
from .header import fold_name
from .numerals import POSITIVE, SECONDS, number_or_nan, numbers_in, readings, require, without_unit
from .table import SUMMARY

LONG_S, SLOW_BYTES_PER_S = 1.0, 1e5
"""A latency of at least LONG_S, or no bandwidth above SLOW_BYTES_PER_S, suggests that another unit was meant."""


class Matrix(NamedTuple):
    """The `values` by sender (row) and receiver (column), with a zero diagonal, and the line number of each row."""

    values: tuple[tuple[float, ...], ...]
    lines: list[int]
    machines: tuple[str, ...] = ()
    """The normalized label of each row; empty unless every row has one."""


@cache_by_file
def read_matrix(file: str, usual: str, unit: str | None) -> Reading[Matrix]:
    """Read a matrix and convert it to the base unit.

    Args:
        file: The file to read.
        usual: The base unit, `s` or `B/s`. It is assumed if no unit is stated.
        unit: The unit of the file, if the scenario specifies one.

    Raises:
        InputError: If the file is not such a matrix. The message names the file, line and column.
    """
    text, notes = TableText(file), list[str]()
    separator = text.likely_separator()
    above, rows = _titles_and_rows(file, list(text.lines(separator)))
    top, side, rows = _without_labels(file, above, _without_summaries(file, above, rows, notes))
    size = len(rows)
    order = _column_order(file, top, side, size, notes)
    places = [(i, order[j]) for i in range(size) for j in range(size) if i != j]
    cells, in_cells = without_unit([rows[i].cells[j] for i, j in places])

    def where(at: int) -> str:
        return f"{file}, line {rows[places[at][0]].number}, column {places[at][1] + 1 + bool(side)}: "

    numbers = numbers_in(cells, separator, where, notes)
    require(SECONDS if usual == "s" else POSITIVE, numbers, cells, where)
    heading = " ".join(cell for line in above for cell in line.cells if cell not in side) + f" ({in_cells})"
    file_unit = _stated_unit(file, heading, usual, unit) or _assumed_unit(file, numbers, usual, notes)
    if unit is None and file_unit != usual:
        notes.append(
            f"{file}: is read as {UNITS[file_unit].words}, as its text states; `unit: {file_unit}` confirms it"
        )
    if usual == "s" and re.search(r"(?<![a-z])(rtt|round.?trip|ping)", heading.lower()):
        notes.append(f"{file}: seems to hold round-trip times but is read as one-way; if so, halve its numbers")
    rest = iter(numbers)
    values = tuple(
        tuple(0.0 if i == j else next(rest) * UNITS[file_unit].factor for j in range(size)) for i in range(size)
    )
    machines = tuple(map(fold_name, side or top))
    return Reading(Matrix(values, [row.number for row in rows], machines if len(machines) == size else ()), notes)


def align_matrix(matrix: Matrix, file: str, machines: Sequence[str], other_file: str) -> Reading[Matrix]:
    """Reorder a matrix so that it begins with the `machines` of another one, in their order.

    Matrices without labels, or with unrelated ones, are matched by position.

    Raises:
        InputError: If the labels contradict a match by position, and the matrix lacks some of the machines.
    """
    names = matrix.machines
    differing = [(name, other) for name, other in zip(names, machines, strict=False) if name != other]
    if not differing:
        return Reading(matrix, [])
    leading = machines[: len(names)]
    if set(leading) <= set(names) and all(len(set(labels)) == len(labels) for labels in (names, leading)):
        order = [names.index(name) for name in dict.fromkeys([*leading, *names])]
        values = tuple(tuple(matrix.values[i][j] for j in order) for i in order)
        aligned = Matrix(values, [matrix.lines[i] for i in order], tuple(names[i] for i in order))
        return Reading(aligned, [f"{file}: is matched by its labels; workers are in the order of {other_file}"])
    if any(name in machines or other in names for name, other in differing) and not all(
        map(_is_numbering, (names, machines))
    ):
        raise InputError(
            f"{file}: has the machines {', '.join(names)}, and {other_file} has {', '.join(machines)}; "
            "both must list the same machines, each once"
        )
    name, other = differing[0]
    return Reading(
        matrix, [f"{file}: has other labels than {other_file}, and is matched by position: {name} is {other}"]
    )


def _titles_and_rows(file: str, lines: list[Line]) -> tuple[list[Line], list[Line]]:
    """Split the lines into the text above the numbers and the data rows, with empty outer columns removed."""
    rows = [line for line in lines if not line.is_comment]
    while len(rows) > 1 and _is_text(rows[0], rows[-1]):
        del rows[0]
    rows[1:] = [row for row in rows[1:] if any(row.cells[1:]) or readings(row.cells[0])]  # a footer, or pandas' index
    if not rows:
        raise InputError(f"{file}: is empty")
    used = [at for row in rows for at, cell in enumerate(row.cells) if cell]
    kept = slice(min(used), max(used) + 1)
    return lines[: lines.index(rows[0])], [Line(row.number, row.cells[kept]) for row in rows]


def _is_text(line: Line, last: Line) -> bool:
    """Return whether a line is a title or header: it has no numbers, or begins with a word and has few numbers."""
    count, usual = (sum(bool(readings(cell) or without_unit([cell])[1]) for cell in row.cells) for row in (line, last))
    return not count or (line.cells[0][:1].isalpha() and count < usual - 1)


def _without_summaries(file: str, above: list[Line], rows: list[Line], notes: list[str]) -> list[Line]:
    """Remove trailing rows and columns with a summary label such as `Mean`."""
    while len(rows) > 1 and SUMMARY.fullmatch(label := rows[-1].cells[0]):
        notes.append(f"{file}, line {rows.pop().number}: the row '{label}' is a summary and is left out")
    while above and len(rows[0].cells) >= len(above[-1].cells) > len(rows) and SUMMARY.fullmatch(above[-1].cells[-1]):
        notes.append(f"{file}: the column '{above[-1].cells.pop()}' is a summary and is left out")
        rows = [Line(row.number, row.cells[:-1] or row.cells) for row in rows]
    return rows


def _without_labels(file: str, above: list[Line], rows: list[Line]) -> tuple[list[str], list[str], list[Line]]:
    """Return the column labels, the row labels, and the square of values.

    A row of numeric labels is appended to `above`.
    """
    first, first_column = rows[0].cells, [row.cells[0] for row in rows]
    if (len(rows) > len(first) and _is_numbering(first)) or _has_numeric_labels(file, rows):
        above.append(rows[0])
        rows, first_column = rows[1:], first_column[1:]
    tops = [[cell for cell in line.cells if cell][-len(rows) :] for line in above]
    last = tops[-1] if above and not above[-1].is_comment else []
    top = next(
        (labels for labels in tops if sorted(map(fold_name, labels)) == sorted(map(fold_name, first_column))), last
    )
    if above and len(first) == 3 and all(set(names) & set(map(fold_name, above[-1].cells[:2])) for names in ENDS):
        raise InputError(f"{file}: lists pairs, but must have a row for each sender and a column for each receiver")
    is_labelled = (
        _is_numbering(first_column) or not any(map(readings, first_column)) or sorted(first_column) == sorted(top)
    )
    side = first_column if is_labelled and len(rows[0].cells) > len(rows) else []
    rows = [Line(row.number, row.cells[bool(side) :]) for row in rows]
    for row in rows:
        if len(row.cells) != len(rows):
            raise InputError(
                f"{file}, line {row.number}: has {len(row.cells)} columns, but the file has {len(rows)} rows"
            )
    return top, side, rows


def _is_numbering(strings: Sequence[str]) -> bool:
    """Return whether the strings are the sequence 0, 1, 2, … or 1, 2, 3, …."""
    return any([number_or_nan(text) for text in strings] == [*range(first, first + len(strings))] for first in (0, 1))


def _has_numeric_labels(file: str, rows: list[Line]) -> bool:
    """Return whether the first row and column are numeric labels, as pandas writes them."""
    corner, *top = rows[0].cells
    side = [row.cells[0] for row in rows[1:]]
    if len(top) < 2 or len(top) != len(side):
        return False
    if not any(map(readings, side)):  # the rows have names
        return _is_numbering(top)
    if sorted(top) != sorted(side) or len(set(top)) < len(top) or not all(number_or_nan(t).is_integer() for t in top):
        return False
    if number_or_nan(top[0]) == 0 and _is_numbering(top) and (len(top) > 2 or not readings(corner)):
        return True
    if readings(corner):
        return False
    like_the_diagonal = all(row.cells[at : at + 1] == [corner] for at, row in enumerate(rows))
    if like_the_diagonal and _is_numbering(top):
        raise InputError(
            f"{file}, line {rows[0].number}: may be the labels of {len(top)} workers, or the first of {len(rows)} "
            "rows; write a word in its first cell if it holds labels, and 0 otherwise"
        )
    return not like_the_diagonal


def _column_order(file: str, top: list[str], side: list[str], size: int, notes: list[str]) -> Sequence[int]:
    """Return the column index of each worker. Workers are numbered in row order."""
    columns, rows = ([fold_name(label) for label in labels] for labels in (top, side))
    if side and all(map(readings, side)) and not _is_numbering(side):
        notes.append(f"{file}: workers are numbered in the order of the rows, so worker 0 has the label {side[0]}")
    if len(set(rows)) == size and set(rows) == set(columns):
        return [columns.index(label) for label in rows]
    if rows and len(columns) == size and rows != columns:
        notes.append(f"{file}: rows and columns have different labels, and are assumed to be in the same order")
    return range(size)


def _stated_unit(file: str, heading: str, usual: str, unit: str | None) -> str | None:
    """Return the unit that the scenario or the text above the matrix states, or None.

    `us` and `s` are recognized only in brackets or after "in", and `min` and `h` never, because they often mean
    something else.
    """
    marked = re.findall(r"(?:[(\[]|\bin |unit\W+|(?:latency|delay|rtt)_)([^\W\d_]+)(?=[)\],]|\s|$)", heading)
    words = [
        word
        for word in re.findall(r"(?<![\w/])(?<!\d )[^\W\d]+(?:/\w+)?", normalise_unit(heading).replace("_", " "))
        if word.lower() not in ("us", "s", "ns", "ps", "second")
    ]
    units = {name for word in (*words, *filter(str.islower, marked)) if (name := unit_key(word))} - {"min", "h"}
    stated = sorted(name for name in units if UNITS[name].quantity == UNITS[usual].quantity)
    if unit is not None and stated and unit not in stated:
        raise InputError(f"{file}: says {' and '.join(stated)}, which contradicts `unit: {unit}`")
    if unit is None and len(stated) > 1:
        raise InputError(f"{file}: may be in {' or '.join(stated)}; state it with `unit`")
    ambiguous = [word for word in words if re.fullmatch(r"([kmgt]i?b(it|yte)?|bit)s?(/\w+|ps)?", word.lower())]
    if unit is None and usual != "s" and ambiguous and not stated:
        raise InputError(
            f"{file}: '{ambiguous[0]}' is not a clear unit of rate; state one, such as `unit: kbit/s` or `kB/s`"
        )
    return unit or next(iter(stated), None)


def _assumed_unit(file: str, numbers: list[float], usual: str, notes: list[str]) -> str:
    """Return the `usual` unit, and add a note if the numbers are implausible in that unit."""
    if numbers and (max(numbers) >= LONG_S if usual == "s" else max(numbers) <= SLOW_BYTES_PER_S):
        other = "ms" if usual == "s" else "Mbit/s"
        notes.append(
            f"{file}: states no unit, so {max(numbers):g} is read as {UNITS[usual].words}; "
            f"write `unit: {other}` or `unit: {usual}`"
        )
    return usual
