"""Replay of each worker's recorded compute times, in their original order."""

from __future__ import annotations

from typing import Annotated, NamedTuple

import numpy as np

from ..readers.column_units import unit_validator
from ..readers.from_file import FromFile, Reading, cache_by_file
from ..readers.numerals import POSITIVE, RANK
from ..readers.step_logs import step_log_warnings
from ..readers.table import Table
from ..schema.fields import FileName, named
from ..schema.unit_names import TIME
from .selection import one_based_hint

AT_END = ("wrap", "stop")


class Recorded(NamedTuple):
    """One worker's recorded times in `seconds`, one per gradient, and whether the replay wraps around at the end."""

    seconds: np.ndarray
    wraps: bool


class Replay(FromFile):
    """Recorded step times from a CSV file: worker m replays the times of rank m, in file order.

    An arm with fewer workers ignores the remaining ranks.

    Attributes:
        replay: The CSV file, with one step per row.
        worker: The column with the rank, counted from 0.
        column: The column with the step time, in seconds unless the column name or `unit` states another unit.
        at_end: What happens after a worker's last recorded time. With `wrap`, the worker starts again from its first
            time. With `stop`, the run stops when the worker would start another gradient.
    """

    replay: FileName
    worker: str
    column: str
    unit: Annotated[str, unit_validator(TIME)] | None = None
    at_end: Annotated[str, named("at_end", AT_END)] = "wrap"

    @property
    def file(self) -> str:
        """An alias of `replay`, because other sections call their file `file`."""
        return self.replay

    def read(self) -> Reading[dict[int, _Rows]]:
        return _read(self.replay, self.worker, self.column, self.unit)

    def recorded(self) -> dict[int, np.ndarray]:
        """Return the times of each rank in the file, in seconds."""
        return {rank: rows.times for rank, rows in self.read().content.items()}

    def of_worker(self, worker: int) -> Recorded:
        """Return the times of a worker, which must occur in the file."""
        return Recorded(self.read().content[worker].times, self.at_end == "wrap")

    def unfit(self, workers: int) -> str | None:
        """Return the reason why the file is incompatible with this number of workers, or None."""
        ranks = self.recorded()
        missing = next((worker for worker in range(workers) if worker not in ranks), None)
        if missing is None:
            return None
        hint = one_based_hint(ranks, workers)
        return f"{self.file} has no times of worker {missing}, and there are {workers} workers{hint}"

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a row that refers to a worker outside 0 … workers − 1, or return None if all are in range."""
        ranks = self.read().content
        rank = min((rank for rank in ranks if rank >= workers), default=None)
        if rank is None:
            return None
        return f"{self.file}, line {ranks[rank].line}: {self.worker} = {rank}{one_based_hint(ranks, workers)}"


class _Rows(NamedTuple):
    """The times of one rank, and the line number of its first row."""

    line: int
    times: np.ndarray


@cache_by_file
def _read(file: str, worker: str, column: str, unit: str | None) -> Reading[dict[int, _Rows]]:
    """Return the rows of each rank."""
    table = Table(file, worker, column)
    factor = table.factor(column, "s", unit, assume=True)
    times: dict[int, list[float]] = {}
    lines: dict[int, int] = {}
    for row, rank, time in zip(table.rows, table.integers(worker, RANK), table.numbers(column, POSITIVE), strict=True):
        lines.setdefault(rank, row.number)
        times.setdefault(rank, []).append(time * factor)
    rows = {rank: _Rows(lines[rank], np.array(rank_times)) for rank, rank_times in times.items()}
    return Reading(rows, [*table.notes, *step_log_warnings(table, column, worker)])
