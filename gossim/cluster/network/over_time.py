"""Time-varying bandwidth and latency, replayed from measurements in a CSV file."""

from __future__ import annotations

from typing import Annotated, ClassVar, NamedTuple

from pydantic import model_validator

from ...errors import InputError
from ...files import trust
from ...readers.from_file import FromFile, Reading, cache_by_file
from ...readers.text.column_units import SAMPLES, unit_validator
from ...readers.text.header import Wanted
from ...readers.text.numerals import POSITIVE, RANK, SECONDS, Rule
from ...readers.text.table import Table
from ...schema.fields import FileName, Lasting
from ...schema.unit_names import RATE, TIME
from ...schema.violations import broken_at
from ...units import PER_SECOND, ticks
from ..selection import one_based_hint
from ..step_function import StepFunction


class OverTime(FromFile):
    """A CSV file of measurements over time. Each row applies from its `time_s` until the `time_s` of the next row.

    Attributes:
        replay: The path of the CSV file with the measurements.
        column: The column with the measurements. If its name has no unit, set the key `unit`.
        unit: The unit of the measurements, such as `ms` or `Mbit/s`, if the column name does not state it.
        time_unit: The unit of the time column. You need this key if the column is named `time` instead of `time_s`.
        worker: The column with the worker index, counted from 0. If null, every row applies to all workers.
        repeat_every_s: The period with which the measurements repeat, in seconds. If null, the last row applies until
            the run ends.
    """

    wanted: ClassVar[str]
    rule: ClassVar[Rule]
    replay: FileName
    column: str
    unit: str | None = None
    time_unit: Annotated[str, unit_validator(TIME)] | None = None
    worker: str | None = None
    repeat_every_s: Lasting | None = None

    @model_validator(mode="after")
    def _check_repeat_period(self) -> OverTime:
        if not trust.current_trust().files:
            return self
        last_s = max(rows.since[-1] for rows in self._rows().values()) / PER_SECOND
        if self.repeat_every_s is not None and self.repeat_every_s <= last_s:
            raise broken_at(("repeat_every_s",), self.repeat_every_s, f"must be above the last time_s, {last_s:g}")
        return self

    def read(self) -> Reading[dict[int | None, _Rows]]:
        return _read(self.replay, self)

    def of_worker(self, worker: int) -> StepFunction:
        """Return the measurements of a worker, in seconds or bytes per second."""
        rows = self._rows()
        worker_rows = rows[worker if self.worker else None]
        period = None if self.repeat_every_s is None else ticks(self.repeat_every_s)
        return StepFunction(worker_rows.since, worker_rows.values, period)

    def rows(self, workers: int) -> list[float]:
        """Return all values of the first `workers` workers without their times, in seconds or bytes per second."""
        ranks = [rank for rank in self._rows() if rank is None or rank < workers]
        return [value for rank in ranks for value in self._rows()[rank].values]

    def unfit(self, workers: int) -> str | None:
        """Return the reason why the file is incompatible with this number of workers, or None."""
        rows = self._rows()
        missing = next((worker for worker in range(workers) if worker not in rows), None) if self.worker else None
        if missing is None:
            return None
        hint = self._one_based_hint(workers)
        return f"{self.replay} has no rows of worker {missing}, and there are {workers} workers{hint}"

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a row that refers to a worker outside 0 … workers − 1, or return None if all are in range."""
        rows = self._rows()
        rank = min((rank for rank in rows if rank is not None and rank >= workers), default=None)
        if rank is None:
            return None
        return f"{self.replay}, line {rows[rank].line}: {self.worker} = {rank}{self._one_based_hint(workers)}"

    def _one_based_hint(self, workers: int) -> str:
        return one_based_hint({rank for rank in self._rows() if rank is not None}, workers)

    def _rows(self) -> dict[int | None, _Rows]:
        return self.read().content


class LatencyOverTime(OverTime):
    """Time-varying latency, from a CSV file with a column `time_s`: `{replay: wan.csv, column: latency_ms}`.

    Each row applies to messages that are sent between its `time_s` and that of the next row. `column` names the latency
    column; the column name or `unit` must state the unit. `worker` names the column with the sender's index, counted
    from 0; without it, every row applies to all workers. The measurements repeat with the period `repeat_every_s`; if
    that is null, the last row applies until the run ends.
    """

    wanted: ClassVar[str] = "s"
    rule: ClassVar[Rule] = SECONDS
    unit: Annotated[str, unit_validator(TIME)] | None = None


class RateOverTime(OverTime):
    """Time-varying bandwidth, from a CSV file with a column `time_s`: `{replay: wan.csv, column: Mbps}`.

    Each row applies from its `time_s` until that of the next row. `column` names the bandwidth column; the column name
    or `unit` must state the unit. `worker` names the column with the worker index, counted from 0; without it, every
    row applies to all workers. The measurements repeat with the period `repeat_every_s`; if that is null, the last row
    applies until the run ends.
    """

    wanted: ClassVar[str] = "B/s"
    rule: ClassVar[Rule] = POSITIVE
    unit: Annotated[str, unit_validator(RATE)] | None = None


class _Rows(NamedTuple):
    """The start ticks and values of one worker's rows, and the line number of its first row."""

    line: int
    since: tuple[int, ...]
    values: tuple[float, ...]


@cache_by_file
def _read(file: str, section: OverTime) -> Reading[dict[int | None, _Rows]]:
    """Return the rows of each worker. Rows that apply to all workers have the key None."""
    column = section.column
    worker = section.worker
    table = Table(file, Wanted("time_s", ("time", "t")), column, *([worker] if worker else []))
    factor = table.factor(column, section.wanted, section.unit, per=SAMPLES)
    to_s = table.factor("time_s", "s", section.time_unit, "time_unit: {}")
    times = table.numbers("time_s", SECONDS)
    measured = table.numbers(column, section.rule)
    ranks = table.integers(worker, RANK) if worker else [None for _ in times]
    hint = "" if worker else "; if each row is for one worker, set `worker` to the name of the column with its number"
    by_worker: dict[int | None, tuple[int, list[int], list[float]]] = {}
    for row, (rank, time) in enumerate(zip(ranks, times, strict=True)):
        _, since, values = by_worker.setdefault(rank, (table.rows[row].number, [], []))
        if not since and time:
            raise InputError(
                f"{table.where('time_s', row)}{time:.15g}: the first row{_worker_suffix(rank)} must be at 0"
            )
        if since and ticks(time * to_s) <= since[-1]:
            raise InputError(
                f"{table.where('time_s', row)}{time:.15g}: must exceed the previous time{_worker_suffix(rank)}{hint}"
            )
        since.append(ticks(time * to_s))
        values.append(measured[row] * factor)
    return Reading(
        {rank: _Rows(line, tuple(since), tuple(values)) for rank, (line, since, values) in by_worker.items()},
        table.notes,
    )


def _worker_suffix(worker: int | None) -> str:
    return "" if worker is None else f" of worker {worker}"
