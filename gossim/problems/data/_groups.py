"""The values of the column by which samples are shared out, in order."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from decimal import Decimal

import numpy as np

from ...errors import InputError
from ...readers.numerals import number_or_nan

MISSING = ("", "nan", "na", "n/a", "null", "none", "-", "?")
"""Common placeholders for a missing value, in lowercase."""


def rank_values(strings: Sequence[str], place: Callable[[int], str]) -> np.ndarray:
    """Encode each string as the rank of its value among the sorted distinct values, `(n,)`, starting at 0.

    If all strings are numbers, they are sorted numerically, so that 2 comes before 10.

    Args:
        texts: One string per sample.
        place: Maps a sample index to its location, for error messages.

    Raises:
        InputError: If a value is missing, or if one number is written in two ways, such as 1 and 1.0.
    """
    values = dict.fromkeys(strings)
    numeric = all(math.isfinite(number_or_nan(text)) for text in values if text.lower() not in MISSING)
    # In a non-numeric column, "NA" may be a real value, such as the country code of Namibia.
    missing = next((text for text in values if text == "" or (numeric and text.lower() in MISSING)), None)
    if missing is not None:
        raise InputError(f"{place(strings.index(missing))}: a value is missing ({missing!r}); fill it in")
    written: dict[Decimal, str] = {}
    for text in values if numeric else ():
        other = written.setdefault(Decimal(text), text)
        if other != text:
            raise InputError(
                f"{place(strings.index(text))}: {text!r} is the same number as {other!r}; use one spelling"
            )
    ordered = [written[number] for number in sorted(written)] if numeric else sorted(values)
    places = {text: rank for rank, text in enumerate(ordered)}
    return np.array([places[text] for text in strings])
