"""Numbers that arrive as strings, as PyYAML gives `1e-3`. Only a string that validation has rejected is converted."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, TypeGuard

from ..base.files import yaml12
from ..base.validation.violations import NEEDS_NUMBER, Violation
from .compared import Compared
from .overrides import get_path, plain_copy, set_path

NUMBER = re.compile(r"[-+]?([0-9]{1,30}(\.[0-9]{0,30})?|\.[0-9]{1,30})([eE][-+]?[0-9]{1,3})?")


def is_quoted_number(value: Any) -> TypeGuard[str]:
    return isinstance(value, str) and bool(NUMBER.fullmatch(value))


def with_numbers(data: Mapping[str, Any], violations: Iterable[tuple[Violation, str]]) -> dict[str, Any] | None:
    """Return a copy of a scenario with numbers where these violations ask for them, or None if none does."""
    quoted = {}
    for error, kind in violations:
        # The error of a user's validator has no kind, so it asks for the conversion by its wording.
        if kind in NEEDS_NUMBER or error.rule.startswith("must be an integer"):
            path = ".".join(error.path)
            value = get_path(data, path)
            if is_quoted_number(value):
                quoted[path] = value
    if not quoted:
        return None

    converted: dict[str, Any] = plain_copy(data)
    for path, text in quoted.items():
        set_path(converted, path, yaml12.read(text), "scenario")
    return converted


def as_read(scenario: Compared, key: str, value: Any) -> Any:
    """Return a value of a grid as a number, if the scenario in which `key` has that value read it as one."""
    return get_path(scenario.written(), key) if is_quoted_number(value) else value
