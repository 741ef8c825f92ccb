"""Conversion of pydantic's errors to readable violations with the path, value, rule and nearest valid name."""

from __future__ import annotations

import itertools
import reprlib
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

import yaml
from pydantic import BaseModel, ValidationError
from pydantic.fields import FieldInfo
from pydantic_core import ErrorDetails, InitErrorDetails, PydanticCustomError

from .bounds import BOUND_ERRORS, violated_rule
from .quantities import nearest_key

MISSING = "missing"
UNKNOWN_KEY = "unknown key"
NOT_A_NUMBER = "not a number"
NOT_AN_INTEGER = "not an integer"
NOT_A_LIST = "not a list"
RULE = "rule"
"""The kinds of errors. Those without a kind of their own have the kind RULE."""

NEEDS_NUMBER = (NOT_A_NUMBER, NOT_AN_INTEGER)

_KINDS = {
    **{kind: kind for kind in (MISSING, UNKNOWN_KEY, *NEEDS_NUMBER, NOT_A_LIST)},
    "extra_forbidden": UNKNOWN_KEY,
    "int_type": NOT_AN_INTEGER,
    "float_type": NOT_A_NUMBER,
    "list_type": NOT_A_LIST,
    "tuple_type": NOT_A_LIST,
}
"""The kind for each error type: those of pydantic, and those of an inner section, which are converted already."""

_RULES = {
    "int_type": "must be an integer",
    "int_from_float": "must be an integer",
    "float_type": "must be a number",
    "finite_number": "must be finite",
    "bool_type": "must be true or false",
    "string_type": "must be a string",
    "list_type": "must be a list",
    "tuple_type": "must be a list",
    "set_type": "must be a list",
    "frozen_set_type": "must be a list",
    "deque_type": "must be a list",
    "too_short": "must not be empty",
    "dict_type": "must be a mapping of keys to values",
    "model_type": "must be a mapping of keys to values",
    "model_attributes_type": "must be a mapping of keys to values",
    "invalid_key": "must be a string: put it in quotes",
}

_SIGNS = {"gt": ">", "ge": ">=", "lt": "<", "le": "<=", "multiple_of": "a multiple of"}


def rule_error(rule: str, kind: str = RULE) -> PydanticCustomError:
    """Return the pydantic error for a value that violates `rule`. It is reported as `path = value: rule`."""
    return PydanticCustomError(kind, "{rule}", {"rule": rule})


def broken_at(path: tuple[str | int, ...], value: Any, rule: str, kind: str = RULE) -> ValidationError:
    """Return the validation error for a section whose value at `path` violates `rule`."""
    return ValidationError.from_exception_data(
        "section", [InitErrorDetails(type=rule_error(rule, kind), loc=path, input=value)]
    )


def readable_error(
    title: str, problems: Iterable[ErrorDetails], fields: Mapping[str, FieldInfo], extra_keys: tuple[str, ...] = ()
) -> ValidationError:
    """Return a validation error with readable messages.

    Args:
        title: The title of the error that pydantic raised for a section.
        problems: The problems that it found.
        fields: The fields of that section.
        extra_keys: Additional valid keys, which may be suggested for an unknown key.
    """
    lines = []
    for details in problems:
        kind = details["type"]
        if kind == "extra_forbidden":
            rule = f"unknown key{nearest_key(details['loc'][-1], details['input'], [*fields, *extra_keys])}"
        else:
            rule = _describe_rule(kind, details, fields)
        error = rule_error(rule, _KINDS.get(kind, RULE))
        lines.append(InitErrorDetails(type=error, loc=details["loc"], input=details["input"]))
    return ValidationError.from_exception_data(title, lines)


def _describe_rule(kind: str, details: Any, fields: Mapping[str, FieldInfo]) -> str:
    if kind == MISSING:
        return str(details.get("ctx", {}).get("rule", "is required"))  # only errors from `rule_error` have a rule
    if kind == "invalid_key" and type(details["input"]) in (int, float):
        return "is a number where a key belongs; a comma ends a value, so write 0.25 for 0,25, and 1000 for 1,000"
    if kind in ("literal_error", "enum"):
        return f"must be {details['ctx']['expected']}"
    if kind == "too_short" and details["ctx"]["min_length"] > 1:
        return f"must have at least {details['ctx']['min_length']} items"
    if kind == "too_long":
        return f"must have at most {details['ctx']['max_length']} items"
    if kind in BOUND_ERRORS:
        return f"must be {_describe_bound(details, fields)}"
    return _RULES.get(kind, details["msg"])


def _describe_bound(details: Any, fields: Mapping[str, FieldInfo]) -> str:
    """Describe a violated bound, using the field's `Bounds` if it has any and pydantic's error otherwise."""
    ((bound, limit),) = details["ctx"].items()
    field = fields.get(details["loc"][0]) if details["loc"] else None
    rule = violated_rule(field, details["input"], (bound, limit)) if field else None
    return rule or f"{_SIGNS[bound]} {limit:g}"


class Violation(NamedTuple):
    """One violated rule: the keys that lead to the value, the value itself, and the rule as a phrase."""

    path: tuple[str, ...]
    value: Any
    rule: str

    def __str__(self) -> str:
        shown = "" if self.value is None else f" = {truncated_yaml(self.value)}"
        return f"{'.'.join(self.path)}{shown}: {self.rule}" if self.path else self.rule


def violations(model: type[BaseModel], data: Any) -> list[Violation]:
    """Validate `data` as a `model` and return all violations; the list is empty if the data are valid."""
    return [violation for violation, _ in classified_violations(model, data)]


def classified_violations(model: type[BaseModel], data: Any) -> list[tuple[Violation, str]]:
    """Return the `violations` of `data`, each with its kind, such as UNKNOWN_KEY."""
    try:
        model.model_validate(data)
    except ValidationError as error:
        return [(_to_violation(details, data), details["type"]) for details in error.errors(include_url=False)]
    return []


def _to_violation(details: Any, data: Any) -> Violation:
    path: list[str] = []
    for position, part in enumerate(details["loc"]):
        # pydantic's path also includes the member of a union that it tried, which is not a key of the data.
        is_absent_key = details["type"] == MISSING and position == len(details["loc"]) - 1
        is_key = isinstance(data, Mapping) and part in data
        if is_key or (isinstance(data, list | tuple) and isinstance(part, int)):
            data = data[part]
        elif not is_absent_key:
            continue
        path.append(shown_name(part))
    return Violation(tuple(path), None if details["type"] == MISSING else details["input"], details["msg"])


def shown_name(name: object) -> str:
    """Format a name for one line of a message: escape unprintable characters, and truncate it if it is long."""
    text = name if isinstance(name, str) else truncated_yaml(name)
    text = text if text.isprintable() else repr(text)[1:-1]
    return text if len(text) <= MAX_CHARS_SHOWN else text[: MAX_CHARS_SHOWN - 3] + "..."


MAX_CHARS_SHOWN = 80
MAX_ITEMS_SHOWN = 40
MAX_DEPTH_SHOWN = 6
MAX_DECIMAL_BITS = 8192
"""Integers with more bits are shown in hexadecimal, because Python limits the length of decimal conversions."""


def truncated_yaml(value: Any) -> str:
    """Format `value` as one line of YAML, truncated if it is long."""
    text = one_line(value)
    return text if len(text) <= MAX_CHARS_SHOWN else text[: MAX_CHARS_SHOWN - 3] + "..."


def one_line(value: Any) -> str:
    """Format `value` as one line of YAML. Only very long strings and collections in it are truncated."""
    try:
        value = _truncate_value(value)
        text = yaml.safe_dump(value, default_flow_style=True, width=10_000, allow_unicode=True, sort_keys=False)
    except (yaml.YAMLError, ValueError):  # ValueError: an integer with too many digits to print
        text = reprlib.repr(value)
    return text.removesuffix("...\n").strip()


def _truncate_value(value: Any, depth: int = 0) -> Any:
    """Return the leading part of `value` for display. The value may be very large or contain itself."""
    if isinstance(value, str):
        return value[: MAX_CHARS_SHOWN + 1]
    if isinstance(value, int) and value.bit_length() > MAX_DECIMAL_BITS:
        return f"{value:#x}"[: MAX_CHARS_SHOWN + 1]
    if depth == MAX_DEPTH_SHOWN and isinstance(value, dict | list | tuple):
        return "..."
    if isinstance(value, dict):
        return {
            key: _truncate_value(inner, depth + 1) for key, inner in itertools.islice(value.items(), MAX_ITEMS_SHOWN)
        }
    if isinstance(value, list | tuple):
        return [_truncate_value(inner, depth + 1) for inner in value[:MAX_ITEMS_SHOWN]]
    return value
