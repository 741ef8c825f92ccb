"""Conversion of values with units, such as `5 ms` and `1 Gbit/s`, to the unit that the key's suffix specifies."""

from __future__ import annotations

import re
from contextlib import suppress
from decimal import Decimal
from typing import Any

from ..errors import MANY, InputError, closest, did_you_mean
from .unit_names import UNITS, normalise_unit, size_unit_key, time_unit_key, unit_key

WITH_UNIT = r"^\s*([-+]?(?:\d[\d,]*\.?\d*|\.\d+)(?:[eE][-+]?\d{1,3})?)\s*([A-Za-zµμ][A-Za-z/ ]*)$"
"""Regular expression for a number followed by a unit."""

UNIT_INHERITING_KEYS = ("loc", "scale", "up", "down", "within", "between", "uplink")
"""Keys that inherit the unit of their parent key."""

EXAMPLES = {"s": "5 ms, 2 min", "B": "500 kB, 25 MiB", "B/s": "1 Gbit/s, 125 MB/s"}

STEPS_PER_S = "it/s"
"""The unit of a step time that is stated as a rate."""

_STEP = "it|its|iters?|iterations?|steps?|batch|batches"

_PRICE = re.compile(
    r"([^\d\s.,/-]*) ?(\d*\.?\d+) ?([^\d\s.,/]*)(?:/(?:(?:gpu|worker|node|machine|instance)[/ _-]?)?([a-z]+))?", re.I
)


def unit_of_key(key: object) -> str | None:
    """Return the unit of the numbers under a key, which may be a dotted path, or None if they have none."""
    parts = [part for part in str(key).split(".") if part not in UNIT_INHERITING_KEYS and not part.isdecimal()]
    name = parts[-1] if parts else ""
    if name.endswith("_per_s"):
        return "B/s" if name.endswith("bytes_per_s") else None
    if name.endswith("_s"):
        return "s"
    if name.endswith("_bytes") or name == "buckets":
        return "B"
    return None


def in_unit(value: Any, wanted: str | None) -> Any:
    """Convert each string such as `5 ms` in `value` to a number in the unit `wanted`. Everything else is unchanged.

    Raises:
        InputError: If a unit is unknown, ambiguous, or of the wrong quantity. The message has no path or value.
    """
    if wanted is None:
        return value
    if isinstance(value, dict):
        return {key: in_unit(inner, wanted) if key in UNIT_INHERITING_KEYS else inner for key, inner in value.items()}
    if isinstance(value, list):
        return [in_unit(inner, wanted) if isinstance(inner, str) else inner for inner in value]
    match = re.match(WITH_UNIT, value) if isinstance(value, str) and len(value) < 100 else None
    if match is None:
        return value
    number = match[1]
    written = match[2].strip()
    if "," in number:
        raise InputError(
            f"may be {number.replace(',', '.')} {written} or {number.replace(',', '')} {written}; write one of these"
        )
    # Multiply in decimal, so that 4.1 ms gives the same float as 0.0041.
    return float(Decimal(number) * Decimal(repr(UNITS[_resolve_unit(number, written, wanted)].factor)))


def in_unit_of(key: object, value: Any) -> Any:
    """Convert `value` to the unit of its key.

    An integral number of bytes becomes an `int`, except for `buckets`, where an `int` means the number of buckets.
    """
    written = re.match(WITH_UNIT, value) if str(key).endswith("time_s") and isinstance(value, str) else None
    if written and step_unit(written[2]) and not unit_key(written[2]):  # such as s/it
        return step_seconds(value)
    converted = in_unit(value, unit_of_key(key))
    are_bytes = str(key).endswith("_bytes") and isinstance(value, str) and isinstance(converted, float)
    return int(converted) if are_bytes and converted.is_integer() else converted


def step_unit(written: str) -> str | None:
    """Return the unit of a step time: STEPS_PER_S, or the unit of time in `ms` and `s/it`. None if it is neither."""
    text = normalise_unit(written).lower()
    if re.fullmatch(rf"({_STEP})/(s|secs?|seconds?)", text):
        return STEPS_PER_S
    return time_unit_key(re.sub(rf"/({_STEP})$", "", text))


def step_seconds(text: str, name: str = "") -> float:
    """Convert a step time such as `120ms`, `1.2s/it` or `3.5it/s` to seconds. `name` begins any error message."""
    match = re.match(WITH_UNIT, text) if len(text) < 100 and "," not in text else None
    unit = match and step_unit(match[2])
    if not match or not unit or Decimal(match[1]) < 0 or (unit == STEPS_PER_S and not Decimal(match[1])):
        rule = "must be a positive time with a decimal point and a unit, as in 120ms, 1.2s/it or 3.5it/s"
        raise InputError(f"{name}: {rule}" if name else rule)
    return float(
        1 / Decimal(match[1]) if unit == STEPS_PER_S else Decimal(match[1]) * Decimal(repr(UNITS[unit].factor))
    )


def price_per_hour(text: str) -> tuple[float, str]:
    """Return the hourly amount and the currency ("" if none) of a price such as `2.5EUR` or `$2.49/hr`.

    Raises:
        InputError: If the text is no such price. The message has no path or value.
    """
    match = _PRICE.fullmatch(normalise_unit(text))
    period = match and time_unit_key(match[4] or "h")
    if not match or not period or (match[1] and match[3] and match[3] != match[3].upper()):
        raise InputError("must be an amount per hour with a decimal point, as in 2.5, 2.5EUR or '$2.49/hr'")
    return float(Decimal(match[2]) * 3600 / Decimal(repr(UNITS[period].factor))), match[1] or match[3]


def convert_grid_values(key: object, values: Any) -> Any:
    """Convert the values of a sweep or `--vary` to the unit of their key. Errors are left to scenario validation."""
    with suppress(InputError):
        return [in_unit_of(key, value) for value in values] if isinstance(values, list) else values
    return values


def _resolve_unit(number: str, written: str, wanted: str) -> str:
    name = {"kb": "kbit", "kb/s": "kbit/s"}.get(written) or unit_key(written) or size_unit_key(written)
    if name and UNITS[name].quantity == UNITS[wanted].quantity:
        return name
    if name is None and wanted == "s" and written.lower() == "m":
        raise InputError(f"may be {number} ms (milliseconds) or {number} min (minutes); write one of these")
    if name is None and wanted != "s" and (ambiguous := re.fullmatch(r"([kmgt]i?)b?(/s|ps)?", written.lower())):
        in_bits, in_bytes = (f"{number} {size_unit_key(ambiguous[1] + base)}{wanted[1:]}" for base in ("bit", "B"))
        raise InputError(f"may be {in_bits} (bits) or {in_bytes} (bytes); write one of these")
    raise InputError(f"'{written}' is not a unit of {UNITS[wanted].quantity}; write it as in {EXAMPLES[wanted]}")


def without_unit(key: str) -> str:
    """Return a key without the suffix that names its unit: `latency` for `latency_s`."""
    return re.sub("_(bytes_per_s|s|bytes)$", "", key)


def nearest_key(key: object, value: Any, valid: list[str]) -> str:
    """Return a hint that names the intended key. If the units may differ, it also shows how to write the value."""
    stem, _, suffix = str(key).replace("_per_", "/").rpartition("_")
    with_units = {without_unit(name): name for name in valid if unit_of_key(name)}
    meant = with_units.get(str(key)) or with_units.get(stem) or closest(key, valid)
    wanted = unit_of_key(meant)
    if wanted is None or wanted == unit_of_key(key):
        hint = did_you_mean(key, valid, most=len(valid))  # `gossim list` does not show the keys of a scenario
        if hint.endswith("?") and 1 < len(valid) <= MANY:  # the guess may be wrong
            hint += f" Valid here: {', '.join(sorted(valid))}"
        return hint
    unit = unit_key(suffix) or size_unit_key(suffix)
    if unit and UNITS[unit].quantity == UNITS[wanted].quantity and type(value) in (int, float) and abs(value) < 1e100:
        return f"; write `{meant}: {value} {unit}`"
    plain = "the number of buckets" if meant == "buckets" else UNITS[wanted].words
    return f"; '{meant}' takes {plain}, or a value with its unit, as in {EXAMPLES[wanted]}"
