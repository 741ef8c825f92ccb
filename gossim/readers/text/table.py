"""Reader for tables with a header: recorded steps, traces, outages, measurements and data sets.

Errors name the file, line and column.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Iterable, Sequence
from functools import partial
from itertools import compress, pairwise

from ...base.errors import InputError
from ...base.validation.unit_names import SIZE, UNITS, size_unit_key, unit_key
from .cells import Line, TableText
from .column_units import GRADIENTS, is_unitless_name, stated_units, unit_mismatch
from .header import ColumnError, ColumnSpec, find_header
from .numerals import Rule, numbers_in, readings, require, without_unit

SUMMARY = re.compile(
    r"(grand |sub)?(total[es]?|sum|mean|average|avg|median|std|stdev|min|max|count|overall|all|"
    r"summe|gesamt\w*|mittelwert|somme|moyenne|suma|promedio)([ .].*|\W*)",  # codespell:ignore somme
    re.IGNORECASE,
)
"""Matches the labels that spreadsheets give to summary rows, such as totals and means."""


class UnitError(InputError):
    """The unit of a column is unknown or wrong. Its arguments are the column's name and the rule."""

    def __str__(self) -> str:
        return "column {}: {}".format(*self.args)


class Table:
    """The rows of a file that has at least the given `columns`. Row lengths are checked before any cell is converted.

    Attributes:
        header: The column names as written in the file, with units appended if a row of units or the cells state them.
        rows: The data rows, each as long as the header.
        notes: The assumptions made while reading that may affect the results.

    Raises:
        InputError: If a column is missing or duplicated, or a row does not match the header.
    """

    def __init__(self, source: str | TableText, *columns: str | ColumnSpec):
        specs = [ColumnSpec(column) if isinstance(column, str) else column for column in columns]
        text = TableText(source) if isinstance(source, str) else source
        file = text.file
        self.file = file
        self.notes: list[str] = []
        self._specs = {spec.name: spec for spec in specs}

        self.separator, header = find_header(text, specs)
        last_named = max(index for index, name in enumerate(header.cells) if name)
        self.names = header.cells[: last_named + 1]
        self.header = list(self.names)

        self.rows: list[Line] = []
        for line in text.lines(self.separator):
            if line.number > header.number and (not line.is_comment or self._looks_like_a_row(line)):
                self.rows.append(self._fit_to_header(line, len(header.cells)))
            elif line.number < header.number and all(map(readings, line.cells)):
                self.notes.append(
                    f"{file}, line {line.number}: is left out, because the header is line {header.number}"
                )

        self._leave_out_comments()
        self._take_units()
        self.rows = without_summary_rows(file, self.rows, self.notes)
        if not self.rows:
            raise InputError(f"{file}: has no rows under its header")

    def part(self, owned: Sequence[int], shared: Sequence[int]) -> Table:
        """Return a table of the columns `owned` and `shared`, with the rows that have a value in one of `owned`."""
        part = copy.copy(self)
        columns = [*owned, *shared]
        part.names = [self.names[column] for column in columns]
        part.header = [self.header[column] for column in columns]
        part._specs = {}
        rows = (row for row in self.rows if any(row.cells[column] for column in owned))
        part.rows = [Line(row.number, [row.cells[column] for column in columns]) for row in rows]
        return part

    def rows_where(self, flags: Iterable[bool]) -> Table:
        """Return a table of the rows whose flag is true."""
        part = copy.copy(self)
        part.rows = list(compress(self.rows, flags))
        return part

    def has(self, column: str) -> bool:
        return bool(ColumnSpec(column).indices_in(self.names))

    def column_index(self, column: str | int) -> int:
        """Return the zero-based index of a column, given its name or its index."""
        if isinstance(column, int):
            return column
        matches = self._specs.get(column, ColumnSpec(column)).indices_in(self.names)
        if len(matches) > 1:
            raise ColumnError(f"{self.file}: has {len(matches)} columns '{column}'; which one do you mean?")
        return matches[0]

    def line_number(self, row: int) -> int:
        return self.rows[row].number

    def where(self, column: str | int, row: int) -> str:
        """Return the prefix of a message about a cell: its file, line and column."""
        return f"{self.file}, line {self.line_number(row)}: {self.names[self.column_index(column)]} = "

    def strings(self, column: str | int) -> list[str]:
        index = self.column_index(column)
        return [row.cells[index] for row in self.rows]

    def numbers(self, column: str | int, rule: Rule | None = None) -> list[float]:
        """Parse a column as numbers that satisfy `rule`.

        A missing value is NaN if there is no rule, or if the column may be empty.
        """
        strings = self.strings(column)
        where = partial(self.where, column)
        all_cells = (cell for row in self.rows for cell in row.cells)
        values = numbers_in(strings, self.separator, where, self.notes, all_cells)
        if rule is None:
            return values

        may_be_empty = any(spec.name == column and spec.may_be_empty for spec in self._specs.values())
        checked_rows = [row for row, text in enumerate(strings) if not (may_be_empty and text.lower() in ("", "inf"))]
        checked_values = [values[row] for row in checked_rows]
        checked_strings = [strings[row] for row in checked_rows]
        require(rule, checked_values, checked_strings, lambda index: where(checked_rows[index]))
        return values

    def integers(self, column: str, rule: Rule) -> list[int]:
        return [int(number) for number in self.numbers(column, rule)]

    def factor(
        self,
        column: str | int,
        usual: str,
        unit: str | None,
        key: str = "unit: {}",
        per: re.Pattern[str] = GRADIENTS,
        assume: bool = False,
        advice: str = "set `unit` to confirm or change this",
    ) -> float:
        """Return the factor that converts a column to seconds, bytes or bytes per second.

        Args:
            column: The column, whose name may state the unit.
            usual: The default unit, which also determines the quantity.
            unit: The unit that the scenario specifies, if any.
            key: How the scenario specifies a unit, for messages.
            per: The words that may follow a unit of time and "per".
            assume: Whether to assume the `usual` unit, with a note, if no word in the name could be a unit.
            advice: The end of that note, which explains how to state the unit.

        Raises:
            UnitError: If the unit is unknown, or the scenario and the column name contradict each other.
        """
        name = self.header[self.column_index(column)]
        if assume and unit is None and is_unitless_name(name):
            self.notes.append(
                f"column {name}: states no unit in {self.file}, and is read as {UNITS[usual].words}; {advice}"
            )
            return UNITS[usual].factor

        if mismatch := unit_mismatch(name, self.file, usual, unit, key, per):
            raise UnitError(name, mismatch)
        column_unit = unit or stated_units(name, per, UNITS[usual].quantity == SIZE).units[0]
        if unit is None and column_unit == "min" and not re.search(r"minute|mins|[(\[]min", name.lower()):
            self.notes.append(f"column {name}: is read as minutes in {self.file}; if `min` is a minimum, rename it")
        return UNITS[column_unit].factor

    def _looks_like_a_row(self, line: Line) -> bool:
        width = len(self.names)
        return len(line.cells) >= width and not any(line.cells[width:]) and any(map(readings, line.cells))

    def _leave_out_comments(self) -> None:
        """Drop rows such as `#3,0.5` if all other rows begin with a number. Otherwise `#3` may be a name."""
        marked = [row for row in self.rows if row.is_comment]
        if not marked or len(marked) == len(self.rows):
            return
        others = [row for row in self.rows if not row.is_comment]
        reading = "values, not as comments"
        if all(readings(row.cells[0]) for row in others):
            self.rows = others
            reading = "comments, not as values"
        self.notes.append(f"{self.file}, line {marked[0].number}: rows that begin like this are read as {reading}")

    def _fit_to_header(self, line: Line, fields: int) -> Line:
        """Pad or trim a line to one cell per column name. `fields` counts the header's cells, including empty ones."""
        cells = line.cells
        width = len(self.names)
        if cells[:width] == self.names and not all(map(readings, self.names)):
            raise InputError(
                f"{self.file}, line {line.number}: is the header again; each run or table needs a separate file"
            )

        if len(cells) == width:
            number, comment_mark, _ = cells[-1].partition(" #")
            if comment_mark and readings(number.strip()):
                return Line(line.number, [*cells[:-1], number.strip()])
            return line

        message = f"{self.file}, line {line.number}: has {len(cells)} cells, but the header has {width}"
        may_be_empty = {self.column_index(name): spec.may_be_empty for name, spec in self._specs.items()}
        has_extra_cells = any(cells[width:])
        if self.separator == "," and len(cells) > width:
            halves = _split_decimal(cells)
            last_cell_may_be_shifted = len(cells) > fields and may_be_empty.get(width - 1, True)
            if halves and (has_extra_cells or last_cell_may_be_shifted):
                raise InputError(f"{message}; {','.join(halves)} may be the number {'.'.join(halves)}, or two cells")

        lacks_optional_cell = any(is_optional and column >= len(cells) for column, is_optional in may_be_empty.items())
        # With spaces as separators, it is unknown which cell is missing.
        if has_extra_cells or self.separator == " " or lacks_optional_cell:
            raise InputError(message)
        padded = cells + [""] * width
        return Line(line.number, padded[:width])

    def _take_units(self) -> None:
        """Move units into the header, from a first row without numbers or from each cell of a column."""
        if self.rows and is_row_of_units(self.rows[0].cells):
            units = [cell.strip("()[] ") for cell in self.rows[0].cells]
            self.header = [f"{name} ({unit})" for name, unit in zip(self.names, units, strict=True)]
            del self.rows[0]

        for column in range(len(self.names)):
            numbers, unit = without_unit(self.strings(column))
            if unit:
                self.header[column] += f" ({unit})"
                for row, number in zip(self.rows, numbers, strict=True):
                    row.cells[column] = number


def is_row_of_units(cells: Sequence[str]) -> bool:
    """Return whether a row has a unit, and no numbers."""
    units = [cell.strip("()[] ") for cell in cells]
    return not any(map(readings, units)) and any(unit_key(unit) or size_unit_key(unit) for unit in units)


def without_summary_rows(file: str, rows: list[Line], notes: list[str]) -> list[Line]:
    """Drop rows with a label such as `Total`, if it is in a numeric column or occurs only once, at the end."""
    width = len(rows[0].cells) if rows else 0
    for column in range(width):
        labels = _summary_labels([row.cells[column] for row in rows])
        if not labels:
            continue

        for row in rows:
            if row.cells[column] in labels:
                notes.append(f"{file}, line {row.number}: the row '{row.cells[column]}' is a summary and is left out")
        rows = [row for row in rows if row.cells[column] not in labels]
    return rows


def _summary_labels(cells: list[str]) -> set[str]:
    """Return the cells of a column that mark their rows as summaries."""
    labels = {cell for cell in set(cells) if cell[:1].isalpha() and SUMMARY.fullmatch(cell)}
    if not labels:
        return set()

    others = [cell for cell in cells if cell not in labels]
    once_at_the_end = len(cells) == len(others) + len(labels) and labels == set(cells[len(others) :])
    may_be_names = {label.lower() for label in labels} <= {"min", "max"}
    if others and ((once_at_the_end and not may_be_names) or all(map(readings, others))):
        return labels
    return set()


def _split_decimal(cells: Sequence[str]) -> tuple[str, str] | None:
    """Return two adjacent cells that could be one number with a decimal comma, or None."""
    if any("." in cell and readings(cell) for cell in cells):
        return None
    for pair in reversed(list(pairwise(cells))):
        if re.fullmatch(r"-?\d+,\d+", ",".join(pair)):
            return pair
    return None
