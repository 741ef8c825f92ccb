"""Detection of the units stated in column names."""

from __future__ import annotations

import re
from typing import NamedTuple

from pydantic import AfterValidator

from ...base.validation.unit_names import SIZE, TIME, UNITS, normalise_unit, size_unit_key, time_unit_key, unit_key
from ...base.validation.violations import rule_error

SAMPLES = re.compile("samples?|images?|img|examples?|items?|inference|records?")
GRADIENTS = re.compile("gradients?|steps?|iterations?|iter|it|batch|minibatch")
"""Words that may follow "per" after a unit of time."""

_QUALIFIERS = re.compile(
    r"mean|avg|average|median|std|max|p\d+|up|upload|uplink|down|download|downlink|tx|rx|samples?|worker|wifi|cellular"
)
"""Words that may follow a unit in a column name without being treated as an unknown unit."""

_TRANSFORMS = re.compile(
    r"log|log2|log10|ln|log1p|exp|sqrt|squared?|inv|inverse|reciprocal|relative|rel|norm|normalized|normalised|scaled|"
    r"zscore|standardized|standardised|percent|pct|percentage|ratio|share|cumulative|cum|cumsum"
)
"""Words that, anywhere in a name, indicate transformed values that are not in the stated unit."""

_SCALES = re.compile(
    r"\d.*|x\d+|e\d+|[kmgt]|tens?|hundreds?|hundredths?|thousands?|thousandths?|millions?|millionths?|billions?|"
    r"kilo|mega|giga|tera|kibi|mebi|gibi|tebi|deci|centi|milli|micro|nano|per"
)
"""Words that scale the unit after them, as in `10 ms` or `kilo bps`."""


class Stated(NamedTuple):
    """The known units in a column name, and the words that may be unknown units."""

    units: tuple[str, ...]
    unknown: tuple[str, ...]


def stated_units(column: str, per: re.Pattern[str] = SAMPLES, sizes: bool = False) -> Stated:
    """Return the units that a column name states.

    Args:
        column: The column name.
        per: The words that may follow a unit of time and "per", as in `ms/sample`.
        sizes: Whether to look for units of size instead of times and rates. They are not recognized by default, because
            `b` is a common column name.
    """
    units: list[str] = []
    unknown: list[str] = []
    before = ""
    for word in _split_words(normalise_unit(column)):
        unit = size_unit_key(word) if sizes else _unit_of_word(word, per)
        if unit is not None:
            is_time = before.lower() == "t" and UNITS[unit].quantity == TIME  # as in `t_ms`; `t_bps` may be tera
            if _SCALES.fullmatch(before.lower()) and not is_time:
                unknown.append(before)
            if unit not in units:
                units.append(unit)
        elif _TRANSFORMS.fullmatch(word.lower()) or "/" in word or (units and not _QUALIFIERS.fullmatch(word.lower())):
            unknown.append(word)
        before = word
    return Stated(tuple(units), tuple(unknown))


def stem(column: str) -> str:
    """Return a column name in lower case and without its unit: `down` for both `down_ms` and `Down (min)`."""
    words = _split_words(normalise_unit(column))
    return " ".join(word.lower() for word in words if not (_unit_of_word(word, SAMPLES) or size_unit_key(word)))


def _unit_of_word(word: str, per: re.Pattern[str]) -> str | None:
    top, slash, bottom = word.partition("/")
    if slash and per.fullmatch(bottom.lower()):
        return time_unit_key(top)
    return unit_key(word)


_CAMEL = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[a-z0-9])(?<!lin)(?=k[A-Z])")
"""Matches the word boundaries in `uploadMbps` and `uploadkBps`. The `k` in `uplinkBps` is not a prefix."""


def _split_words(text: str) -> list[str]:
    """Split a column's name into words. `uploadMbps` and `latencyMs` have two words each."""
    words: list[str] = []
    for word in re.split(r"[^A-Za-z0-9/]+", text):
        numerator = word.partition("/")[0]
        is_unit = unit_key(word) or size_unit_key(word) or unit_key(numerator)
        if numerator and not is_unit:
            words += [part for part in _CAMEL.split(word) if part]
        elif word:
            words.append(word)
    return words


_PLAIN = re.compile(
    "[^mgk]|times?|durations?|delays?|latency|latencies|jitter|values?|comput(e|ing|ation)|gradients?|steps?|iterations?|"
    "rates?|bandwidths?|speeds?|measured|elapsed|wall|runtime|up|down|upload|download|worker|mean|median"
)
"""Words that say nothing about a unit."""


def is_unitless_name(column: str) -> bool:
    """Return whether no word in a column name could be a unit, as in `t`, `a` and `step_time`."""
    return not any(stated_units(column)) and all(
        _PLAIN.fullmatch(word.lower()) for word in _split_words(normalise_unit(column))
    )


def unit_mismatch(
    column: str, file: str, target_unit: str, unit: str | None, key: str, per: re.Pattern[str] = SAMPLES
) -> str | None:
    """Explain why a column cannot be converted to `target_unit`, or return None if it can.

    Args:
        column: The column name. The result is a phrase that follows this name in a message.
        file: The file that has the column.
        target_unit: The unit to convert to.
        unit: The unit that the scenario specifies for the column, or None.
        key: How the scenario specifies a unit, with `{}` as the placeholder, such as `unit: {}`.
        per: The words that may follow a unit of time and "per".
    """
    stated = stated_units(column, per, UNITS[target_unit].quantity == SIZE)
    words = UNITS[target_unit].words
    if unit is not None:
        contradicts = stated.units and unit not in stated.units and not (stated.units == ("min",) and stated.unknown)
        if not contradicts:
            return None
        return f"says {' and '.join(stated.units)} in {file}, which contradicts `{key.format(unit)}`"
    if not stated.unknown and [UNITS[name].quantity for name in stated.units] == [UNITS[target_unit].quantity]:
        return None

    others = [name for name in stated.units if name != target_unit]
    if UNITS[target_unit].quantity == TIME and any(time_unit_key(word.partition("/")[2]) for word in stated.unknown):
        return f"is a rate in {file}, but must be in {words}: write the reciprocals"
    if stated.unknown:
        rule = f"states an unknown unit '{stated.unknown[0]}' in {file}, and must be in {words}"
    elif others:
        rule = f"states a unit other than {words}: {' and '.join(others)} in {file}"
    else:
        rule = f"states no unit in {file}, and must be in {words}"

    compatible = [name for name in others if UNITS[name].quantity == UNITS[target_unit].quantity]
    if others and not compatible:
        return f"{rule}, which is not a {UNITS[target_unit].quantity}"
    likely = next((name for name in compatible if name != "min"), target_unit)  # as in `min_time`
    return f"{rule}; state it with `{key.format(likely)}` to convert the numbers"


def unit_validator(*quantities: str) -> AfterValidator:
    """Return a validator that normalises the name of a unit of one of these quantities, or of any if none is given."""
    names = [name for name, unit in UNITS.items() if unit.quantity in quantities or not quantities]

    def check(text: str) -> str:
        name = unit_key(text) or size_unit_key(text)
        if name not in names:
            raise rule_error(f"is not a known unit; valid: {', '.join(names)}")
        return name

    return AfterValidator(check)
