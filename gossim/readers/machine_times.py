"""Reader for step times by machine, stored as one row per step, one column per machine, or one file per machine."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import islice, pairwise, repeat
from pathlib import Path
from typing import NamedTuple

from ..errors import InputError
from .cells import TableText
from .column_units import is_unitless_name, stem
from .header import HEADER_SEARCH_LINES, ColumnError, Wanted
from .numerals import POSITIVE
from .step_logs import WORKERS, step_log_warnings
from .table import Table

MACHINE = Wanted("rank", (*WORKERS, "machine", "hostname", "local_rank"))
TIME = Wanted("seconds", ("step time", "duration", "time", "compute", "compute time", "elapsed", ""))

NUMBERED = re.compile(rf"((?:{'|'.join(MACHINE.stems)})[ _-]?\d+)[ _-]*(.*)", re.IGNORECASE)
"""Matches the name of a per-machine column. The groups of `node3_ms` are `node3` and `ms`."""

LAYOUTS = "step times need the columns machine and step_time_ms, or node1_ms, node2_ms, …, or a file for each machine"


HOSTS, DEVICES = ("host", "hostname", "node", "machine"), ("local_rank", "gpu", "device")

LOCAL = re.compile(r"(cuda:|(gpu|rank|worker|device)[ _-]?)?\d+", re.IGNORECASE)
"""Matches names that are unique only within a host, such as `0` or `cuda:0`."""


class MachineTimes(NamedTuple):
    """The step times in `seconds` and the host ("" if unknown) of each machine by name, and the reader's notes."""

    seconds: dict[str, list[float]]
    hosts: dict[str, str]
    notes: list[str]


Step = tuple[str, str, float]
"""The host ("" if unknown), the machine name, and the duration in seconds."""


def read_machine_times(files: Sequence[Path]) -> MachineTimes:
    """Read the step times in these files. The same name on two hosts means two machines. Raises InputError."""
    times, notes, first_in = dict[tuple[str, str], list[float]](), list[str](), dict[str, Path]()
    stems = [file.stem for file in files]
    for file in files:
        file_machine = None if len(files) == 1 else file.stem if len({*stems}) == len(stems) else str(file)
        for host, name, seconds in _read_steps(str(file), file_machine, notes):
            if not host and first_in.setdefault(name, file) is not file and LOCAL.fullmatch(name):
                raise InputError(
                    f"{file}: has '{name}', and so does {first_in[name]}; if these are two machines, "
                    "add a column host, and otherwise join the files"
                )
            times.setdefault((host, name), []).append(seconds)
    if all(
        len(durations) > 10 and all(before < after for before, after in pairwise(durations))
        for durations in times.values()
    ):
        raise InputError(
            f"{files[0]}: its times only increase, so they look like timestamps; name the column of durations "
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


def _read_steps(file: str, file_machine: str | None, notes: list[str]) -> Iterator[Step]:
    try:
        table = Table(file, MACHINE, TIME)
        table.place(MACHINE.name)
    except ColumnError as error:
        if columns := _columns_of_machines(file):
            return _by_column(file, columns, notes)
        if file_machine is None:
            raise InputError(f"{error}\n{LAYOUTS}") from None
        table = Table(file, TIME)
        notes.append("Each file without a machine column is treated as one machine.")
        return ((file_machine, file_machine, seconds) for seconds in _read_seconds(table, TIME.name, None, notes))
    if columns := _numbered_time_columns(table.names):
        time = table.names[table.place(TIME.name)]
        raise InputError(f"{file}: the step times may be in {time}, or in {columns[0][0]}, …; remove the other")
    hosts, names = _host_names(table), _machine_names(table, MACHINE.name)
    if hosts == names and (device := next(filter(table.has, DEVICES), None)):
        pairs = [f"{host}/{local}" for host, local in zip(hosts, table.strings(device), strict=True)]
        if len({*pairs}) > len({*hosts}):
            names = pairs
            notes.append(f"Each {device} of a machine is a worker.")
    return zip(hosts, names, _read_seconds(table, TIME.name, MACHINE.name, notes), strict=True)


def _read_seconds(table: Table, column: str, machine_column: str | None, notes: list[str]) -> list[float]:
    factor = table.factor(column, "s", None, assume=True, advice="end its name with _s or _ms")
    seconds = [time * factor for time in table.numbers(column, POSITIVE)]
    notes += [*table.notes, *step_log_warnings(table, column, machine_column)]
    return seconds


def _columns_of_machines(file: str) -> list[tuple[str, str]]:
    """Return each column that has the times of one machine, with the machine's name."""
    text = TableText(file)
    lines = (
        line
        for separator in text.separators
        for line in islice(text.lines(separator, strict=False), HEADER_SEARCH_LINES)
    )
    return max((_numbered_time_columns(line.cells) for line in lines), key=len, default=[])


def _numbered_time_columns(header: Sequence[str]) -> list[tuple[str, str]]:
    columns = [
        (match[0], match[1]) for match in map(NUMBERED.fullmatch, header) if match and stem(match[2]) in TIME.stems
    ]
    return columns if len(columns) > 1 else []


def _by_column(file: str, columns: list[tuple[str, str]], notes: list[str]) -> Iterator[Step]:
    names = dict(columns)
    if len({*names.values()}) < len(columns):
        raise InputError(f"{file}: has several columns of times for one machine; keep those of whole steps")
    table = Table(file, *names)
    if others := [column for column in table.names if column and column not in (*names, *HOSTS)]:
        notes.append(f"{file}: these columns are not used: {', '.join(others)}.")
    for column, name in columns:
        place = table.place(column)
        if is_unitless_name(table.header[place].removeprefix(name)):
            raise InputError(f"{file}: column {column} states no unit; name it {column}_s or {column}_ms")
        # A number beside a unit could be a scale, as in `10 ms`.
        table.header[place] = table.header[place].replace(name, re.sub("[ _-]", "", name), 1)
        yield from zip(_host_names(table), repeat(name), _read_seconds(table, column, None, notes))


def _host_names(table: Table) -> list[str]:
    columns = [_machine_names(table, column) for column in HOSTS if table.has(column)]
    return max(columns, key=lambda names: len({*names}), default=[""] * len(table.rows))


def _machine_names(table: Table, column: str) -> list[str]:
    names = [name.removesuffix(".0") if name.count(".") == 1 else name for name in table.strings(column)]
    if "" in names:
        raise InputError(f"{table.where(column, names.index(''))}'': must name a machine")
    return names
