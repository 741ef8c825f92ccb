"""The options of `gossim advise` that are single values: times, rates, sizes, the price and the training problem."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

from ....base.errors import InputError
from ....base.formatting import readable_rate, with_prefix
from ....base.validation.quantities import WITH_UNIT, price_per_hour
from ....base.validation.unit_names import size_unit_key
from .options import Options, parsed
from .request import AdviceRequest

ADAM_RATE = 0.003
"""The learning rate around which Adam and AdamW are tuned, unless one is given."""

DATA_FILES = {".npz": "npz", ".csv": "csv", ".txt": "text"}

PARAMETER_COUNTS = {"K": 1e3, "M": 1e6, "B": 1e9, "T": 1e12}


def set_values(request: AdviceRequest, options: Options) -> None:
    """Set the keys that these options state, and warn about values that may have been meant differently."""
    request.set("workers", options.workers)
    request.set("compute.time_s", quantity(request, options, "step_time", options.step_time))
    request.set("network.places", _parse_places(options.places))
    request.set("network.message_bytes", _model_size(request, options))
    _set_problem(request, options)

    if options.message_bits not in (None, 16, 32):
        raise InputError(f"{options.format_hint.name('message_bits')} {options.message_bits}: must be 16 or 32")
    request.message_bits = options.message_bits

    _set_optimizer(request, options)
    _set_price(request, options)


def _parse_places(places: Any) -> Any:
    """Parse a string such as `us=4,europe=4` as a mapping. Other values stay as they are."""
    if not isinstance(places, str):
        return places
    return parsed("{" + places.replace("=", ": ") + "}")


def _set_problem(request: AdviceRequest, options: Options) -> None:
    request.set("problem.batch_size", options.batch_size)
    for key, value in (("model", parsed(options.model)), ("data", parsed(options.data))):
        if isinstance(value, str):
            kind = DATA_FILES.get(Path(value).suffix.lower())
            value = {"name": kind, "file": value} if kind else {"name": value}
        request.set(f"problem.{key}", value)


def _set_optimizer(request: AdviceRequest, options: Options) -> None:
    optimizer = parsed(options.optimizer)
    if optimizer is None:
        return
    section = dict(optimizer) if hasattr(optimizer, "keys") else {"name": str(optimizer).lower()}
    is_adam = str(section.get("name")).startswith("adam")
    request.set("optimizer", {"learning_rate": ADAM_RATE if is_adam else 0.1} | section)


def quantity(request: AdviceRequest, options: Options, key: str, raw: Any) -> Any:
    """Parse a time or a rate. A bare number is in seconds or bytes per second, with a warning."""
    value = parsed(raw)
    format_hint = options.format_hint
    if isinstance(raw, str) and type(value) in (int, float) and 0 < value < 1e100:
        if key == "bandwidth":
            reading = f"bytes per second, that is, {readable_rate(value)}"
            others = ["bit/s"] if value >= 1e6 else ["Mbit/s", "Gbit/s"]
        else:
            reading = "seconds"
            others = ["ms"]
        hints = " or ".join(format_hint(key, f"{raw.strip()}{unit}") for unit in others)
        request.understood.general_warnings.append(
            f"{format_hint.name(key)} {raw}: has no unit, and is read as {reading}; if you mean another, "
            f"it needs a unit, as in {hints}"
        )
    return value


def _model_size(request: AdviceRequest, options: Options) -> Any:
    """Parse the model size. Reject a parameter count such as `7B`, and warn about a bare number or `500Mb`."""
    raw = options.model_size
    value = parsed(options.model_size)
    format_hint = options.format_hint
    if not isinstance(raw, str):
        return value

    where = f"{format_hint.name('model_size')} {raw}"
    match = re.match(WITH_UNIT, raw)
    unit = (size_unit_key(match[2].strip()) or "") if match else ""

    def size_hint(count: float) -> str:
        half = with_prefix(count * 2, "B").replace(" ", "")
        whole = with_prefix(count * 4, "B").replace(" ", "")
        return (
            f"{count:,.0f} parameters of 2 bytes are {half}, or {format_hint('model_size', half)}, "
            f"and with 4 bytes each, write {format_hint('model_size', whole)}"
        )

    count = re.fullmatch(r"(\d{1,3}(?:\.\d*)?) ?([KMBT])(?: ?param\w*)?", raw.strip(), re.I)
    if count is not None:
        parameters = size_hint(float(count[1]) * PARAMETER_COUNTS[count[2].upper()])
        raise InputError(f"{where}: must be a size with a clear unit, such as 500MB; {parameters}")

    if type(value) in (int, float) and 0 < value < 1e100:
        units = " or ".join(format_hint("model_size", f"{raw.strip()}{unit}") for unit in ("MB", "GB"))
        other = size_hint(value) if value >= 1e4 else f"for another unit, write {units}"
        request.understood.general_warnings.append(f"{where}: has no unit, and is read as bytes; {other}")
    elif match and unit.endswith("bit") and "bit" not in match[2].lower():
        in_bytes = f"{match[1]}{unit.removesuffix('bit')}B"
        request.understood.general_warnings.append(
            f"{where}: is read as {match[1]} {unit}, because a lower-case b means bits; for bytes, which are 8 times "
            f"as much, write {format_hint('model_size', in_bytes)}"
        )
    return value


def _set_price(request: AdviceRequest, options: Options) -> None:
    if options.price is None:
        return

    text = str(options.price)
    where = f"{options.format_hint.name('price')} {options.price}"
    try:
        amount, currency = price_per_hour(text)
    except InputError as error:
        raise InputError(f"{where}: {error}") from None
    request.set("prices.worker_per_hour", amount)
    request.set("prices.currency", currency or None)

    if text.startswith(".") and options.format_hint.style == "option":
        request.understood.general_warnings.append(
            f"{where}: is read as {amount:g}; a shell removes $2 from $2{text}, unless the price is in single quotes"
        )
    priced_unit = re.search(r"gpu|node|machine|instance", text, re.I)
    if priced_unit:
        request.understood.general_warnings.append(
            f"{where}: is charged once for each worker, as if that were one {priced_unit[0]}"
        )
