"""Step times by machine, from tables with a row for each step, a column for each machine, or a file for each."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import islice, pairwise, repeat
from pathlib import Path
from typing import NamedTuple

from ..errors import InputError
from .cells import TableText
from .column_units import says_nothing, stem
from .header import SEARCHED, ColumnError, Wanted
from .numerals import POSITIVE
from .step_logs import WORKERS, doubts
from .table import Table

WHOSE = Wanted("rank", (*WORKERS, "machine", "hostname", "local_rank"))
TIME = Wanted("seconds", ("step time", "duration", "time", "compute", "compute time", "elapsed", ""))

NUMBERED = re.compile(rf"((?:{'|'.join(WHOSE.stems)})[ _-]?\d+)[ _-]*(.*)", re.IGNORECASE)
"""The name of one machine's column, as `node3` and `ms` in `node3_ms`."""

LAYOUTS = "step times need the columns machine and step_time_ms, or node1_ms, node2_ms, …, or a file for each machine"


HOSTS, DEVICES = ("host", "hostname", "node", "machine"), ("local_rank", "gpu", "device")

LOCAL = re.compile(r"(cuda:|(gpu|rank|worker|device)[ _-]?)?\d+", re.IGNORECASE)
"""A name that each host may use for one of its own."""


class MachineTimes(NamedTuple):
    """By the name of each machine, the `seconds` of its steps, and its host or ""; and what was assumed."""

    seconds: dict[str, list[float]]
    hosts: dict[str, str]
    notes: list[str]


Step = tuple[str, str, float]
"""The host or "", the name, and the seconds."""


def read_machine_times(files: Sequence[Path]) -> MachineTimes:
    """Read the step times in these files. A name that several hosts use counts within each. Raises InputError."""
    times, notes, first_in = dict[tuple[str, str], list[float]](), list[str](), dict[str, Path]()
    stems = [file.stem for file in files]
    for file in files:
        own_name = None if len(files) == 1 else file.stem if len({*stems}) == len(stems) else str(file)
        for host, name, seconds in _steps(str(file), own_name, notes):
            if not host and first_in.setdefault(name, file) is not file and LOCAL.fullmatch(name):
                raise InputError(
                    f"{file}: has '{name}', as {first_in[name]} has; if these are two machines, add a column host, "
                    "and otherwise join the files"
                )
            times.setdefault((host, name), []).append(seconds)
    if all(len(own) > 10 and all(before < after for before, after in pairwise(own)) for own in times.values()):
        raise InputError(
            f"{files[0]}: its times only grow, as those of a clock do; call the column of durations "
            "step_time_s or step_time_ms"
        )
    names = [name for _, name in times]
    if len({*names}) < len(names):
        names = [f"{host}/{name}" for host, name in times]
    return MachineTimes(
        dict(zip(names, times.values(), strict=True)),
        {name: host for name, (host, _) in zip(names, times, strict=True)},
        notes,
    )


def _steps(file: str, own_name: str | None, notes: list[str]) -> Iterator[Step]:
    try:
        table = Table(file, WHOSE, TIME)
        table.place(WHOSE.name)
    except ColumnError as error:
        if columns := _columns_of_machines(file):
            return _by_column(file, columns, notes)
        if own_name is None:
            raise InputError(f"{error}\n{LAYOUTS}") from None
        table = Table(file, TIME)
        notes.append("A file that names no machine is one machine.")
        return ((own_name, own_name, seconds) for seconds in _seconds(table, TIME.name, None, notes))
    if columns := _timed(table.names):
        time = table.names[table.place(TIME.name)]
        raise InputError(f"{file}: the step times may be in {time}, or in {columns[0][0]}, …; remove the other")
    hosts, names = _hosts(table), _names(table, WHOSE.name)
    if hosts == names and (device := next(filter(table.has, DEVICES), None)):
        pairs = [f"{host}/{each}" for host, each in zip(hosts, table.texts(device), strict=True)]
        if len({*pairs}) > len({*hosts}):
            names = pairs
            notes.append(f"Each {device} of a machine is a worker.")
    return zip(hosts, names, _seconds(table, TIME.name, WHOSE.name, notes), strict=True)


def _seconds(table: Table, column: str, whose: str | None, notes: list[str]) -> list[float]:
    factor = table.factor(column, "s", None, assume=True, advice="end its name with _s or _ms")
    found = [time * factor for time in table.numbers(column, POSITIVE)]
    notes += [*table.notes, *doubts(table, column, whose)]
    return found


def _columns_of_machines(file: str) -> list[tuple[str, str]]:
    """Return each column that has the times of one machine, with the machine's name."""
    text = TableText(file)
    lines = (line for each in text.separators for line in islice(text.lines(each, strict=False), SEARCHED))
    return max((_timed(line.cells) for line in lines), key=len, default=[])


def _timed(header: Sequence[str]) -> list[tuple[str, str]]:
    found = [(each[0], each[1]) for each in map(NUMBERED.fullmatch, header) if each and stem(each[2]) in TIME.stems]
    return found if len(found) > 1 else []


def _by_column(file: str, columns: list[tuple[str, str]], notes: list[str]) -> Iterator[Step]:
    names = dict(columns)
    if len({*names.values()}) < len(columns):
        raise InputError(f"{file}: has several columns of times for one machine; keep those of whole steps")
    table = Table(file, *names)
    if others := [column for column in table.names if column and column not in (*names, *HOSTS)]:
        notes.append(f"{file}: these columns are not used: {', '.join(others)}.")
    for column, name in columns:
        place = table.place(column)
        if says_nothing(table.header[place].removeprefix(name)):
            raise InputError(f"{file}: column {column} states no unit; call it {column}_s or {column}_ms")
        # A number beside a unit could be a scale, as in `10 ms`.
        table.header[place] = table.header[place].replace(name, re.sub("[ _-]", "", name), 1)
        yield from zip(_hosts(table), repeat(name), _seconds(table, column, None, notes))


def _hosts(table: Table) -> list[str]:
    columns = [_names(table, column) for column in HOSTS if table.has(column)]
    return max(columns, key=lambda names: len({*names}), default=[""] * len(table.rows))


def _names(table: Table, column: str) -> list[str]:
    names = [name.removesuffix(".0") if name.count(".") == 1 else name for name in table.texts(column)]
    if "" in names:
        raise InputError(f"{table.where(column, names.index(''))}'': must name a machine")
    return names
