"""Tables with a header: recorded steps, traces, outages, measurements and data. Errors name file, line and column."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from itertools import pairwise

from ..errors import InputError
from ..schema.unit_names import SIZE, UNITS, size_named, unit_key
from .cells import Line, TableText
from .column_units import GRADIENTS, refusal, says_nothing, stated_units
from .header import ColumnError, Wanted, find_header
from .numerals import Rule, numbers_in, readings, require, without_unit

SUMMARY = re.compile(
    r"(grand |sub)?(total[es]?|sum|mean|average|avg|median|std|stdev|min|max|count|overall|all|"
    r"summe|gesamt\w*|mittelwert|somme|moyenne|suma|promedio)([ .].*|\W*)",  # codespell:ignore somme
    re.IGNORECASE,
)
"""What spreadsheets write beside a row that sums up the others."""


class UnitError(InputError):
    """The unit of a column is unknown or wrong. Its arguments are the column's name and the rule."""

    def __str__(self) -> str:
        return "column {}: {}".format(*self.args)


class Table:
    """The rows of a file that has these `columns`, and maybe others. Cells are counted before any is converted.

    Attributes:
        header: The names of the columns as the file has them, with their units if a row of units follows.
        rows: The lines with values, each as long as the header.
        notes: What was assumed, where that can change a number.

    Raises:
        InputError: If a column is missing or occurs twice, or a row does not fit the header.
    """

    def __init__(self, file: str, *columns: str | Wanted):
        wanted = [Wanted(column) if isinstance(column, str) else column for column in columns]
        self.file, self.notes, text = file, list[str](), TableText(file)
        self._wanted = {column.name: column for column in wanted}
        self.separator, header = find_header(text, wanted)
        self.names = header.cells[: max(at for at, name in enumerate(header.cells) if name) + 1]
        self.header, self.rows = list(self.names), list[Line]()
        for line in text.lines(self.separator):
            if line.number > header.number and (not line.is_comment or self._looks_like_a_row(line)):
                self.rows.append(self._counted(line, len(header.cells)))
            elif line.number < header.number and all(map(readings, line.cells)):
                self.notes.append(
                    f"{file}, line {line.number}: is left out, because the header is line {header.number}"
                )
        self._leave_out_comments()
        self._take_units()
        self._leave_out_summaries()
        if not self.rows:
            raise InputError(f"{file}: has no rows under its header")

    def has(self, column: str) -> bool:
        return bool(Wanted(column).places(self.names))

    def place(self, column: str | int) -> int:
        """Return the place of a column, from 0, by its name. A place is returned as it is."""
        if isinstance(column, int):
            return column
        places = self._wanted.get(column, Wanted(column)).places(self.names)
        if len(places) > 1:
            raise ColumnError(f"{self.file}: has {len(places)} columns '{column}'; which one do you mean?")
        return places[0]

    def line_number(self, row: int) -> int:
        return self.rows[row].number

    def where(self, column: str | int, row: int) -> str:
        """Return the beginning of a message about a cell."""
        return f"{self.file}, line {self.line_number(row)}: {self.names[self.place(column)]} = "

    def texts(self, column: str | int) -> list[str]:
        place = self.place(column)
        return [row.cells[place] for row in self.rows]

    def numbers(self, column: str | int, rule: Rule | None = None) -> list[float]:
        """Return the numbers of a column. Without a `rule`, and where it may be empty, a missing one is NaN."""
        texts, where = self.texts(column), partial(self.where, column)
        found = numbers_in(texts, self.separator, where, self.notes, (cell for row in self.rows for cell in row.cells))
        if rule is not None:
            optional = any(each.name == column and each.may_be_empty for each in self._wanted.values())
            given = [at for at, text in enumerate(texts) if not (optional and text.lower() in ("", "inf"))]
            require(rule, [found[at] for at in given], [texts[at] for at in given], lambda at: where(given[at]))
        return found

    def whole_numbers(self, column: str, rule: Rule) -> list[int]:
        return [int(number) for number in self.numbers(column, rule)]

    def factor(
        self,
        column: str,
        usual: str,
        unit: str | None,
        key: str = "unit: {}",
        per: re.Pattern[str] = GRADIENTS,
        assume: bool = False,
        advice: str = "`unit` says which it is",
    ) -> float:
        """Return the factor from the unit of a column to seconds, bytes or bytes per second.

        Args:
            column: The column, whose name may state the unit.
            usual: A unit of the right quantity.
            unit: The unit that the scenario states, if any.
            key: How the scenario states it, for messages.
            per: The words that may follow "per" after a unit of time.
            assume: Whether a name without anything like a unit means the `usual` one, with a note.
            advice: How to state the unit, for that note.

        Raises:
            UnitError: If the unit is not known, or the scenario and the name contradict each other.
        """
        name = self.header[self.place(column)]
        if assume and unit is None and says_nothing(name):
            self.notes.append(
                f"column {name}: states no unit, in {self.file}, and is read as {UNITS[usual].words}; {advice}"
            )
            return UNITS[usual].factor
        if wrong := refusal(name, self.file, usual, unit, key, per):
            raise UnitError(name, wrong)
        own = unit or stated_units(name, per, UNITS[usual].quantity == SIZE).units[0]
        if unit is None and own == "min" and not re.search(r"minute|mins|[(\[]min", name.lower()):
            self.notes.append(f"column {name}: is read as minutes, in {self.file}; if `min` is a minimum, rename it")
        return UNITS[own].factor

    def _looks_like_a_row(self, line: Line) -> bool:
        width = len(self.names)
        return len(line.cells) >= width and not any(line.cells[width:]) and any(map(readings, line.cells))

    def _leave_out_comments(self) -> None:
        """Leave out rows such as `#3,0.5` if all others begin with a number. Among names, `#3` may be one too."""
        marked, others = ([row for row in self.rows if row.is_comment == flag] for flag in (True, False))
        if marked and others:
            are_comments = all(readings(row.cells[0]) for row in others)
            self.rows, reading = (
                (others, "comments, not as values") if are_comments else (self.rows, "values, not as comments")
            )
            self.notes.append(f"{self.file}, line {marked[0].number}: rows that begin like this are read as {reading}")

    def _counted(self, line: Line, fields: int) -> Line:
        """Return a line with as many cells as there are names. The header has `fields`, empty ones included."""
        cells, width, where = line.cells, len(self.names), f"{self.file}, line {line.number}"
        if cells[:width] == self.names and not all(map(readings, self.names)):
            raise InputError(f"{where}: is the header again; each run or table needs a file of its own")
        if len(cells) == width:
            number, mark, _ = cells[-1].partition(" #")
            return Line(line.number, [*cells[:-1], number.strip()]) if mark and readings(number.strip()) else line
        counted = f"{where}: has {len(cells)} cells, and the header has {width}"
        optional = {self.place(name): each.may_be_empty for name, each in self._wanted.items()}
        halves = _halves(cells) if self.separator == "," and len(cells) > width else None
        if halves and (any(cells[width:]) or (len(cells) > fields and optional.get(width - 1, True))):
            raise InputError(f"{counted}; {','.join(halves)} may be the number {'.'.join(halves)}, or two cells")
        # Between spaces, any of the cells may be the missing one.
        if any(cells[width:]) or self.separator == " " or any(may and at >= len(cells) for at, may in optional.items()):
            raise InputError(counted)
        return Line(line.number, [*cells, *[""] * width][:width])

    def _take_units(self) -> None:
        """Move units into the header, from a first row without numbers or from each cell of a column."""
        units = [cell.strip("()[] ") for cell in self.rows[0].cells] if self.rows else []
        if not any(map(readings, units)) and any(unit_key(unit) or size_named(unit) for unit in units):
            self.header = [f"{name} ({unit})" for name, unit in zip(self.names, units, strict=True)]
            del self.rows[0]
        for place in range(len(self.names)):
            numbers, unit = without_unit(self.texts(place))
            if unit:
                self.header[place] += f" ({unit})"
                for row, number in zip(self.rows, numbers, strict=True):
                    row.cells[place] = number

    def _leave_out_summaries(self) -> None:
        """Leave out the rows with a word such as `Total` in a column of numbers, or only once and at the end."""
        for place in range(len(self.names)):
            texts = self.texts(place)
            words = set(filter(SUMMARY.fullmatch, set(texts)))
            others = [text for text in texts if text not in words] if words else []
            at_the_end = len(texts) == len(others) + len(words) and words == set(texts[len(others) :])
            may_be_names = {word.lower() for word in words} <= {"min", "max"}
            if others and ((at_the_end and not may_be_names) or all(map(readings, others))):
                for row in (row for row in self.rows if row.cells[place] in words):
                    self.notes.append(
                        f"{self.file}, line {row.number}: the row '{row.cells[place]}' sums up others, and is left out"
                    )
                self.rows = [row for row in self.rows if row.cells[place] not in words]


def _halves(cells: Sequence[str]) -> tuple[str, str] | None:
    """Return two neighbouring cells that may be one number with a decimal comma, or None."""
    if any("." in cell and readings(cell) for cell in cells):
        return None
    return next((pair for pair in reversed([*pairwise(cells)]) if re.fullmatch(r"-?\d+,\d+", ",".join(pair))), None)
