"""Reader for square matrices of latencies or bandwidths, with optional row and column labels."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple, TypeVar

from ...base.errors import InputError
from ...base.formatting import join_truncated
from ...base.limits import LINK_MATRIX_CELLS, YAML_CHARACTERS
from ...base.validation.unit_names import UNITS, normalise_unit, unit_key
from ..formats import Content, contents_of
from ..from_file import Reading, cache_by_file
from ..hints import KEYS, HintStyle
from ..network.link_tests import read_links
from ..step_logs.workers import natural_order
from ..text.cells import Line, TableText, require_table_size
from ..text.header import fold_name
from ..text.numerals import POSITIVE, SECONDS, numbers_in, readings, require, without_unit
from .labels import are_distinct, as_integers, column_order, ends_in, is_numbering, misplaced_label
from .layout import titles_and_rows, without_labels, without_summaries
from .packed import PACKED, pack_bytes, unpack_bytes
from .triangles import mirrored, with_blank_half_mirrored, zero_half

T = TypeVar("T")


LONG_S = 1.0
SLOW_BYTES_PER_S = 1e5
"""A latency of at least LONG_S, or no bandwidth above SLOW_BYTES_PER_S, suggests that another unit was meant."""

TWO_WAY = {
    "s": (r"(?<![a-z])(rtt|round.?trip|ping)", "round-trip times but is read as one-way"),
    "B/s": (r"bi.?dir|duplex|both (directions|ways)|two.?way", "sums of both directions but is read as one direction"),
}
"""By base unit, the words which suggest that the numbers are twice those of one direction, and what they then are."""

ROUND_TRIPS = re.compile(r"(?<![a-z])(rtt|round.?trip)(?!s? ?/ ?2)")
"""The words of a heading that leave no doubt that its times are those of round trips."""

UNIT_PHRASE = re.compile(
    r"""(?P<opening>[(\[])?
    (?P<lead>\bin\ |\b[Uu]nits?(?::|\ of)\ )?
    (?P<scale>[x×]?\ ?\d[\d.e^/+-]*\ ?)?
    (?P<word>[^\W\d_]+(?:/\w+)?)(?![\w/-])
    (?P<closing>[)\]])?""",
    re.VERBOSE,
)
"""Matches a word, with what may mark it as a unit, as in `[min]`, `in hours` and `100 us`."""


class Matrix(NamedTuple):
    """The `values` by sender (row) and receiver (column), with a zero diagonal, and the line number of each row."""

    values: tuple[tuple[float, ...], ...]
    lines: list[int]
    machines: tuple[str, ...] = ()
    """The normalized label of each row; empty unless every row has one."""
    unit: str | None = None
    """The unit that the file or the scenario states."""
    uniform: float | None = None
    """The value of every link among any number of workers, if the file has tests of single links and no `values`."""
    is_triangle: bool = False
    """Whether the file has only zeros on one side of the diagonal."""
    diagonal: tuple[float, ...] = ()
    """The positive numbers that the file has on its diagonal, with 0 for any other cell; empty if there is no file."""

    def between(self, sender: int, receiver: int) -> float:
        if self.uniform is None:
            return self.values[sender][receiver]
        return 0.0 if sender == receiver else self.uniform

    def reordered(self, order: Sequence[int]) -> Matrix:
        """Return the matrix of the machines in these rows."""

        def chosen(items: Sequence[T]) -> tuple[T, ...]:
            return tuple(items[index] for index in order) if items else ()

        return self._replace(
            values=tuple(map(chosen, chosen(self.values))),
            lines=list(chosen(self.lines)),
            machines=chosen(self.machines),
            diagonal=chosen(self.diagonal),
        )


class MatrixChoices(NamedTuple):
    """The keys of a scenario section that affect how its matrix is read, and how hints about them are written."""

    unit: str | None = None
    mirror: bool | None = None
    has_factor: bool = False
    format_hint: HintStyle = KEYS


def packed_matrix(text: str, source: str) -> str:
    """Return a table as a string that `read_matrix` accepts instead of a file. Raises InputError if it is too large."""
    LINK_MATRIX_CELLS.require(text.count(",") + text.count("\n"), source)
    packed = pack_bytes(text.encode())
    if len(packed) > 0.4 * YAML_CHARACTERS.maximum:  # a network has two matrices
        raise InputError(
            f"{source}: takes {len(packed):,} characters, too many to store in the scenario; save it with to_csv, and "
            "give the name of the file as `matrix`"
        )
    return packed


def matrix_name(file: str, base_unit: str) -> str:
    """Return what messages call a matrix: the name of its file, unless it is packed."""
    if not file.startswith(PACKED):
        return file
    return "the data frame of latencies" if base_unit == "s" else "the data frame of bandwidths"


@cache_by_file
def read_matrix(file: str, base_unit: str, choices: MatrixChoices) -> Reading[Matrix]:
    """Read a matrix, or the output of ping or iperf3, and convert it to the base unit.

    Args:
        file: The file to read, or a table from `packed_matrix`.
        base_unit: `s` or `B/s`. It is assumed if no unit is stated.
        choices: How to read the file.

    Raises:
        InputError: If the file is not such a matrix. The message names the file, line and column.
    """
    if file.startswith(PACKED):
        return _matrix_from_table(_unpacked_table(file, matrix_name(file, base_unit)), base_unit, choices)
    require_table_size(file, LINK_MATRIX_CELLS)
    contents = contents_of(file)
    if contents:
        return _matrix_from_link_tests(file, contents, base_unit, choices)
    return _matrix_from_table(TableText(file), base_unit, choices)


def _unpacked_table(packed: str, name: str) -> TableText:
    text = unpack_bytes(packed).decode(errors="replace")
    LINK_MATRIX_CELLS.require(text.count(",") + text.count("\n"), name)
    table = TableText(name, text)
    table.separators = ","
    return table


def _matrix_from_table(text: TableText, base_unit: str, choices: MatrixChoices) -> Reading[Matrix]:
    file = text.file
    notes: list[str] = []
    separator = text.likely_separator()
    lines = list(text.lines(separator))
    filled = None if choices.mirror is False else with_blank_half_mirrored(lines)
    if filled:
        lines = filled
        if choices.mirror is None:
            notes.append(f"{file}: is blank on one side of the diagonal, and is read as symmetric")

    above, rows = titles_and_rows(file, lines)
    rows = without_summaries(file, above, rows, notes)
    top, side, rows = without_labels(file, above, rows)
    size = len(rows)
    if as_integers(side) and not is_numbering(side):
        notes.append(f"{file}: workers are numbered in the order of the rows, so worker 0 has the label {side[0]}")

    order = column_order(file, side, top, size, notes)
    off_diagonal = [(i, order[j]) for i in range(size) for j in range(size) if i != j]
    cells, cell_unit = without_unit([rows[i].cells[j] for i, j in off_diagonal])

    def where(index: int) -> str:
        row, column = off_diagonal[index]
        first_column = 2 if side else 1
        return f"{file}, line {rows[row].number}, column {first_column + column}: "

    numbers = numbers_in(cells, separator, where, notes)
    half = zero_half(numbers, size)
    if half and mirrors_zeros(file, half, base_unit, choices, notes):
        numbers = mirrored(numbers, size)
    require(SECONDS if base_unit == "s" else POSITIVE, numbers, cells, where)

    heading = " ".join(cell for line in above for cell in line.cells if cell not in side) + f" ({cell_unit})"
    stated_unit = _stated_unit(file, heading, base_unit, choices)
    unit = stated_unit or assumed_unit(file, heading, top, numbers, base_unit, notes, choices.format_hint)
    notes += _notes_on_heading(file, heading, unit, base_unit, choices)

    factor = UNITS[unit].factor
    if _states_round_trips(heading, base_unit) and not choices.has_factor:
        factor /= 2
        notes.append(f"{file}: its round-trip times are halved; {choices.format_hint('factor', 1)} keeps them")

    rest = iter(numbers)
    values = tuple(tuple(0.0 if i == j else next(rest) * factor for j in range(size)) for i in range(size))
    if _calls_rows_receivers(above, top) and values != tuple(zip(*values, strict=True)):
        values = tuple(zip(*values, strict=True))
        notes.append(f"{file}: its rows are read as receivers, as its header states")

    machines = tuple(map(fold_name, side or top))
    diagonal_cells = [rows[i].cells[order[i]].removesuffix(cell_unit).strip() for i in range(size)]
    matrix = Matrix(
        values=values,
        lines=[row.number for row in rows],
        machines=machines if len(machines) == size else (),
        unit=stated_unit,
        is_triangle=bool(half),
        diagonal=tuple(_positive_or_zero(cell) * factor for cell in diagonal_cells),
    )
    return Reading(matrix, notes)


def mirrors_zeros(file: str, half: str, base_unit: str, choices: MatrixChoices, notes: list[str]) -> bool:
    """Return whether the zeros in this half of a matrix stand for the other half. The default adds a note."""
    if choices.mirror is not None:
        return choices.mirror

    note = f"{file}: has only zeros {half} the diagonal, and is read as symmetric"
    if base_unit == "s":
        note += f"; {choices.format_hint('mirror', False)} reads them as links without latency"
    notes.append(note)
    return True


def _notes_on_heading(file: str, heading: str, unit: str, base_unit: str, choices: MatrixChoices) -> list[str]:
    """Return the notes on a `unit` that only the text states, and on words that suggest values of both directions."""
    format_hint = choices.format_hint
    notes = []
    if choices.unit is None and unit != base_unit and format_hint.style == "key":
        notes.append(
            f"{file}: is read as {UNITS[unit].words}, as its text states; {format_hint('unit', unit)} confirms it"
        )
    words, meaning = TWO_WAY[base_unit]
    if choices.has_factor or _states_round_trips(heading, base_unit):
        return notes
    if re.search(words, f"{heading} {Path(file).stem}".lower()):
        notes.append(f"{file}: seems to hold {meaning}; if so, {format_hint('factor', 0.5)} halves its numbers")
    return notes


def _states_round_trips(heading: str, base_unit: str) -> bool:
    return base_unit == "s" and bool(ROUND_TRIPS.search(heading.lower()))


def _calls_rows_receivers(above: list[Line], top: list[str]) -> bool:
    """Return whether the cell above the row labels names the receiver first, as `dst` and `to/from` do."""
    if not above or above[-1].cells[0] in top:
        return False
    return ends_in(re.split(r"[/\\]", above[-1].cells[0]))[:1] == [1]


def _positive_or_zero(cell: str) -> float:
    """Return the number in a cell if it is positive and unambiguous, and otherwise 0."""
    numbers = readings(cell)
    number = numbers.get(".", numbers.get(",", 0.0))
    is_clear = len(set(numbers.values())) == 1 or "," not in cell
    return number if is_clear and POSITIVE.holds(number) else 0.0


def _matrix_from_link_tests(
    file: str, contents: set[Content], base_unit: str, choices: MatrixChoices
) -> Reading[Matrix]:
    """Return the matrix of the links that ping or iperf3 tested. Unless all pairs were, the slowest stands for all."""
    are_latencies = base_unit == "s"
    program = Content.PING if are_latencies else Content.IPERF
    if program not in contents:
        quantity = "latencies" if are_latencies else "bandwidths"
        message = f"{file}: is the output of {min(contents)}, but {quantity} need a matrix or {program}"
        if contents & {Content.NCCL, Content.MEASURE}:
            message += "; `gossim calibrate` fits a network to it"
        raise InputError(message)
    if choices.unit:
        raise InputError(f"{file}: is the output of {program}, which states its units; remove `unit`")

    links, (report,) = read_links([file], are_latencies)
    if machines := natural_order(links.complete()):
        values = tuple(tuple(0.0 if a == b else links.between(a, b) for b in machines) for a in machines)
        note = f"{file}: the workers are numbered in this order: {join_truncated(machines)}"
        matrix = Matrix(values, lines=[1] * len(machines), machines=tuple(machines), unit=base_unit)
        return Reading(matrix, [note, *report.warnings])

    which = f"the slowest of {len(links.values)} links" if len(links.values) > 1 else "the link"
    note = f"{file}: {which} that {program} tested stands for all, with {links.readable(links.slowest)} one way"
    matrix = Matrix(values=(), lines=[], unit=base_unit, uniform=links.slowest)
    return Reading(matrix, [note, *report.warnings])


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
    if set(leading) <= set(names) and are_distinct(names) and are_distinct(leading):
        order = [names.index(name) for name in dict.fromkeys([*leading, *names])]
        aligned = matrix.reordered(order)
        return Reading(aligned, [f"{file}: is matched by its labels; workers are in the order of {other_file}"])

    if misplaced_label(names, machines):
        raise InputError(
            f"{file}: has the machines {', '.join(names)}, and {other_file} has {', '.join(machines)}; "
            "both must list the same machines, each once"
        )
    name, other = differing[0]
    return Reading(
        matrix, [f"{file}: has other labels than {other_file}, and is matched by position: {name} is {other}"]
    )


def _stated_unit(file: str, heading: str, base_unit: str, choices: MatrixChoices) -> str | None:
    """Return the unit that the scenario or the text above the matrix states, or None.

    `us` and `s` are recognized only in brackets or after "in", and `min` and `h` never, because they often mean
    something else.
    """
    unit = choices.unit
    format_hint = choices.format_hint
    marked = re.findall(r"(?:[(\[]|\bin |unit\W+|(?:latency|delay|rtt)_)([^\W\d_]+)(?=[)\],]|\s|$)", heading)
    words = [
        word
        for word in re.findall(r"(?<![\w/])(?<!\d )[^\W\d]+(?:/\w+)?", normalise_unit(heading).replace("_", " "))
        if word.lower() not in ("us", "s", "ns", "ps", "second")
    ]
    words_and_marked = [*words, *filter(str.islower, marked)]
    units = set(filter(None, map(unit_key, words_and_marked))) - {"min", "h"}
    stated = sorted(name for name in units if UNITS[name].quantity == UNITS[base_unit].quantity)

    if unit is not None:
        if stated and unit not in stated:
            raise InputError(f"{file}: says {' and '.join(stated)}, which contradicts {format_hint('unit', unit)}")
        return unit or None
    if len(stated) > 1:
        hints = " or ".join(format_hint("unit", name) for name in stated)
        raise InputError(f"{file}: may be in {' or '.join(stated)}; state it with {hints}")
    if stated:
        return stated[0]

    ambiguous = [word for word in words if re.fullmatch(r"([kmgt]i?b(it|yte)?|bit)s?(/\w+|ps)?", word.lower())]
    if base_unit != "s" and ambiguous:
        prefix = re.sub("(?i)b.*", "", ambiguous[0])
        hints = " or ".join(format_hint("unit", unit_key(f"{prefix}{base}/s")) for base in ("bit", "B"))
        raise InputError(f"{file}: '{ambiguous[0]}' is not a clear unit of rate; state one, such as {hints}")
    return None


def _unclear_unit(heading: str, labels: list[str], base_unit: str, is_implausible: bool) -> str | None:
    """Return the phrase in a heading that seems to state another unit than the base unit, or None.

    A phrase that may mean something else, such as `every 100 ms` or `(ticks)`, counts only if the numbers are
    implausible in the base unit.
    """
    for phrase in UNIT_PHRASE.finditer(normalise_unit(heading)):
        unit = unit_key(phrase["word"])
        if phrase["word"] == "US" or (unit == base_unit and not phrase["scale"]):
            continue
        is_unit = unit is not None and UNITS[unit].quantity == UNITS[base_unit].quantity
        is_enclosed = phrase["opening"] and phrase["closing"]
        is_stated = is_unit and (is_enclosed or phrase["lead"])
        is_possible = is_enclosed or (is_unit and phrase[0] not in labels)
        if is_stated or (is_possible and is_implausible):
            return phrase[0].strip()
    return None


def assumed_unit(
    file: str,
    heading: str,
    labels: list[str],
    numbers: list[float],
    base_unit: str,
    notes: list[str],
    format_hint: HintStyle,
) -> str:
    """Return the base unit, with a note. In a scenario, it needs one only if the numbers are implausible in it.

    Raises:
        InputError: If the heading seems to state another unit.
    """
    largest = max(numbers, default=0)
    if base_unit == "s":
        is_implausible = largest >= LONG_S
        other = "ms"
    else:
        is_implausible = largest <= SLOW_BYTES_PER_S
        other = "Mbit/s" if is_implausible else "bit/s"

    if phrase := _unclear_unit(heading, labels, base_unit, is_implausible):
        raise InputError(
            f"{file}: '{phrase}' is not a clear unit; state the unit, as with {format_hint('unit', other)}, and a "
            f"multiple of it as with {format_hint('factor', 100)}"
        )
    if largest and (is_implausible or format_hint.style != "key"):
        notes.append(
            f"{file}: states no unit, so {largest:g} is read as {UNITS[base_unit].words}; "
            f"write {format_hint('unit', other)} or {format_hint('unit', base_unit)}"
        )
    return base_unit
