"""Describe a dotted scenario key and its values in words, for axes, titles and tables. Nothing is escaped."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..base.formatting import readable_time, with_prefix
from ..base.validation.quantities import unit_of_key
from .arm import Arm

PARTITION = "problem.data.partition"
STRAGGLER_FACTOR = "compute.stragglers.0.factor"

KEY_OF_ARM = re.compile(rf"arms\.(.+?)\.((?:{'|'.join(Arm.model_fields)})(?:\..*)?)")
"""Matches the name of an arm and a key within it, such as `p_0.1` and `until.steps` in `arms.p_0.1.until.steps`."""

DESCRIBED = {
    r"compute\.stragglers\.0\.factor": "slowdown of the straggler [×]",
    r"compute\.time_s": "time per gradient [s]",
    r"compute\.time_s\.scale": "scale of the time per gradient [s]",
    r"compute\.time_s\.s": "shape s of the time per gradient",
    r"network\.loss": "probability that a message is lost",
    r"network\.message_bytes": "message size [bytes]",
    r"network\.tcp_window_bytes": "TCP window [bytes]",
    r"problem\.data\.partition\.alpha": "Dirichlet alpha",
    r"topology\.mixing": "mixing (neighbour's weight)",
    r"until\.time_s": "length of the run [s]",
    r"probe\.every_s": "time between probes [s]",
}
"""The labels of keys whose last parts do not explain them, by regular expression."""

UNITS = {"_bytes_per_s": "bytes/s", "_s_per_byte": "s/byte", "_per_s": "1/s", "_bytes": "bytes", "_s": "s"}
"""The unit that each suffix of a key stands for. The first that matches counts."""

IMPLIED_SECTIONS = ("algorithm", "network", "optimizer", "problem")
"""The sections whose keys are clear without the section's name."""


def key_label(key: str) -> str:
    """Return the unescaped label of a key.

    Examples:
        >>> key_label("network.latency_s")
        'latency [s]'
        >>> key_label("arms.gossip.algorithm.push_probability")
        'push probability, in gossip'
    """
    if of_arm := KEY_OF_ARM.fullmatch(key):
        arm, inner_key = of_arm.groups()
        return f"{key_label(inner_key)}, in {arm}"
    for pattern, label in DESCRIBED.items():
        if re.fullmatch(pattern, key):
            return label

    parent, _, name = key.rpartition(".")
    if parent and name == "name":
        return key_label(parent)
    if parent and name.isdigit():
        return f"{key_label(parent)}, entry {name}"

    outer, _, inner = parent.rpartition(".")
    if inner.isdigit():
        return f"{_in_words(outer.rpartition('.')[2])}, entry {inner}: {_in_words(name)}"
    if parent and inner not in IMPLIED_SECTIONS:
        return f"{_in_words(inner)}: {_in_words(name)}"
    return _in_words(name)


def _in_words(name: str) -> str:
    for suffix, unit in UNITS.items():
        if name.endswith(suffix):
            return f"{name.removesuffix(suffix).replace('_', ' ')} [{unit}]"
    return name.replace("_", " ")


def key_words(key: str) -> str:
    """Return the name of a key, without a unit if its values show one."""
    if key == PARTITION:
        return "data"
    label = key_label(key)
    return re.sub(r" \[[^]]*]$", "", label) if unit_of_key(key) else label


def short_key_words(key: str, with_arm: bool = True) -> str:
    """Return the name of a key that can stand before its value in a sentence, with or without the name of its arm.

    A key whose words would not read as one name stays as it is written.

    Examples:
        >>> short_key_words("arms.gossip.network.latency_s")
        "gossip's latency"
        >>> short_key_words("until.steps")
        'until.steps'
    """
    if of_arm := KEY_OF_ARM.fullmatch(key):
        arm, inner_key = of_arm.groups()
        words = short_key_words(inner_key)
        return f"{arm}'s {words}" if with_arm else words
    if key == STRAGGLER_FACTOR:
        return "straggler factor"

    words = key_words(key)
    return key if re.search("[:,]", words) or len(words.split()) > 3 else words


def value_label(key: str, value: Any) -> str:
    """Return a value of a key, with its unit."""
    if value in (None, []):
        return "unlimited" if key.endswith("bandwidth_bytes_per_s") else "none"
    if isinstance(value, Mapping):
        return ", ".join(_entry_words(f"{key}.{name}", inner) for name, inner in value.items())
    if isinstance(value, list):
        return f"[{', '.join(value_label(key, inner) for inner in value)}]"
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, str):
        return value

    unit = unit_of_key(key)
    if unit is None or key.endswith("buckets") or not math.isfinite(value):
        return str(value)
    if _is_rounder_in_bits(key, value):
        return with_prefix(8 * value, "bit/s")
    return readable_time(value) if unit == "s" else with_prefix(value, unit)


class _InBits(float):
    """A link's speed that is shown in bit/s, like the other values of its key."""


class _InBytes(float):
    """The same for B/s."""


def in_one_unit(key: str, values: Sequence[Any]) -> list[Any]:
    """Return equal values that `value_label` shows all in bits or all in bytes, whichever suits more of them."""
    speeds: set[float] = set()
    for value in values:
        _convert_speeds(key, value, speeds.add)

    in_bits = sum(_is_rounder_in_bits("bytes_per_s", speed) for speed in speeds)
    kind = _InBits if 2 * in_bits >= len(speeds) else _InBytes
    return [_convert_speeds(key, value, kind) for value in values]


def _convert_speeds(key: str, value: Any, convert: Callable[[float], Any]) -> Any:
    """Apply a function to each speed in a value, which may be a section or a list."""
    if isinstance(value, Mapping):
        return {name: _convert_speeds(f"{key}.{name}", inner, convert) for name, inner in value.items()}
    if isinstance(value, list):
        return [_convert_speeds(key, inner, convert) for inner in value]
    is_speed = type(value) in (int, float) and math.isfinite(value) and unit_of_key(key) == "B/s"
    return convert(value) if is_speed else value


def with_shared_units(points: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Apply `in_one_unit` to each key of some points, which all have the same keys."""
    columns = {key: in_one_unit(key, [point[key] for point in points]) for key in (points[0] if points else ())}
    return [{key: column[index] for key, column in columns.items()} for index in range(len(points))]


def _is_rounder_in_bits(key: str, value: float) -> bool:
    """Return whether a value is a link's speed with fewer digits in bit/s. In a tie, 40 Gbit/s beats 5 GB/s."""
    if isinstance(value, _InBits | _InBytes):
        return isinstance(value, _InBits)
    if unit_of_key(key) != "B/s":
        return False
    in_bytes, in_bits = (f"{number:.5e}".partition("e")[0].rstrip("0.") for number in (value, 8 * value))
    if len(in_bits) == len(in_bytes):
        return in_bytes != "1" and 8 * value >= 1e9
    return len(in_bits) < len(in_bytes)


def needs_prefix(key: str, value: Any) -> bool:
    """Return whether a value is a quantity for which, without `value_label`, a reader would count zeros or divide."""
    if not isinstance(value, int | float) or unit_of_key(key) is None:
        return False
    return value >= 1e5 or _is_rounder_in_bits(key, value)


def _entry_words(key: str, value: Any) -> str:
    name = key.rpartition(".")[2]
    return value_label(key, value) if name in ("name", "distribution") else f"{name} = {value_label(key, value)}"
