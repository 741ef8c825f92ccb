"""Replay of each worker's recorded compute times, in their original order."""

from __future__ import annotations

from typing import Annotated, Any, NamedTuple

import numpy as np
from pydantic import AfterValidator

from ...base.formatting import join_truncated
from ...base.validation.fields import Count, FileName, Index, named
from ...base.validation.quantities import step_unit
from ...base.validation.violations import rule_error
from ...readers.from_file import FromFile, Reading, cache_by_file
from ...readers.matrices.labels import Hosts
from ...readers.step_logs.options import LogChoices
from ...readers.step_logs.read import read_machine_times
from ..selection import one_based_hint

AT_END = ("wrap", "stop")


class Recorded(NamedTuple):
    """One worker's recorded times in `seconds`, one per gradient, and whether the replay wraps around at the end."""

    seconds: np.ndarray
    wraps: bool


def _known_unit(text: str) -> str:
    unit = step_unit(text)
    if unit is None:
        raise rule_error("is not a known unit; valid: ps, ns, us, ms, s, min, h, s/it, it/s")
    return unit


class Replay(FromFile):
    """Recorded step times from a table or a text log: worker m replays the times of rank m, in file order.

    If one arm has fewer workers than the others, it ignores the extra ranks. By default, gossim detects the format of
    the log, and drops rows such as warm-up steps (see "Input files" in the manual). If the log has only one rank, all
    workers replay that rank's times. To turn off the detection and keep all rows, set both of the keys `worker` and
    `column`. Every row with a time is then one step.

    Attributes:
        replay: The path of the table or text log with the recorded step times.
        worker: The column with the rank, counted from 0.
        column: The column with the step time, in seconds unless the column name or `unit` states another unit.
        unit: The unit of the recorded times, such as `ms`, `s/it` or `it/s`, if the file does not state it.
        at_end: What happens after a worker's last recorded time. With `wrap`, the worker starts again from its first
            time. With `stop`, the run stops when the worker would start another gradient.
        clock: A column of timestamps, whose differences are the step times.
        pattern: How to find the step times in a text log. Give `megatron`, `torchtitan`, or a regular expression that
            captures the time.
        where: A condition that selects the rows to keep, such as `mode=train`.
        steps_per_row: The number of steps in each logged duration, or between two logged timestamps.
        subtract: The communication time to subtract from each step: a column, or a time such as `30 ms`.
        warm_up: The number of leading step times to drop for each worker.
        drop_above: The time above which a recorded step is dropped, such as `10 s`.
    """

    replay: FileName
    worker: str | None = None
    column: str | None = None
    unit: Annotated[str, AfterValidator(_known_unit)] | None = None
    at_end: Annotated[str, named("at_end", AT_END)] = "wrap"
    clock: str | None = None
    pattern: str | None = None
    where: str | None = None
    steps_per_row: Count | None = None
    subtract: str | None = None
    warm_up: Index | None = None
    drop_above: str | None = None

    @property
    def file(self) -> str:
        """An alias of `replay`, because other sections call their file `file`."""
        return self.replay

    def read(self) -> Reading[dict[int, _Rows]]:
        given = {key: value for key, value in self if key in LogChoices._fields}
        return _read(self.replay, LogChoices(**given, literal=bool(self.worker and self.column)))

    def labelled_inputs(self) -> dict[str, tuple[str, ...]]:
        ranks = self.read().content
        hosts = Hosts(ranks[rank].host for rank in sorted(ranks))
        return {self.replay: hosts} if len(hosts) > 1 and all(hosts) else {}

    def recorded(self) -> dict[int, np.ndarray]:
        """Return the times of each rank in the file, in seconds. If one log stands for all, any rank is a key."""
        ranks = self.read().content
        times = {rank: rows.times for rank, rows in ranks.items()}
        return _ForAll(times) if isinstance(ranks, _ForAll) else times

    def of_worker(self, worker: int) -> Recorded:
        """Return the times of a worker, which must occur in the file."""
        return Recorded(self.read().content[worker].times, self.at_end == "wrap")

    def unfit(self, workers: int) -> str | None:
        """Return the reason why the file is incompatible with this number of workers, or None."""
        ranks = self.recorded()
        if isinstance(ranks, _ForAll):
            return None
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
        return (
            f"{self.file}, line {ranks[rank].line}: {self.worker or 'worker'} = {rank}{one_based_hint(ranks, workers)}"
        )


class _Rows(NamedTuple):
    """The times of one rank, the line number of its first row, and its host or else its name, or ""."""

    line: int
    times: np.ndarray
    host: str


class _ForAll(dict[int, Any]):
    """A mapping in which every rank has the value of rank 0."""

    def __missing__(self, rank: int) -> Any:
        return self[0]


@cache_by_file
def _read(file: str, choices: LogChoices) -> Reading[dict[int, _Rows]]:
    """Return the rows of each rank."""
    seconds, hosts, (report,), lines = read_machine_times([file], choices)
    rows = {}
    for name, times in seconds.items():
        host = hosts[name] or name
        rows[name] = _Rows(lines[name], times, "" if host.isdecimal() else host)

    notes = [*report.warnings, *(f"{file}: {line}" for line in report.drops())]
    if not choices.literal:
        notes.insert(0, f"{file}: is read as a {report.format}, using {join_truncated(report.used, '; ')}")

    if len(rows) == 1 and not (choices.literal and "".join(rows).isdecimal()):
        if choices.worker != "none":
            notes.append(f"{file}: has the steps of one worker, which all workers replay")
        return Reading(_ForAll(enumerate(rows.values())), notes)
    if all(name.isdecimal() for name in rows):
        return Reading({int(name): rows[name] for name in sorted(rows, key=lines.__getitem__)}, notes)
    notes.append(f"{file}: the workers are numbered in this order: {join_truncated([*rows])}")
    return Reading(dict(enumerate(rows.values())), notes)
