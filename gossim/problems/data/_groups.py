"""The values of the column by which samples are shared out, in order."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from decimal import Decimal

import numpy as np

from ...errors import InputError
from ...readers.numerals import number_or_nan

MISSING = ("", "nan", "na", "n/a", "null", "none", "-", "?")
"""What programs and people write where there is no value, in small letters."""


def by_value(texts: Sequence[str], place: Callable[[int], str]) -> np.ndarray:
    """Return for each text its place among all different ones in order, from 0, `(n,)`.

    If all are numbers, they are in the order of numbers, in which 2 comes before 10.

    Args:
        texts: A text for each sample.
        place: Returns where the text of a sample is, for errors.

    Raises:
        InputError: If a value is missing, or if one number is written in two ways, such as 1 and 1.0.
    """
    values = dict.fromkeys(texts)
    numeric = all(math.isfinite(number_or_nan(text)) for text in values if text.lower() not in MISSING)
    # Among texts, "NA" may be Namibia.
    missing = next((text for text in values if text == "" or (numeric and text.lower() in MISSING)), None)
    if missing is not None:
        raise InputError(f"{place(texts.index(missing))}: a value is missing ({missing!r}); fill it in")
    written: dict[Decimal, str] = {}
    for text in values if numeric else ():
        other = written.setdefault(Decimal(text), text)
        if other != text:
            raise InputError(f"{place(texts.index(text))}: {text!r} is the same number as {other!r}; write it alike")
    ordered = [written[number] for number in sorted(written)] if numeric else sorted(values)
    places = {text: rank for rank, text in enumerate(ordered)}
    return np.array([places[text] for text in texts])
