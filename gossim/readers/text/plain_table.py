"""A fast numpy reader for large, machine-written tables. Anything unusual falls back to `Table`."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Any, TextIO

import numpy as np

from ...base.limits import LINE_CHARACTERS, SAMPLES_BYTES
from ..from_file import within_memory
from .cells import require_file_size
from .numerals import Rule, numbers_in, without_unit
from .table import SUMMARY, Table

LARGE_BYTES = 2**19


WORD = re.compile(r"[\w.+-]+( [\w.+-]+)*")


class PlainTable(Table):
    """A comma-separated table with a header in line 1, words in the given `columns`, and finite numbers elsewhere.

    Raises:
        ValueError: If the file does not have this format.
    """

    def __init__(self, file: str, *columns: str):
        self.file = file
        self.notes = []
        self._specs = {}
        self.separator = ","

        with open(file, encoding="utf-8-sig") as lines:
            header = lines.readline(LINE_CHARACTERS.maximum)
            self.names = header[:-1].split(",") if header.endswith("\n") else []
            self.header = self.names
            self._strings: dict[int, list[str]] = {self.names.index(column): [] for column in columns}
            converters: Any = {index: partial(_collect_string, strings) for index, strings in self._strings.items()}
            self._numbers = np.loadtxt(
                _without_gaps(lines), delimiter=",", comments=None, converters=converters, ndmin=2
            )

        words = {word for strings in self._strings.values() for word in strings}
        is_plain = (
            len(self._strings) < len(self.names) == self._numbers.shape[1]
            and np.isfinite(self._numbers).all()
            and all(column[0].isalpha() and column not in words for column in columns)
            and all(map(WORD.fullmatch, [*self.names, *words]))
            and not any(SUMMARY.fullmatch(word) for word in words if word[0].isalpha())
            and not any(without_unit(strings)[1] for strings in self._strings.values())
        )
        if not is_plain:
            raise ValueError(file)

    def line_number(self, row: int) -> int:
        return row + 2

    def strings(self, column: str | int) -> list[str]:
        index = self.column_index(column)
        return self._strings.get(index) or list(map(str, self._numbers[:, index]))

    def numbers(self, column: str | int, rule: Rule | None = None) -> Any:
        index = self.column_index(column)
        if index in self._strings:
            return numbers_in(self._strings[index], ",", partial(self.where, column), self.notes)
        return self._numbers[:, index]


def _collect_string(strings: list[str], text: str) -> float:
    strings.append(text)
    return 0.0


def _without_gaps(lines: TextIO) -> Iterator[str]:
    """Yield the lines, and raise ValueError at an empty line between rows, which would shift reported line numbers."""
    yield next(lines, "").rstrip("\n") or "no rows"
    for line in lines:
        if line.isspace() and lines.read().strip():
            raise ValueError(line)
        yield line


@within_memory
def read_samples(file: str, *columns: str) -> Table:
    """Read a table in which all columns except the given ones are numeric. Raises InputError."""
    require_file_size(file, SAMPLES_BYTES)
    with suppress(ValueError, OSError):
        if os.path.getsize(file) >= LARGE_BYTES:
            return PlainTable(file, *columns)
    return Table(file, *columns)
