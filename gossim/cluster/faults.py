"""Workers that fail: when each is down, and with which parameters it recovers."""

from __future__ import annotations

import heapq
import itertools
import math
from collections.abc import Iterator, Sequence
from typing import Annotated, ClassVar, Literal, NamedTuple

from pydantic import model_validator

from ..errors import InputError, RunError
from ..readers.column_units import unit_validator
from ..readers.from_file import FromFile, Reading, cache_by_file
from ..readers.header import Wanted
from ..readers.numerals import RANK, SECONDS
from ..readers.table import Table
from ..rng import Purpose, stream
from ..schema.chosen import ChosenBy
from ..schema.fields import Count, FileName, Frozen, Lasting, Quantity, named
from ..schema.unit_names import TIME
from ..schema.violations import rule_error
from .selection import Chosen, from_one

RETURNS = {
    "kept": "with the parameters, the optimizer's state and the weight that it had",
    "reset": "with the initial parameters, a fresh state of the optimizer, and the weight that it had",
    "fetched": "with the parameters of a random worker that is up, for which it asks, and half of that one's weight; "
    "its own weight is lost, and the state of its optimizer is fresh",
}
"""How a worker recovers."""

Returns = Annotated[str, named("way to come back", RETURNS)]


class Outage(NamedTuple):
    """A worker is down from `down_s` until `up_s` (infinite: for good), and recovers with these `parameters`."""

    down_s: float
    up_s: float
    parameters: str


class Fault(Chosen):
    """Which workers fail, and when.

    A worker that goes down loses the gradient that it computes, the messages that it has received and not merged, and
    those that it has not sent completely. Messages that reach it while it is down are lost too. The other workers do
    not notice.
    """

    purpose: ClassVar[Purpose] = Purpose.FAULTS
    name: str

    def outages(self, seed: int, number: int, worker: int) -> Iterator[Outage]:
        """Yield the outages of one of the chosen workers, in order."""
        raise NotImplementedError


class Crash(Fault):
    """Workers go down at `at_s` and recover `back_after_s` later (null: never)."""

    everyone: ClassVar[bool] = False
    name: Literal["crash"] = "crash"
    at_s: Quantity
    back_after_s: Lasting | None = None
    parameters: Returns | None = None

    @model_validator(mode="after")
    def _says_how_it_comes_back(self) -> Crash:
        if (self.back_after_s is None) != (self.parameters is None):
            raise rule_error(f"must have both back_after_s and parameters ({', '.join(RETURNS)}), or neither")
        return self

    def outages(self, seed: int, number: int, worker: int) -> Iterator[Outage]:
        back_s = math.inf if self.back_after_s is None else self.at_s + self.back_after_s
        yield Outage(self.at_s, back_s, self.parameters or "kept")


class Churn(Fault):
    """Workers go down and recover in turn, after exponentially distributed times. They are down for a share D/(U + D)
    of the time.

    All workers are up at the start.
    """

    name: Literal["churn"] = "churn"
    mean_up_s: Lasting
    mean_down_s: Lasting
    parameters: Returns

    def outages(self, seed: int, number: int, worker: int) -> Iterator[Outage]:
        random, time_s = stream(seed, Purpose.FAULTS, number, worker), 0.0
        while True:
            down_s = time_s + random.exponential(self.mean_up_s)
            time_s = down_s + random.exponential(self.mean_down_s)
            yield Outage(down_s, time_s, self.parameters)


class Failures(Fault):
    """Each machine fails after an exponentially distributed time, and is replaced `repair_s` later.

    A worker is down if one of its `machines_per_worker` is.
    """

    name: Literal["failures"] = "failures"
    mean_time_to_failure_s: Lasting
    repair_s: Lasting
    machines_per_worker: Count = 1
    parameters: Returns = "fetched"

    def outages(self, seed: int, number: int, worker: int) -> Iterator[Outage]:
        random, time_s = stream(seed, Purpose.FAULTS, number, worker), 0.0
        while True:
            down_s = time_s + random.exponential(self.mean_time_to_failure_s / self.machines_per_worker)
            yield Outage(down_s, time_s := down_s + self.repair_s, self.parameters)


class Restart(Frozen):
    """A synchronous job that loses a worker stops, waits for it, goes back to its last checkpoint, and repeats.

    Attributes:
        checkpoint_every_s: A checkpoint is written after the first round that ends this long after the last.
        load_s: The time from when all workers are there to the first gradient.
        save_s: How long a checkpoint holds up the job.
    """

    checkpoint_every_s: Lasting
    load_s: Quantity
    save_s: Quantity = 0.0


class Availability(Fault, FromFile):
    """Outages from a CSV file with the columns `worker`, `down_s` and `up_s`, one per row. An empty `up_s` means for
    good, and must be the worker's last. The names may state another unit, as `down_ms` does, or leave it to `unit`.
    """

    name: Literal["availability"] = "availability"
    file: FileName
    unit: Annotated[str, unit_validator(TIME)] | None = None
    parameters: Returns

    def read(self) -> Reading[tuple[_Row, ...]]:
        return _rows(self.file, self.unit)

    def beyond(self, workers: int) -> str | None:
        rows = self.read().content
        row = next((row for row in rows if row.worker >= workers), None)
        if row is None:
            return super().beyond(workers)
        return f"{self.file}, line {row.line}: worker = {row.worker}{from_one({row.worker for row in rows}, workers)}"

    def first_s(self, workers: int) -> float:
        """Return when the first of the chosen workers goes down, of `workers` workers; infinity if none does."""
        chosen = range(workers) if self.workers is None else self.workers
        return min((row.down_s for row in self.read().content if row.worker in chosen), default=math.inf)

    def outages(self, seed: int, number: int, worker: int) -> Iterator[Outage]:
        for down_s, up_s in sorted(read_outages(self.file, self.unit).get(worker, ())):
            yield Outage(down_s, up_s, self.parameters)


class _Row(NamedTuple):
    line: int
    worker: int
    down_s: float
    up_s: float


@cache_by_file
def read_outages(file: str, unit: str | None) -> dict[int, list[tuple[float, float]]]:
    """Return the outages `(down_s, up_s)` of each worker in a file.

    Raises:
        InputError: If a row is not an outage. The message names file and line.
    """
    outages: dict[int, list[tuple[float, float]]] = {}
    for row in _rows(file, unit).content:
        outages.setdefault(row.worker, []).append((row.down_s, row.up_s))
    return outages


@cache_by_file
def _rows(file: str, unit: str | None) -> Reading[tuple[_Row, ...]]:
    table = Table(
        file, Wanted("worker", ("rank",)), Wanted("down_s", ("down",)), Wanted("up_s", ("up",), may_be_empty=True)
    )
    workers, downs, ups = (
        table.whole_numbers("worker", RANK),
        table.numbers("down_s", SECONDS),
        table.numbers("up_s", SECONDS),
    )
    down_to_s, up_to_s, rows = table.factor("down_s", "s", unit), table.factor("up_s", "s", unit), []
    for at, (worker, down, up) in enumerate(zip(workers, downs, ups, strict=True)):
        row = _Row(table.rows[at].number, worker, down * down_to_s, math.inf if math.isnan(up) else up * up_to_s)
        if row.up_s <= row.down_s:
            raise InputError(f"{table.where('up_s', at)}'{up:.15g}': must be above down_s, '{down:.15g}'")
        rows.append(row)
    _refuse_after_the_last(file, rows)
    return Reading(tuple(rows), table.notes)


def _refuse_after_the_last(file: str, rows: Sequence[_Row]) -> None:
    """Raise InputError for an outage of a worker that is already down for good."""
    lost: dict[int, _Row] = {}
    for row in sorted(rows, key=lambda row: (row.down_s, -row.up_s)):
        last = lost.get(row.worker)
        if last:
            raise InputError(
                f"{file}, line {row.line}: down_s = {row.down_s:g}: worker {row.worker} is down for good since "
                f"{last.down_s:g} s (line {last.line}, without up_s)"
            )
        if row.up_s == math.inf:
            lost[row.worker] = row


MOST_JOINED = 10_000
"""The largest number of overlapping outages in a row."""

FAULTS: dict[str, type[Fault]] = {"crash": Crash, "churn": Churn, "failures": Failures, "availability": Availability}


def outages_of(
    faults: Sequence[Fault], seed: int, worker: int, workers: int, end_s: float | None = None
) -> Iterator[Outage]:
    """Yield all outages of a worker, in order. Outages that overlap or touch are joined.

    Outages that begin after `end_s` are left out.

    Raises:
        RunError: If more than 10,000 outages in a row overlap.
    """
    each = [
        fault.outages(seed, number, worker)
        for number, fault in enumerate(faults)
        if fault.concerns(worker, workers, seed, number)
    ]
    merged = itertools.takewhile(lambda outage: end_s is None or outage.down_s <= end_s, heapq.merge(*each))
    present, joined = next(merged, None), 0
    while present:
        following = next(merged, None) if math.isfinite(present.up_s) else None
        if following and following.down_s <= present.up_s:
            last = max(present, following, key=lambda outage: outage.up_s)
            present, joined = Outage(present.down_s, last.up_s, last.parameters), joined + 1
            if joined > MOST_JOINED:
                raise RunError(f"worker {worker}: its outages overlap without end, so it never recovers")
        else:
            yield present
            present, joined = following, 0


AnyFault = Annotated[Fault, ChosenBy("name", FAULTS)]
