"""The format version of a run's manifest and resolved scenario."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

SCHEMA_VERSION = 1
"""The current format version.

It is increased only if an older file would be misread, because a key, column or unit keeps its name but changes its
meaning. Older files must then be converted when they are read.
"""

SUPPORTED = f"{SCHEMA_VERSION}, the version that this gossim reads"
RULE = f"must be {SUPPORTED}"


def unsupported_version(data: Mapping[Any, Any]) -> int | None:
    """Return the version of a file if it differs from the current one, otherwise None."""
    version = data.get("schema_version", 1)  # a file without the key has version 1
    return version if type(version) is int and version != SCHEMA_VERSION else None
