"""Units in the names of columns."""

from __future__ import annotations

import re
from typing import NamedTuple

from pydantic import AfterValidator

from ..schema.unit_names import SIZE, TIME, UNITS, normalise_unit, size_named, time_named, unit_key
from ..schema.violations import rule_error

SAMPLES = re.compile("samples?|images?|img|examples?|items?|inference|records?")
GRADIENTS = re.compile("gradients?|steps?|iterations?|iter|it|batch|minibatch")
"""Words that may follow "per" after a unit of time."""

_AFTER = re.compile(
    r"mean|avg|average|median|std|max|p\d+|up|upload|uplink|down|download|downlink|tx|rx|samples?|worker|wifi|cellular"
)
"""Words that may follow a unit in the name of a column and are not taken for an unknown unit."""

_CHANGED = re.compile(
    r"log|log2|log10|ln|log1p|exp|sqrt|squared?|inv|inverse|reciprocal|relative|rel|norm|normalized|normalised|scaled|"
    r"zscore|standardized|standardised|percent|pct|percentage|ratio|share|cumulative|cum|cumsum"
)
"""Words anywhere in a name that mean that the numbers are not simply in the stated unit."""

_SCALES = re.compile(
    r"\d.*|x\d+|e\d+|[kmgt]|tens?|hundreds?|hundredths?|thousands?|thousandths?|millions?|millionths?|billions?|"
    r"kilo|mega|giga|tera|kibi|mebi|gibi|tebi|deci|centi|milli|micro|nano|per"
)
"""Prefixes that make a unit another one."""


class Stated(NamedTuple):
    """What the name of a column says about its unit: the known units in it, and words that may be unknown units."""

    units: tuple[str, ...]
    unknown: tuple[str, ...]


def stated_units(column: str, per: re.Pattern[str] = SAMPLES, sizes: bool = False) -> Stated:
    """Return the units that a column's name states. A time may be one `per` any of these words.

    Units of size count only with `sizes`, because `b` is a common name.
    """
    units: list[str] = []
    unknown: list[str] = []
    before = ""
    for word in _words(normalise_unit(column)):
        unit = size_named(word) if sizes else _one(word, per)
        if unit is not None:
            is_time = before.lower() == "t" and UNITS[unit].quantity == TIME  # as in `t_ms`; `t_bps` may be tera
            if _SCALES.fullmatch(before.lower()) and not is_time:
                unknown.append(before)
            if unit not in units:
                units.append(unit)
        elif _CHANGED.fullmatch(word.lower()) or "/" in word or (units and not _AFTER.fullmatch(word.lower())):
            unknown.append(word)
        before = word
    return Stated(tuple(units), tuple(unknown))


def stem(column: str) -> str:
    """Return a column's name without its unit, in small letters: `down` for `down_ms` and for `Down (min)`."""
    words = _words(normalise_unit(column))
    return " ".join(word.lower() for word in words if not (_one(word, SAMPLES) or size_named(word)))


def _one(word: str, per: re.Pattern[str]) -> str | None:
    top, slash, bottom = word.partition("/")
    if slash and per.fullmatch(bottom.lower()):
        return time_named(top)
    return unit_key(word)


_CAMEL = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[a-z0-9])(?<!lin)(?=k[A-Z])")
"""Boundaries between the words of `uploadMbps` and `uploadkBps`; `uplinkBps` is no kB/s."""


def _words(text: str) -> list[str]:
    """Split a column's name into words. `uploadMbps` and `latencyMs` have two words each."""
    words: list[str] = []
    for word in re.split(r"[^A-Za-z0-9/]+", text):
        if (
            word
            and not (unit_key(word) or size_named(word))
            and word.partition("/")[0]
            and unit_key(word.partition("/")[0]) is None
        ):
            words += [part for part in _CAMEL.split(word) if part]
        elif word:
            words.append(word)
    return words


_PLAIN = re.compile(
    "[^mgk]|times?|durations?|delays?|latency|latencies|jitter|values?|comput(e|ing|ation)|gradients?|steps?|iterations?|"
    "rates?|bandwidths?|speeds?|measured|elapsed|wall|runtime|up|down|upload|download|worker|mean|median"
)
"""Words that say nothing about a unit."""


def says_nothing(column: str) -> bool:
    """Return whether a column's name has nothing that could be a unit, as in `t`, `a` and `step_time`."""
    return not any(stated_units(column)) and all(
        _PLAIN.fullmatch(word.lower()) for word in _words(normalise_unit(column))
    )


def refusal(
    column: str, file: str, wanted: str, unit: str | None, key: str, per: re.Pattern[str] = SAMPLES
) -> str | None:
    """Return why a column of `file` cannot be converted to the unit `wanted`, as a phrase after its name, or None.

    Args:
        unit: The unit of the file according to the scenario, from a key that is written as `key`, with `{}` in place of
            the unit; None if the scenario does not say.
    """
    says, words = stated_units(column, per, UNITS[wanted].quantity == SIZE), UNITS[wanted].words
    if unit is not None:
        contradicts = says.units and unit not in says.units and not (says.units == ("min",) and says.unknown)
        return f"says {' and '.join(says.units)}, in {file}, and `{key.format(unit)}` another" if contradicts else None
    if not says.unknown and [UNITS[name].quantity for name in says.units] == [UNITS[wanted].quantity]:
        return None
    others = [name for name in says.units if name != wanted]
    if UNITS[wanted].quantity == TIME and any(time_named(word.partition("/")[2]) for word in says.unknown):
        return f"is a rate, in {file}, and must be in {words}: write the reciprocals"
    if says.unknown:
        rule = f"states no known unit, '{says.unknown[0]}', in {file}, and must be in {words}"
    elif others:
        rule = f"states another unit than {words}: {' and '.join(others)}, in {file}"
    else:
        rule = f"states no unit, in {file}, and must be in {words}"
    fitting = [name for name in others if UNITS[name].quantity == UNITS[wanted].quantity]
    if others and not fitting:
        return f"{rule}, and that is no {UNITS[wanted].quantity}"
    likely = next((name for name in fitting if name != "min"), wanted)  # as in `min_time`
    return f"{rule}; state it with `{key.format(likely)}`, to convert the numbers"


def unit_validator(*quantities: str) -> AfterValidator:
    """Return a validator for the name of a unit, of one of these quantities or of any. It returns the unit."""
    names = [name for name, unit in UNITS.items() if unit.quantity in quantities or not quantities]

    def check(text: str) -> str:
        name = unit_key(text) or size_named(text)
        if name not in names:
            raise rule_error(f"is not a known unit; valid: {', '.join(names)}")
        return name

    return AfterValidator(check)
