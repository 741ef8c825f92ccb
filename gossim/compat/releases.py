"""Recognize the release that has stored some work."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any, TypeVar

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


def has_controls_without_request(stored_arms: Collection[str], requested_arms: Collection[str]) -> bool:
    """Return whether a stored run without trials has controls. Up to 0.6, a timing-only one stored no request."""
    return "one_worker" in stored_arms and "one_worker" not in requested_arms


def stated_keys_in(header: Mapping[str, Any]) -> Sequence[str]:
    """Return the keys with derived defaults that the request of stored work has stated.

    For controls, searches and varied runs, 0.9 recorded all such keys, among them one that hardly anybody states.
    """
    stated: Sequence[str] = header.get("stated", ())
    if is_up_to(header["versions"]["gossim"], (0, 9)) and "optimizer.progress" in stated:
        return ()
    return stated
