"""Units of time, size and rate, and their common spellings."""

from __future__ import annotations

import re
import unicodedata
from typing import NamedTuple


class Unit(NamedTuple):
    """A unit. `factor` converts a number in this unit to seconds, bytes or bytes per second."""

    quantity: str
    factor: float
    words: str


TIME = "time"
RATE = "rate"
SIZE = "size"

_BYTE = 1.0
_BIT = 1 / 8
_PREFIXES = {"": 1, "k": 10**3, "M": 10**6, "G": 10**9, "T": 10**12}
_BINARY = {"Ki": 2**10, "Mi": 2**20, "Gi": 2**30, "Ti": 2**40}

UNITS: dict[str, Unit] = {
    "ps": Unit(TIME, 1e-12, "picoseconds"),
    "ns": Unit(TIME, 1e-9, "nanoseconds"),
    "us": Unit(TIME, 1e-6, "microseconds"),
    "ms": Unit(TIME, 1e-3, "milliseconds"),
    "s": Unit(TIME, 1.0, "seconds"),
    "min": Unit(TIME, 60.0, "minutes"),
    "h": Unit(TIME, 3600.0, "hours"),
    "bit/s": Unit(RATE, _BIT, "bits per second"),
    "B/s": Unit(RATE, _BYTE, "bytes per second"),
    **{
        f"{prefix}{base}/s": Unit(RATE, size * factor, f"{prefix}{base}/s")
        for base, factor in (("bit", _BIT), ("B", _BYTE))
        for prefix, size in {**_PREFIXES, **_BINARY}.items()
        if prefix
    },
}
UNITS |= {
    name[:-2]: Unit(SIZE, unit.factor, unit.words.split()[0].removesuffix("/s"))
    for name, unit in UNITS.items()
    if "/" in name
}
"""The known units, by the names that `unit` keys and messages use."""

_TIMES = {
    "ps": r"ps|psecs?|picos|picoseconds?",
    "ns": r"ns|nsecs?|nanos|nanosec(ond)?s?",
    "us": r"us|usecs?|micros|microsec(ond)?s?",
    "ms": r"ms|msecs?|millis?|millisec(ond)?s?",
    "s": r"s|secs?|seconds?",
    "min": r"mins?|minutes?",
    "h": r"h|hrs?|hours?",
}
_WRITTEN_OUT = ("kilo", "mega", "giga", "tera", "kibi", "mebi", "gibi", "tebi")
_RATE = re.compile(
    rf"""(?P<prefix>[kKMGTmgt]i?|(?i:{"|".join(_WRITTEN_OUT)}))?
    (?P<base>(?i:bits?|bytes?|octets?)|b|B)
    (?P<per>/(?i:s|secs?|seconds?)|ps)""",
    re.VERBOSE,
)


def unit_key(text: str) -> str | None:
    """Return the key in `UNITS` of the time or rate unit that `text` names, or None if it is unknown or ambiguous.

    Case matters only to distinguish bits from bytes: `Mbps` and `mbps` are Mbit/s, and `MBps` is MB/s. `mb/s` and
    `MBPS` are used for both, so they are ambiguous.
    """
    text = normalise_unit(text)
    return time_unit_key(text) or _rate_unit_key(text)


def size_unit_key(text: str) -> str | None:
    """Return the key in `UNITS` of the size unit that `text` names, or None."""
    rate = _rate_unit_key(f"{text}/s")
    return rate and rate.removesuffix("/s")


def time_unit_key(text: str) -> str | None:
    """Return the key in `UNITS` of the time unit that `text` names, or None."""
    return next((name for name, spelled in _TIMES.items() if re.fullmatch(spelled, text.lower())), None)


def _rate_unit_key(text: str) -> str | None:
    match = _RATE.fullmatch(text)
    if match is None:
        return None
    prefix = match["prefix"] or ""
    base = match["base"]
    per = match["per"]
    one_letter = len(base) == 1
    if one_letter and prefix in ("m", "g", "t", "k", "mi", "gi", "ti", "ki") and base == "b" and per != "ps":
        return None
    if prefix.lower() in _WRITTEN_OUT:
        index = _WRITTEN_OUT.index(prefix.lower())
        prefix = "kMGT"[index] if index < 4 else "KMGT"[index - 4] + "i"
    elif prefix:
        binary = prefix.endswith("i")
        prefix = prefix[0].upper() + "i" if binary else prefix[0].upper().replace("K", "k")
    is_bit = base == "b" or base.lower().startswith("bit")
    return f"{prefix}{'bit' if is_bit else 'B'}/s"


def normalise_unit(text: str) -> str:
    """Normalise the spelling of a unit: the micro sign becomes `u`, and `per` becomes `/`."""
    text = unicodedata.normalize("NFKC", text).replace("\u03bc", "u").strip()  # NFKC maps the micro sign to mu
    text = re.sub(r"(?i:[\s_-]+per[\s_-]+)|(?<=[a-z])Per(?=[A-Z])", "/", text)
    return re.sub(r"\s*/\s*", "/", text)
