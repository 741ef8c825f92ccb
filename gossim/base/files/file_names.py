"""File names in place of absolute paths, for pages and logs that people share."""

from __future__ import annotations

import html
import json
import os
import re
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any


class FileNames:
    """Shortens the absolute paths that occur in `data`, at any depth.

    Files of the same name keep the folders in which they differ, because such paths may be all that tells arms apart.
    """

    def __init__(self, data: Any):
        paths = set(_absolute_paths(data))
        self._names = {path: _distinct_name(Path(path), paths) for path in paths}

    def in_html(self, text: str) -> str:
        return self._replaced(text, html.escape)

    def in_json(self, text: str) -> str:
        return self._replaced(text, lambda path: json.dumps(path)[1:-1])

    def in_text(self, text: str) -> str:
        return self._replaced(text, str)

    def in_data(self, data: Any) -> Any:
        return json.loads(self.in_json(json.dumps(data)))

    def _replaced(self, text: str, escape: Callable[[str], str]) -> str:
        names = {escape(path): escape(name) for path, name in self._names.items()}
        if not names:
            return text
        longest_first = sorted(names, key=len, reverse=True)
        return re.sub("|".join(map(re.escape, longest_first)), lambda match: names[match[0]], text)


def has_absolute_paths(data: Any) -> bool:
    return any(_absolute_paths(data))


def _absolute_paths(data: Any) -> Iterator[str]:
    if isinstance(data, Mapping):
        data = list(data.values())
    if isinstance(data, list | tuple):
        for value in data:
            yield from _absolute_paths(value)
    elif isinstance(data, str) and os.path.isabs(data) and Path(data).parent.name:
        yield data


def _distinct_name(path: Path, paths: set[str]) -> str:
    """Return the shortest ending of a path that none of the other paths has."""
    others = [other.parts for other in map(Path, paths) if other != path]
    length = 1
    while any(parts[-length:] == path.parts[-length:] for parts in others):
        length += 1
    return "/".join(path.parts[-length:])
