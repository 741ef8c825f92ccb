"""Parsing of numbers in tables, with a decimal point or a decimal comma, and with optional thousands separators."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from ...base.errors import InputError
from ...base.validation.fields import LARGEST_NUMBER, SMALLEST_NUMBER
from ...base.validation.quantities import WITH_UNIT
from ...base.validation.unit_names import size_unit_key, unit_key


class Rule(NamedTuple):
    """A constraint on a number: its description for messages, and a predicate that checks it."""

    words: str
    holds: Callable[[float], bool]


POSITIVE = Rule("a number > 0, from 1e-100 to 1e100", lambda x: SMALLEST_NUMBER <= x <= LARGEST_NUMBER)
SECONDS = Rule("a number of seconds >= 0, at most 1e100", lambda x: 0 <= x <= LARGEST_NUMBER)
RANK = Rule("an integer >= 0", lambda x: x >= 0 and x.is_integer() and x < 2**53)


def _number_pattern(decimal: str, thousands: str) -> re.Pattern[str]:
    integer = rf"[1-9]\d{{0,2}}(?:[{thousands}\s'’]\d{{3}})+|\d*"
    return re.compile(rf"([-+]?)({integer})(?:[{decimal}](\d*))?([eE][-+]?\d+)?")


FORMS = {".": _number_pattern(".", ","), ",": _number_pattern(",", ".")}
"""The pattern of a number for each decimal mark."""

FAILED = re.compile(r"(?i:[-+]?(nan|inf|infinity)|#?n/a)|#NV|#[A-Z/0]+[!?]")


def number_or_nan(text: str) -> float:
    """Return the number in `text`, or NaN if it is not a number."""
    try:
        return math.nan if "_" in text else float(text)  # Python reads 1_0 as ten; no program writes numbers that way
    except ValueError:
        return math.nan


def readings(text: str) -> dict[str, float]:
    """Return the value of `text` under each decimal mark with which it is a valid number.

    `0,5` gives `{",": 0.5}`, and `1,500` gives `{".": 1500.0, ",": 1.5}`. Text that is not a number gives `{}`.
    """
    values = {}
    for mark, form in FORMS.items():
        match = form.fullmatch(text.replace("−", "-"))
        if match and (match[2] or match[3]):
            sign, integer, fraction, exponent = match.groups("")
            values[mark] = float(f"{sign}{''.join(filter(str.isdecimal, integer))}.{fraction}{exponent}")
    return values


def is_failed_number(text: str) -> bool:
    """Return whether `text` is what a program writes for a number that it could not compute, such as `#DIV/0!`."""
    return FAILED.fullmatch(text) is not None


def decimal_marks(strings: Iterable[str]) -> set[str]:
    """Return the decimal marks that these strings imply: `0,5` implies a comma, and `1,500` implies nothing."""
    return {mark for values in map(readings, strings) if len(values) == 1 for mark in values}


def numbers_in(
    strings: Sequence[str], separator: str, where: Callable[[int], str], notes: list[str], others: Iterable[str] = ()
) -> list[float]:
    """Parse the cells of a column or matrix as numbers, with NaN for a cell that is not a number.

    The meaning of `1,234` and `1.234` is inferred from the other numbers, or failing that from the separator.

    Args:
        strings: The cells.
        separator: The cell separator of the file.
        where: Returns the location of the cell at an index, for messages.
        notes: A note is appended to this list if the decimal mark was inferred from the separator alone.
        others: The other cells of the file.

    Raises:
        InputError: If a number is ambiguous.
    """
    plain = [number_or_nan(text) for text in strings]
    if separator == "," and not any(map(math.isnan, plain)):
        return plain

    distinct = {text: readings(text) for text in set(strings)}
    by_cell = [distinct[text] for text in strings]
    marks = {mark for values in by_cell if len(values) == 1 for mark in values}

    ambiguous_cells = (index for index, values in enumerate(by_cell) if len(set(values.values())) > 1)
    ambiguous = next(ambiguous_cells, None)
    if ambiguous is not None and len(marks) != 1:
        text = strings[ambiguous]
        written = {mark for mark in FORMS if any(mark in cell for cell in strings)}
        present = "." if "." in text else ","
        other = "," if present == "." else "."
        likely = f"{by_cell[ambiguous][present]:g}"
        unlikely = f"{by_cell[ambiguous][other]:g}"

        marks = marks or decimal_marks(others)
        if other in marks | written or (not marks and present == "," and separator != ";"):
            raise InputError(
                f"{where(ambiguous)}{text!r}: may be {likely} or {unlikely}; "
                "write the numbers with a decimal point, and without thousands separators"
            )
        if not marks and separator == ";":
            notes.append(f"{where(ambiguous)}{text!r} is read as {likely}, not as {unlikely}")
        marks = {present}

    mark = min(marks, default=".")
    return [
        values.get(mark, min(values.values(), default=number)) for values, number in zip(by_cell, plain, strict=True)
    ]


def without_unit(strings: Sequence[str]) -> tuple[Sequence[str], str]:
    """Split cells such as `5 ms` into numbers and their common unit. Without one, return the cells and ""."""
    first_cell = next(filter(None, strings), "")
    match = re.match(WITH_UNIT, first_cell)
    if match is None:
        return strings, ""

    unit = match[2]
    if unit_key(unit) or size_unit_key(unit):
        bare = [text.removesuffix(unit).rstrip() for text in strings]
        if all(number != text and readings(number) for number, text in zip(bare, strings, strict=True) if text):
            return bare, unit
    return strings, ""


def require(rule: Rule, numbers: Sequence[float], strings: Sequence[str], where: Callable[[int], str]) -> None:
    """Raise InputError for the first number that violates the rule."""
    for index, number in enumerate(numbers):
        if not rule.holds(number):
            raise InputError(f"{where(index)}{strings[index]!r}: must be {rule.words}")
