"""Separation of the numbers of a matrix from its titles, labels and summaries."""

from __future__ import annotations

from ...base.errors import InputError
from ..text.cells import Line
from ..text.numerals import is_failed_number, number_or_nan, readings, without_unit
from ..text.table import SUMMARY
from .labels import as_integer, have_same_labels, is_numbering, named_ends


def titles_and_rows(file: str, lines: list[Line]) -> tuple[list[Line], list[Line]]:
    """Split the lines into the text above the numbers and the data rows, with empty outer columns removed."""
    rows = [line for line in lines if not line.is_comment]
    while len(rows) > 1 and _is_text(rows[0], rows[-1]):
        del rows[0]
    rows[1:] = [row for row in rows[1:] if any(row.cells[1:]) or readings(row.cells[0])]  # a footer, or pandas' index
    if not rows:
        raise InputError(f"{file}: is empty")

    filled_columns = [column for row in rows for column, cell in enumerate(row.cells) if cell]
    kept = slice(min(filled_columns), max(filled_columns) + 1)
    return lines[: lines.index(rows[0])], [Line(row.number, row.cells[kept]) for row in rows]


def _is_text(line: Line, last: Line) -> bool:
    """Return whether a line is a title or header: it has no numbers, or begins with a word and has few numbers."""
    count = _count_numbers(line)
    return not count or (line.cells[0][:1].isalpha() and count < _count_numbers(last) - 1)


def _count_numbers(line: Line) -> int:
    """Count the cells that have a number, with or without a unit."""
    return sum(bool(readings(cell) or without_unit([cell])[1]) for cell in line.cells)


def without_summaries(file: str, above: list[Line], rows: list[Line], notes: list[str]) -> list[Line]:
    """Remove trailing rows and columns with a summary label such as `Mean`."""
    while len(rows) > 1 and SUMMARY.fullmatch(rows[-1].cells[0]):
        summary = rows.pop()
        notes.append(f"{file}, line {summary.number}: the row '{summary.cells[0]}' is a summary and is left out")

    while above and len(rows[0].cells) >= len(above[-1].cells) > len(rows) and SUMMARY.fullmatch(above[-1].cells[-1]):
        label = above[-1].cells.pop()
        notes.append(f"{file}: the column '{label}' is a summary and is left out")
        rows = [Line(row.number, row.cells[:-1] or row.cells) for row in rows]
    return rows


def without_labels(file: str, above: list[Line], rows: list[Line]) -> tuple[list[str], list[str], list[Line]]:
    """Return the column labels, the row labels, and the square of values.

    A row of numeric labels is appended to `above`.
    """
    reject_pairs(file, above, rows, "sender", "receiver")
    first = rows[0].cells
    if (len(rows) > len(first) and is_numbering(first)) or _has_numeric_labels(file, rows):
        above.append(rows[0])
        rows = rows[1:]

    first_column = [row.cells[0] for row in rows]
    top = column_labels(above, first_column, len(rows))
    is_labelled = (
        is_numbering(first_column) or not any(map(readings, first_column)) or sorted(first_column) == sorted(top)
    )
    side = first_column if is_labelled and len(rows[0].cells) > len(rows) else []
    if side:
        rows = [Line(row.number, row.cells[1:]) for row in rows]

    for row in rows:
        if len(row.cells) != len(rows):
            raise InputError(
                f"{file}, line {row.number}: has {len(row.cells)} columns, but the file has {len(rows)} rows"
            )
    return top, side, rows


def column_labels(above: list[Line], first_column: list[str], size: int) -> list[str]:
    """Return the last `size` cells of the line `above` a matrix that has its row labels, or else of the header."""
    tops = [[cell for cell in line.cells if cell][-size:] for line in above]
    for labels in tops:
        if len(labels) == size and have_same_labels(labels, first_column):
            return labels

    candidates = [labels for labels, line in zip(tops, above, strict=True) if not line.is_comment]
    if len(candidates) > 1 and len(candidates[-1]) == 1:  # pandas writes the name of the index below the header
        return candidates[-2]
    return candidates[-1] if above and not above[-1].is_comment else []


def reject_pairs(file: str, above: list[Line], rows: list[Line], row_role: str, column_role: str) -> None:
    """Raise InputError if the header of a table that must be a matrix names the two ends of a link."""
    if not above:
        return
    header = above[-1].cells
    ends = named_ends(header)
    if ends is None or have_same_labels(header[-len(rows) :], [row.cells[0] for row in rows]):
        return

    # A title such as "latency from sender to receiver" has these words too.
    is_square = len(rows[0].cells) in (len(rows), len(rows) + 1)
    is_aligned = len(header) == len(rows[0].cells) and abs(ends[0] - ends[1]) == 1
    nodes = [row.cells[end] for row in rows for end in ends if end < len(row.cells)]
    are_nodes = all(as_integer(node) is not None or not readings(node) for node in nodes)
    if not is_square or (is_aligned and are_nodes and len(header) > 2):
        raise InputError(
            f"{file}: lists pairs, but must have a row for each {row_role} and a column for each {column_role}; "
            "convert it with pandas.pivot_table"
        )


def _has_numeric_labels(file: str, rows: list[Line]) -> bool:
    """Return whether the first row and column are numeric labels, as pandas writes them."""
    corner, *top = rows[0].cells
    side = [row.cells[0] for row in rows[1:]]
    if len(top) < 2 or len(top) != len(side):
        return False
    if not any(map(readings, side)):  # the rows have names
        return is_numbering(top)
    if sorted(top) != sorted(side) or len(set(top)) < len(top) or not all(number_or_nan(t).is_integer() for t in top):
        return False

    # After a number in the corner, `0 1` may also be the values in the first row of a 3 × 3 matrix.
    corner_is_number = bool(readings(corner))
    counts_from_zero = number_or_nan(top[0]) == 0 and is_numbering(top)
    if counts_from_zero and (len(top) > 2 or not corner_is_number):
        return True
    if corner_is_number:
        return False

    like_the_diagonal = all(row.cells[index : index + 1] == [corner] for index, row in enumerate(rows))
    may_be_a_value = like_the_diagonal or is_failed_number(corner)
    if may_be_a_value and is_numbering(top):
        raise InputError(
            f"{file}, line {rows[0].number}: may be the labels of {len(top)} workers, or the first of {len(rows)} "
            "rows; write a word in its first cell if it holds labels, and 0 otherwise"
        )
    return not may_be_a_value
