"""Time-varying bandwidth and latency, replayed from measurements in a CSV file."""

from __future__ import annotations

from itertools import pairwise
from statistics import median_low
from typing import Annotated, ClassVar, Literal, NamedTuple, Self

from pydantic import model_validator

from ...base.errors import InputError
from ...base.files import trust
from ...base.rng import Purpose, stream
from ...base.units import PER_SECOND, ticks
from ...base.validation.fields import FileName, Lasting
from ...base.validation.unit_names import RATE, TIME
from ...base.validation.violations import broken_at
from ...readers.from_file import FromFile, Reading, cache_by_file
from ...readers.text.column_units import SAMPLES, unit_validator
from ...readers.text.header import ColumnSpec
from ...readers.text.numerals import POSITIVE, RANK, SECONDS, Rule
from ...readers.text.table import Table
from ..selection import one_based_hint
from ..step_function import StepFunction, constant


class OverTime(FromFile):
    """A CSV file of measurements over time. Each row applies from its `time_s` until the `time_s` of the next row.

    Attributes:
        replay: The path of the CSV file with the measurements.
        column: The column with the measurements. If its name has no unit, set the key `unit`.
        unit: The unit of the measurements, such as `ms` or `Mbit/s`, if the column name does not state it.
        time_unit: The unit of the time column. You need this key if the column is named `time` instead of `time_s`.
        worker: The column with the worker index, counted from 0. If null, every row applies to all workers.
        repeat_every_s: The period with which the measurements repeat, in seconds. If null, the last row applies until
            the run ends, unless `start` is `random`.
        start: With `first`, all workers begin at the first row. With `random`, each worker begins at its own random
            time, which depends only on the seed. With a `worker` column, all share that time. The measurements then
            repeat, by default one median interval after the last row, and their times need not begin at 0.
    """

    wanted: ClassVar[str]
    rule: ClassVar[Rule]
    replay: FileName
    column: str
    unit: str | None = None
    time_unit: Annotated[str, unit_validator(TIME)] | None = None
    worker: str | None = None
    repeat_every_s: Lasting | None = None
    start: Literal["first", "random"] = "first"
    _skipped: int = 0  # in ticks; see `shifted`

    @model_validator(mode="after")
    def _check_repeat_period(self) -> OverTime:
        if not trust.current_trust().files:
            return self
        last_s = max(rows.since[-1] for rows in self._rows().values()) / PER_SECOND
        if self.repeat_every_s is not None and self.repeat_every_s <= last_s:
            bound = "the time from the first to the last row" if self.start == "random" else "the last time_s"
            raise broken_at(("repeat_every_s",), self.repeat_every_s, f"must be above {bound}, {last_s:g}")
        return self

    def read(self) -> Reading[_Series]:
        return _read(self.replay, self.shifted(0) if self._skipped else self)

    def shifted(self, time_s: float) -> Self:
        """Return the measurements as a simulation meets them that begins at this time of a run."""
        shifted = self.model_copy()
        shifted._skipped = ticks(time_s)
        return shifted

    @property
    def differs_by_node(self) -> bool:
        """Whether two nodes can have different values at the same time."""
        return bool(self.worker) or self.start == "random"

    def of_worker(self, worker: int, seed: int = 0) -> StepFunction:
        """Return the measurements of a worker, in seconds or bytes per second."""
        series = self.read().content
        rows = series.rows[worker if self.worker else None]
        period = None if self.repeat_every_s is None else ticks(self.repeat_every_s)
        offset = 0
        if self.start == "random":
            # The stream is the same for latency and bandwidth, so that two columns of one file stay aligned.
            period = period or series.length
            share = stream(seed, Purpose.REPLAY_START, 0 if self.worker else worker).random()
            offset = int(share * period)
        return StepFunction(rows.since, rows.values, period, offset + self._skipped)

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
        return self.read().content.rows


class LatencyOverTime(OverTime):
    """Time-varying latency, from a CSV file with a column `time_s`: `{replay: wan.csv, column: latency_ms}`.

    Each row applies to messages that are sent between its `time_s` and that of the next row. `column` names the latency
    column; the column name or `unit` must state the unit. `worker` names the column with the sender's index, counted
    from 0; without it, every row applies to all workers. The measurements repeat with the period `repeat_every_s`; if
    that is null, the last row applies until the run ends. With `start: random`, one series describes a whole cluster.

    Attributes:
        round_trip: Whether the values are round trips between a worker and a common point, at which the servers are. A
            message then takes half of its sender's value plus half of its receiver's, both at the time of sending.
    """

    wanted: ClassVar[str] = "s"
    rule: ClassVar[Rule] = SECONDS
    unit: Annotated[str, unit_validator(TIME)] | None = None

    round_trip: bool = False

    @property
    def differs_by_node(self) -> bool:
        return super().differs_by_node or self.round_trip


class ReplayedLatency:
    """The latency of every link in one seed. The nodes from the index `workers` on are servers."""

    def __init__(self, section: LatencyOverTime, seed: int, workers: float):
        self.section = section
        self.seed = seed
        self.workers = workers
        self._by_node: dict[int, StepFunction] = {}

    def of_node(self, node: int) -> StepFunction:
        if node not in self._by_node:
            is_at_common_point = self.section.round_trip and node >= self.workers
            self._by_node[node] = constant(0.0) if is_at_common_point else self.section.of_worker(node, self.seed)
        return self._by_node[node]

    def between(self, sender: int, receiver: int, tick: int) -> float:
        """Return the latency of a message that is sent at `tick`, in seconds."""
        if self.section.round_trip:
            return (self.of_node(sender).at(tick) + self.of_node(receiver).at(tick)) / 2
        return self.of_node(sender).at(tick)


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


class _Series(NamedTuple):
    """The `rows` of each worker, or of all under the key None. `length` ends one median interval after the last row."""

    rows: dict[int | None, _Rows]
    length: int


@cache_by_file
def _read(file: str, section: OverTime) -> Reading[_Series]:
    column = section.column
    worker = section.worker
    table = Table(file, ColumnSpec("time_s", ("time", "t")), column, *([worker] if worker else []))
    factor = table.factor(column, section.wanted, section.unit, per=SAMPLES)
    to_s = table.factor("time_s", "s", section.time_unit, "time_unit: {}")
    times = table.numbers("time_s", SECONDS)
    measured = table.numbers(column, section.rule)
    ranks = table.integers(worker, RANK) if worker else [None for _ in times]
    hint = "" if worker else "; if each row is for one worker, set `worker` to the name of the column with its number"

    origin = min(times, default=0) if section.start == "random" else 0
    by_worker: dict[int | None, tuple[int, list[int], list[float]]] = {}
    for row, (rank, time) in enumerate(zip(ranks, times, strict=True)):
        _, since, values = by_worker.setdefault(rank, (table.rows[row].number, [], []))
        tick = ticks((time - origin) * to_s)
        if not since and time and section.start != "random":
            rule = f"the first row{_worker_suffix(rank)} must be at 0, unless you set `start: random`"
            raise InputError(f"{table.where('time_s', row)}{time:.15g}: {rule}")
        if since and tick <= since[-1]:
            raise InputError(
                f"{table.where('time_s', row)}{time:.15g}: must exceed the previous time{_worker_suffix(rank)}{hint}"
            )
        since.append(tick)
        values.append(measured[row] * factor)

    rows = {rank: _Rows(line, tuple(since), tuple(values)) for rank, (line, since, values) in by_worker.items()}
    intervals = [later - earlier for each in rows.values() for earlier, later in pairwise(each.since)]
    length = max((each.since[-1] for each in rows.values()), default=0) + median_low(intervals or [PER_SECOND])
    return Reading(_Series(rows, length), table.notes)


def _worker_suffix(worker: int | None) -> str:
    return "" if worker is None else f" of worker {worker}"
