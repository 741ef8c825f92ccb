"""Reader for tables with a header: recorded steps, traces, outages, measurements and data sets.

Errors name the file, line and column.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Iterable, Sequence
from functools import partial
from itertools import compress, pairwise

from ...errors import InputError
from ...schema.unit_names import SIZE, UNITS, size_unit_key, unit_key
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
        wanted = [ColumnSpec(column) if isinstance(column, str) else column for column in columns]
        text = TableText(source) if isinstance(source, str) else source
        file = text.file
        self.file = file
        self.notes: list[str] = []
        self._wanted = {column.name: column for column in wanted}
        self.separator, header = find_header(text, wanted)
        self.names = header.cells[: max(at for at, name in enumerate(header.cells) if name) + 1]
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

    def part(self, own: Sequence[int], shared: Sequence[int]) -> Table:
        """Return a table of the columns `own` and `shared`, with the rows that have a value in one of `own`."""
        part = copy.copy(self)
        places = [*own, *shared]
        part.names = [self.names[at] for at in places]
        part.header = [self.header[at] for at in places]
        part._wanted = {}
        rows = (row for row in self.rows if any(row.cells[at] for at in own))
        part.rows = [Line(row.number, [row.cells[at] for at in places]) for row in rows]
        return part

    def rows_where(self, flags: Iterable[bool]) -> Table:
        """Return a table of the rows whose flag is true."""
        part = copy.copy(self)
        part.rows = list(compress(self.rows, flags))
        return part

    def has(self, column: str) -> bool:
        return bool(ColumnSpec(column).places(self.names))

    def place(self, column: str | int) -> int:
        """Return the zero-based index of a column, given its name or its index."""
        if isinstance(column, int):
            return column
        places = self._wanted.get(column, ColumnSpec(column)).places(self.names)
        if len(places) > 1:
            raise ColumnError(f"{self.file}: has {len(places)} columns '{column}'; which one do you mean?")
        return places[0]

    def line_number(self, row: int) -> int:
        return self.rows[row].number

    def where(self, column: str | int, row: int) -> str:
        """Return the prefix of a message about a cell: its file, line and column."""
        return f"{self.file}, line {self.line_number(row)}: {self.names[self.place(column)]} = "

    def strings(self, column: str | int) -> list[str]:
        place = self.place(column)
        return [row.cells[place] for row in self.rows]

    def numbers(self, column: str | int, rule: Rule | None = None) -> list[float]:
        """Parse a column as numbers that satisfy `rule`. Missing values are NaN if there is no rule or they are
        allowed.
        """
        strings = self.strings(column)
        where = partial(self.where, column)
        values = numbers_in(
            strings, self.separator, where, self.notes, (cell for row in self.rows for cell in row.cells)
        )
        if rule is not None:
            optional = any(wanted.name == column and wanted.may_be_empty for wanted in self._wanted.values())
            given = [at for at, text in enumerate(strings) if not (optional and text.lower() in ("", "inf"))]
            require(rule, [values[at] for at in given], [strings[at] for at in given], lambda at: where(given[at]))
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
        name = self.header[self.place(column)]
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
            number, mark, _ = cells[-1].partition(" #")
            return Line(line.number, [*cells[:-1], number.strip()]) if mark and readings(number.strip()) else line
        message = f"{self.file}, line {line.number}: has {len(cells)} cells, but the header has {width}"
        optional = {self.place(name): wanted.may_be_empty for name, wanted in self._wanted.items()}
        halves = _split_decimal(cells) if self.separator == "," and len(cells) > width else None
        if halves and (any(cells[width:]) or (len(cells) > fields and optional.get(width - 1, True))):
            raise InputError(f"{message}; {','.join(halves)} may be the number {'.'.join(halves)}, or two cells")
        # With spaces as separators, it is unknown which cell is missing.
        if any(cells[width:]) or self.separator == " " or any(may and at >= len(cells) for at, may in optional.items()):
            raise InputError(message)
        return Line(line.number, [*cells, *[""] * width][:width])

    def _take_units(self) -> None:
        """Move units into the header, from a first row without numbers or from each cell of a column."""
        if self.rows and is_row_of_units(self.rows[0].cells):
            units = [cell.strip("()[] ") for cell in self.rows[0].cells]
            self.header = [f"{name} ({unit})" for name, unit in zip(self.names, units, strict=True)]
            del self.rows[0]
        for place in range(len(self.names)):
            numbers, unit = without_unit(self.strings(place))
            if unit:
                self.header[place] += f" ({unit})"
                for row, number in zip(self.rows, numbers, strict=True):
                    row.cells[place] = number


def is_row_of_units(cells: Sequence[str]) -> bool:
    """Return whether a row has a unit, and no numbers."""
    units = [cell.strip("()[] ") for cell in cells]
    return not any(map(readings, units)) and any(unit_key(unit) or size_unit_key(unit) for unit in units)


def without_summary_rows(file: str, rows: list[Line], notes: list[str]) -> list[Line]:
    """Drop rows with a label such as `Total`, if it is in a numeric column or occurs only once, at the end."""
    for place in range(len(rows[0].cells) if rows else 0):
        strings = [row.cells[place] for row in rows]
        words = {text for text in set(strings) if text[:1].isalpha() and SUMMARY.fullmatch(text)}
        others = [text for text in strings if text not in words] if words else []
        at_the_end = len(strings) == len(others) + len(words) and words == set(strings[len(others) :])
        may_be_names = {word.lower() for word in words} <= {"min", "max"}
        if others and ((at_the_end and not may_be_names) or all(map(readings, others))):
            for row in rows:
                if row.cells[place] in words:
                    notes.append(
                        f"{file}, line {row.number}: the row '{row.cells[place]}' is a summary and is left out"
                    )
            rows = [row for row in rows if row.cells[place] not in words]
    return rows


def _split_decimal(cells: Sequence[str]) -> tuple[str, str] | None:
    """Return two adjacent cells that could be one number with a decimal comma, or None."""
    if any("." in cell and readings(cell) for cell in cells):
        return None
    return next((pair for pair in reversed([*pairwise(cells)]) if re.fullmatch(r"-?\d+,\d+", ",".join(pair))), None)
