"""Reader for measured times of messages and all-reduces, as written by `python -m gossim.measure` or nccl-tests."""

from __future__ import annotations

import re
from collections.abc import Sequence
from statistics import median
from typing import NamedTuple

from ...base.errors import InputError, did_you_mean
from ...base.formatting import counted, join_truncated
from ..formats import Content, contents_of
from ..from_file import Reading, cache_by_file
from ..hints import KEYS, HintStyle
from ..read_report import ReadReport
from ..text.cells import decode_file
from ..text.header import ColumnSpec
from ..text.numerals import POSITIVE, Rule
from ..text.table import Table
from .nccl_tests import Series, comparable, read_nccl_tests

OPERATIONS = ("request", "point_to_point", "after_idle", "allreduce")


class MeasuredCase(NamedTuple):
    """An `operation` on `size_bytes` bytes among `workers` workers. `workers` is 0 if the file does not state it."""

    operation: str
    workers: int
    size_bytes: int


POSITIVE_INTEGER = Rule("an integer > 0, at most 2**62", lambda x: 0 < x <= 2**62 and x.is_integer())
AT_LEAST_TWO = Rule("an integer >= 2", lambda x: 2 <= x < 2**31 and x.is_integer())
WORKERS = ("workers", "world_size", "ranks", "nranks", "num_workers", "processes")


@cache_by_file
def read_times(
    file: str, unit: str | None = None, size_unit: str | None = None, complete: bool = True
) -> Reading[dict[MeasuredCase, float]]:
    """Return the median seconds of each case in a table with the columns operation, workers, size_bytes and seconds.

    Args:
        file: The table, or the output of nccl-tests. The names of the last two columns may state other units, as
            `size (MB)` and `time_us` do.
        unit: The unit of the times, if their column name states none.
        size_unit: The unit of the sizes, if their column name states none.
        complete: Whether the first two columns are required. If not, only all-reduces are read.

    Raises:
        InputError: If the file has a different format. The message names the file and line.
    """
    if Content.NCCL in contents_of(file):
        medians, (report,) = read_measurements([file], None, KEYS)
        return Reading(medians, [*report.warnings, *(f"{file}: {line}" for line in report.drops())])

    required = ["operation", "workers"] if complete else []
    table = Table(
        file, *required, ColumnSpec("size_bytes", ("size", "bytes")), ColumnSpec("seconds", ("time", "duration", ""))
    )
    operations = _row_operations(table, complete)

    to_bytes = table.factor("size_bytes", "B", size_unit, "size_unit: {}")
    to_s = table.factor("seconds", "s", unit)
    size_rule = POSITIVE_INTEGER if to_bytes == 1 else POSITIVE
    sizes = [max(1, round(size * to_bytes)) for size in table.numbers("size_bytes", size_rule)]

    workers_column = next(filter(table.has, WORKERS), None)
    if workers_column:
        workers = table.integers(workers_column, AT_LEAST_TWO if complete else POSITIVE_INTEGER)
    else:
        workers = [0] * len(sizes)
        known_columns = 3 if table.has("operation") else 2
        if len(set(sizes)) < len(sizes) and len(table.names) > known_columns:
            table.notes.append(
                f"{file}: has no column 'workers', so all rows of one size count as the same measurement"
            )

    cases = [*map(MeasuredCase, operations, workers, sizes)]
    _note_mixed_rows(table, cases)
    times: dict[MeasuredCase, list[float]] = {}
    for case, time in zip(cases, table.numbers("seconds", POSITIVE), strict=True):
        times.setdefault(case, []).append(time * to_s)
    return Reading({case: median(seconds) for case, seconds in sorted(times.items())}, table.notes)


def read_measurements(
    files: Sequence[str], workers: int | None, format_hint: HintStyle
) -> tuple[dict[MeasuredCase, float], list[ReadReport]]:
    """Return the median seconds of each case in these tables and outputs of nccl-tests, and how they were read."""
    times: dict[MeasuredCase, list[float]] = {}
    reports = []
    nccl_series: list[Series] = []
    for file in files:
        if Content.NCCL in contents_of(file):
            report = ReadReport(file, "output of all_reduce_perf from nccl-tests")
            nccl_series += read_nccl_tests(decode_file(file), report, workers, format_hint)
        else:
            medians, notes = read_times(file)
            report = ReadReport(file, "times of messages", warnings=[*notes])
            operations = ", ".join(dict.fromkeys(case.operation for case in medians))
            report.used.append(f"the median of {counted(len(medians), 'case')} of {operations}")
            for case, seconds in medians.items():
                times.setdefault(case, []).append(seconds)
        reports.append(report)

    in_tables = set(times)
    for series in comparable(nccl_series):
        cases = [MeasuredCase("allreduce", series.workers, size_bytes) for size_bytes, _ in series.all_reduces]
        for case, all_reduce in zip(cases, series.all_reduces, strict=True):
            times.setdefault(case, []).append(all_reduce.seconds)
        if not in_tables.isdisjoint(cases):
            series.report.warn(
                "has all-reduces that a table also has, and the median of both is used; "
                "give only one of them if they measure different libraries or links"
            )
    return {case: median(seconds) for case, seconds in sorted(times.items())}, reports


def _note_mixed_rows(table: Table, cases: list[MeasuredCase]) -> None:
    """Add a note if rows of one case have different words, such as data types, in some column."""
    for column, name in enumerate(table.names):
        words: dict[MeasuredCase, set[str]] = {}
        for case, cell in zip(cases, table.strings(column), strict=True):
            if cell[:1].isalpha():
                words.setdefault(case, set()).add(_folded(cell))
        mixed = max(words.values(), key=len, default=set())
        if len(mixed) > 1:
            table.notes.append(
                f"{table.file}: rows that differ in '{name}' ({join_truncated(sorted(mixed))}) count as the same "
                "measurement, and their median is used; to use one kind, remove the other rows"
            )


def _row_operations(table: Table, complete: bool) -> list[str]:
    """Return the normalised operation of each row. Unless `complete`, only all-reduce rows stay in the table."""
    column = next(filter(table.has, ("operation", "op")), None)
    if column is None or {text.lower() for text in table.strings(column)} == {"sum"}:  # torch's `op` is the reduction
        return ["allreduce"] * len(table.rows)

    known = {_folded(name): name for name in OPERATIONS}
    cells = table.strings(column)
    operations = [known.get(_folded(text), text) for text in cells]
    for text in dict.fromkeys(name for name in operations if name not in OPERATIONS):
        unknown = f"{table.where(column, operations.index(text))}{text!r}: unknown operation"
        if complete:
            raise InputError(unknown + did_you_mean(text, OPERATIONS))
        table.notes.append(f"{unknown}, whose rows are left out")
    if complete:
        return operations

    table.rows = [row for row, name in zip(table.rows, operations, strict=True) if name == "allreduce"]
    if not table.rows:
        raise InputError(f"{table.file}: has no all-reduces")
    return ["allreduce"] * len(table.rows)


def _folded(word: str) -> str:
    """Return a word in lower case and without separators, so that `All-Reduce` equals `allreduce`."""
    return re.sub(r"[-_\s]", "", word.lower())
