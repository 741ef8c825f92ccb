"""The version of the files of a run: of its manifest and of its resolved scenario."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

SCHEMA_VERSION = 1
"""Increased only if an older file would be misread, because a key, column or unit keeps its name but changes its
meaning. Then older files must be converted when they are read.
"""

SUPPORTED = f"{SCHEMA_VERSION}, the version that this gossim reads"
RULE = f"must be {SUPPORTED}"


def other_version(data: Mapping[Any, Any]) -> int | None:
    """Return the version of a file if it differs from the current one, otherwise None."""
    version = data.get("schema_version", 1)  # a file that states none means what it meant in the first version
    return version if type(version) is int and version != SCHEMA_VERSION else None
