"""The names that varied values give to arms and folders, such as `gosgd_push (factor=5)`. Stored work has them."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

from .scenario import Scenario
from .shared import is_valid_arm_name

MAX_NAME_LENGTH = 100

MAX_VALUE_LENGTH = 40
"""A value of more characters is abbreviated where it does not fit."""


def short_names(scenario: Scenario, arms: Sequence[str]) -> list[str]:
    """Name some arms briefly: all variants of an arm by its original name, and some of them by their values."""
    origins = scenario.variants
    if not origins:
        return list(arms)

    names = []
    for original in dict.fromkeys(origins[arm].arm for arm in arms):
        siblings = [name for name, variant in scenario.edits.variants.items() if variant.arm == original]
        named = [arm for arm in siblings if arm in arms]
        if named == siblings:
            names.append(original)
        else:
            names.append(f"{original} ({'; '.join(varied_values(scenario, arm) for arm in named)})")
    return names


def varied_values(scenario: Scenario, arm: str) -> str:
    """Return the values in the name of a variant, such as `period=4`, or "" for an arm that was not varied."""
    original = scenario.edits.variants[arm].arm
    return arm.removeprefix(original).removeprefix(" (").removesuffix(")")


def short_keys(keys: Sequence[str]) -> dict[str, str]:
    """Map each dotted key to its shortest suffix that is unique among `keys` and is not just a number."""
    return {key: _unique_suffix(key, keys) for key in keys}


def _unique_suffix(key: str, keys: Sequence[str]) -> str:
    parts = key.split(".")
    for length in range(1, len(parts) + 1):
        suffix = ".".join(parts[-length:])
        matches = [other for other in keys if f".{other}".endswith(f".{suffix}")]
        if len(matches) == 1 and not suffix.isdecimal():
            return suffix
    return key


def variant_name(arm: str, values: Mapping[str, Any]) -> str:
    """Return the name of an arm with these values. If they do not fit into a name, the long ones are abbreviated."""
    if not values:
        return arm

    full_name = f"{arm} ({format_values(values)})"
    if is_valid_arm_name(full_name):
        return full_name

    shortened = {}
    for key, value in values.items():
        is_allowed = is_valid_arm_name(format_values({"": value}))
        shortened[key] = abbreviated(value) if is_allowed else _digest_of(value)
    return f"{arm} ({format_values(shortened)})"


def abbreviated(value: Any) -> Any:
    """Return a short value unchanged. A long one, such as a graph, becomes its `name` and a digest."""
    text = format_values({"": value})
    return value if len(text) <= MAX_VALUE_LENGTH else _digest_of(value)


def _digest_of(value: Any) -> str:
    kind = value.get("name", "") if isinstance(value, Mapping) else ""
    digest = hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()
    return f"{kind[-MAX_VALUE_LENGTH:]} #{digest[:6]}".lstrip()


def format_values(point: Mapping[str, Any]) -> str:
    """Return the values as part of an arm's name, as in `factor=5, hidden=(8, 4)`."""
    text = ", ".join(f"{key}={describe_value(value)}" for key, value in point.items())
    return text.translate(str.maketrans("[]", "()"))


def folder_name(point: Mapping[str, Any]) -> str:
    """Return a folder name for these values that is safe and unique, and does not depend on the order of the keys."""
    ordered = dict(sorted(point.items()))
    short = short_keys(list(ordered))
    text = format_values({short[key]: value for key, value in ordered.items()})

    readable = re.sub(r"[^A-Za-z0-9_.=,+-]+", "-", text.replace(", ", ",").replace(": ", "="))
    digest = hashlib.sha256(json.dumps(ordered, sort_keys=True).encode()).hexdigest()
    return f"{readable[:MAX_NAME_LENGTH]}-{digest[:8]}"


def describe_value(value: Any) -> str:
    """Format a value as JSON, but a string without its quotes and a mapping without its braces."""
    if isinstance(value, str):
        return value
    if isinstance(value, Mapping):
        return ", ".join(f"{key}: {describe_value(inner)}" for key, inner in value.items())
    return json.dumps(value, ensure_ascii=False)
