"""Read the JSON files in which gossim stores the state of its work."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from ..errors import InputError
from .guards import path_errors, require_regular_file


def read_mapping(path: Path) -> dict[str, Any]:
    """Read a JSON file that holds a mapping. Raises InputError."""
    require_regular_file(str(path))
    with path_errors(path, "read"):
        content = path.read_bytes()
    try:
        data = json.loads(content.decode("utf-8"))
    except RecursionError:
        raise damaged(path, "it is nested too deeply") from None
    except ValueError as error:
        raise damaged(path, str(error)) from None
    if not isinstance(data, dict):
        raise damaged(path, "it must be a mapping of keys to values")
    return data


def damaged(path: Path, reason: str) -> InputError:
    """Return the error for a stored file with unusable content, whose work can be repeated."""
    return InputError(f"{path}: is damaged: {reason}; delete it and repeat the command")
