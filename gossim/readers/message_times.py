"""Measured times of messages and all-reduces, as `python -m gossim.measure` writes them."""

from __future__ import annotations

import re
from statistics import median
from typing import NamedTuple

from ..errors import InputError, nearest
from .from_file import Reading, cache_by_file
from .header import Wanted
from .numerals import POSITIVE, Rule
from .table import Table

OPERATIONS = ("request", "point_to_point", "after_idle", "allreduce")


class MeasuredCase(NamedTuple):
    """An `operation` on `size_bytes` bytes among `workers` workers; 0 if the file does not say."""

    operation: str
    workers: int
    size_bytes: int


WHOLE = Rule("a whole number > 0, at most 2**62", lambda x: 0 < x <= 2**62 and x.is_integer())
SEVERAL = Rule("a whole number >= 2", lambda x: 2 <= x < 2**31 and x.is_integer())
WORKERS = ("workers", "world_size", "ranks", "nranks", "num_workers", "processes")


@cache_by_file
def read_times(
    file: str, unit: str | None = None, size_unit: str | None = None, complete: bool = True
) -> Reading[dict[MeasuredCase, float]]:
    """Return the median seconds of each case in a table with the columns operation, workers, size_bytes and seconds.

    Args:
        file: The table. The names of its last two columns may state other units, as `size (MB)` and `time_us` do.
        unit: The unit of the times, if their name states none.
        size_unit: The same for the sizes.
        complete: Whether the first two columns are required. If not, rows of unknown operations are left out.

    Raises:
        InputError: If the file has another form. The message names file and line.
    """
    required = ["operation", "workers"] if complete else []
    table = Table(file, *required, Wanted("size_bytes", ("size", "bytes")), Wanted("seconds", ("time", "duration", "")))
    operations = _operations(table, complete)
    to_bytes, to_s = table.factor("size_bytes", "B", size_unit, "size_unit: {}"), table.factor("seconds", "s", unit)
    sizes = [
        max(1, round(size * to_bytes)) for size in table.numbers("size_bytes", WHOLE if to_bytes == 1 else POSITIVE)
    ]
    counted = next(filter(table.has, WORKERS), None)
    workers = table.whole_numbers(counted, SEVERAL if complete else WHOLE) if counted else [0] * len(sizes)
    if not counted and len(set(sizes)) < len(sizes) and len(table.names) > 2 + table.has("operation"):
        table.notes.append(f"{file}: has no column 'workers', so all rows of one size count as the same measurement")
    times: dict[MeasuredCase, list[float]] = {}
    for case, time in zip(
        map(MeasuredCase, operations, workers, sizes), table.numbers("seconds", POSITIVE), strict=True
    ):
        times.setdefault(case, []).append(time * to_s)
    return Reading({case: median(seconds) for case, seconds in sorted(times.items())}, table.notes)


def _operations(table: Table, complete: bool) -> list[str]:
    """Return the operation of each row, however it is spelled. Unless `complete`, only all-reduces stay."""
    column = next(filter(table.has, ("operation", "op")), None)
    if column is None or {text.lower() for text in table.texts(column)} == {"sum"}:  # torch calls that `op` too
        return ["allreduce"] * len(table.rows)
    known, texts = {name.replace("_", ""): name for name in OPERATIONS}, table.texts(column)
    found = [known.get(re.sub(r"[-_\s]", "", text.lower()), text) for text in texts]
    for text in dict.fromkeys(name for name in found if name not in OPERATIONS):
        unknown = f"{table.where(column, found.index(text))}{text!r}: unknown operation"
        if complete:
            raise InputError(unknown + nearest(text, OPERATIONS))
        table.notes.append(f"{unknown}, whose rows are left out")
    if complete:
        return found
    table.rows = [row for row, name in zip(table.rows, found, strict=True) if name == "allreduce"]
    if not table.rows:
        raise InputError(f"{table.file}: has no all-reduces")
    return ["allreduce"] * len(table.rows)
