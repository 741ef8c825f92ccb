"""Numbers in tables, with a decimal point or a decimal comma, and with or without marks between thousands."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from ..errors import InputError
from ..schema.fields import LARGEST_NUMBER, SMALLEST_NUMBER
from ..schema.quantities import WITH_UNIT
from ..schema.unit_names import size_named, unit_key


class Rule(NamedTuple):
    """A rule for a number: its words, and a function that checks it."""

    words: str
    holds: Callable[[float], bool]


POSITIVE = Rule("a number > 0, from 1e-100 to 1e100", lambda x: SMALLEST_NUMBER <= x <= LARGEST_NUMBER)
SECONDS = Rule("a number of seconds >= 0, at most 1e100", lambda x: 0 <= x <= LARGEST_NUMBER)
RANK = Rule("a whole number >= 0", lambda x: x >= 0 and x.is_integer() and x < 2**53)


def _form(decimal: str, thousands: str) -> re.Pattern[str]:
    whole = rf"[1-9]\d{{0,2}}(?:[{thousands}\s'’]\d{{3}})+|\d*"
    return re.compile(rf"([-+]?)({whole})(?:[{decimal}](\d*))?([eE][-+]?\d+)?")


FORMS = {".": _form(".", ","), ",": _form(",", ".")}
"""What a number looks like, by its decimal mark."""


def number_or_nan(text: str) -> float:
    """Return the number in `text`, or NaN if it is not a number."""
    try:
        return math.nan if "_" in text else float(text)  # Python reads 1_0 as ten; other programs do not write so
    except ValueError:
        return math.nan


def readings(text: str) -> dict[str, float]:
    """Return the number in `text` for each decimal mark with which it is one."""
    found = {}
    for mark, form in FORMS.items():
        if (match := form.fullmatch(text.replace("−", "-"))) and (match[2] or match[3]):
            sign, whole, fraction, exponent = match.groups("")
            found[mark] = float(f"{sign}{''.join(filter(str.isdecimal, whole))}.{fraction}{exponent}")
    return found


def decimal_marks(texts: Iterable[str]) -> set[str]:
    """Return the decimal marks that these texts prove: `0,5` proves a comma, and `1,500` nothing."""
    return {mark for text in texts if len(found := readings(text)) == 1 for mark in found}


def numbers_in(
    texts: Sequence[str], separator: str, place: Callable[[int], str], notes: list[str], others: Iterable[str] = ()
) -> list[float]:
    """Return the numbers of a column or a matrix, with NaN for a text that is none.

    What `1,234` and `1.234` mean follows from the other numbers, and else from the separator.

    Args:
        texts: The cells.
        separator: What separates the cells of the file.
        place: Returns where a cell is, for messages.
        notes: Gets a sentence if only the separator has decided.
        others: The other cells of the file.

    Raises:
        InputError: If a number can be read in two ways.
    """
    plain = [number_or_nan(text) for text in texts]
    if separator == "," and not any(map(math.isnan, plain)):
        return plain
    read = [readings(text) for text in texts]
    marks = {mark for found in read if len(found) == 1 for mark in found}
    unclear = next((at for at, found in enumerate(read) if len(set(found.values())) > 1), None)
    if unclear is not None and len(marks) != 1:
        text, written = texts[unclear], {mark for mark in FORMS if any(mark in text for text in texts)}
        own, other = ".," if "." in text else ",."
        likely, unlikely = (f"{read[unclear][mark]:g}" for mark in (own, other))
        marks = marks or decimal_marks(others)
        if other in marks | written or (not marks and own == "," and separator != ";"):
            raise InputError(
                f"{place(unclear)}{text!r}: may be {likely} or {unlikely}; "
                "write the numbers with a decimal point, and nothing between thousands"
            )
        if not marks and separator == ";":
            notes.append(f"{place(unclear)}{text!r} is read as {likely}, not as {unlikely}")
        marks = {own}
    mark = min(marks, default=".")
    return [found.get(mark, min(found.values(), default=number)) for found, number in zip(read, plain, strict=True)]


def without_unit(texts: Sequence[str]) -> tuple[Sequence[str], str]:
    """Return the numbers and the unit of cells such as `5 ms`, if all have the same. Otherwise the unit is empty."""
    first = re.match(WITH_UNIT, next(filter(None, texts), ""))
    if first and (unit_key(first[2]) or size_named(first[2])):
        bare = [text.removesuffix(first[2]).rstrip() for text in texts]
        if all(number != text and readings(number) for number, text in zip(bare, texts, strict=True) if text):
            return bare, first[2]
    return texts, ""


def require(rule: Rule, numbers: Sequence[float], texts: Sequence[str], place: Callable[[int], str]) -> None:
    """Raise InputError for the first of the numbers that breaks the rule."""
    for at, number in enumerate(numbers):
        if not rule.holds(number):
            raise InputError(f"{place(at)}{texts[at]!r}: must be {rule.words}")
