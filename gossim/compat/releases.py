"""Compare the version of gossim that has stored some work with a release."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TypeVar

Rules = TypeVar("Rules")

Release = tuple[int, int]
"""The major and the minor version."""


def is_up_to(version: object, release: Release) -> bool:
    """Return whether a stored version, such as `0.9.0.dev0`, is of this release or an earlier one."""
    numbers = re.match(r"(\d{1,9})\.(\d{1,9})", str(version))
    return numbers is not None and (int(numbers[1]), int(numbers[2])) <= release


def rules_of(version: object, by_last_release: Mapping[Release, Rules]) -> Rules | None:
    """Return the rules that applied in a version, or None if they are the current ones."""
    return next((by_last_release[last] for last in sorted(by_last_release) if is_up_to(version, last)), None)
