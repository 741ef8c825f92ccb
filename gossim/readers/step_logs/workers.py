"""Which worker each row or column of a training log belongs to."""

from __future__ import annotations

import re
from collections.abc import Sequence
from decimal import Decimal
from typing import NamedTuple

from ...base.errors import InputError, did_you_mean
from ...base.formatting import join_truncated
from ..read_report import ReadReport
from ..text.header import fold_name
from ..text.numerals import RANK
from ..text.table import Table
from .column_names import RUN, Role, columns_named, meaning_of, owner_and_metric
from .options import LogChoices

GLOBAL = r"(global|world) ?rank"
RANKS = r"(rank|worker|process|replica|client)( ?(id|name|index|idx))?"
HOSTS = r"(host|node|machine|server|instance|pod)( ?(name|id|rank|index))?"
DEVICES = r"local ?rank|(gpu|device)( ?(id|index))?"
"""Patterns for the folded names of the columns that identify workers."""


class Worker(NamedTuple):
    """The host ("" if unknown) and the name ("" if the log has only one worker) of a worker."""

    host: str
    name: str


def split_by_owner(table: Table, choices: LogChoices, report: ReadReport) -> dict[str, Table]:
    """Return one table for each run or machine that has its own columns, with those and the shared columns.

    If the step times are in one column, the result is the whole table, under the name "".
    """
    chosen = choices.column or choices.clock
    if chosen and not columns_named(table.names, chosen):
        return _split_by_listed_columns(table, chosen)

    owned, shared = _columns_by_owner(table)
    is_chart = any(map(RUN.fullmatch, table.names))
    if chosen:
        times = columns_named(table.names, chosen)
        if table.names[times[0]] == chosen and len(times) == 1 and not (is_chart and times[0] in shared):
            return {"": table}
    else:
        times = [column for column, name in enumerate(table.header) if name and meaning_of(name)]

    timed = {owner: columns for owner, columns in owned.items() if set(columns) & set(times)}
    shared_times = [column for column in shared if column in times and (chosen or _is_duration(table.header[column]))]
    if shared_times and len(timed) > 1 and not is_chart:
        shared_name = table.names[shared_times[0]]
        first_times = [min(set(columns) & set(times)) for columns in timed.values()]
        owned_names = ",".join(table.names[column] for column in first_times)
        raise InputError(
            f"{table.file}: the step times may be in {shared_name}, or in "
            f"{join_truncated(owned_names.split(','))}; choose with {choices.format_hint('column', shared_name)} "
            f"or {choices.format_hint('column', owned_names)}"
        )

    owners = owned if is_chart and not timed else timed
    if not owners:
        return {"": table}
    if len(owners) > 1 and is_chart and choices.worker is None and not all(map(_is_numbered, owners)):
        first_run = next(iter(owners.values()))
        examples = [table.names[column] for column in first_run if column in times]
        advice = "export one run for one job"
        if examples:
            advice = f"if they are different jobs, choose one, as with {choices.format_hint('column', examples[0])}"
        report.warn(f"each run is read as one worker ({join_truncated([*owners])}); {advice}")
    return {owner: table.part(columns, shared) for owner, columns in owners.items()}


def _split_by_listed_columns(table: Table, names: str) -> dict[str, Table]:
    """Return one table for each column in a list such as `node0_ms,node1_ms`."""
    listed = {name: table.column_index(name) for name in map(str.strip, names.split(","))}
    shared = [column for column in range(len(table.names)) if column not in listed.values()]

    tables = {}
    for name, column in listed.items():
        owner, _ = owner_and_metric(name)
        tables[owner or name] = table.part([column], shared)
    return tables


def _columns_by_owner(table: Table) -> tuple[dict[str, list[int]], list[int]]:
    """Return the columns of each run or machine, and the columns that belong to none."""
    owned: dict[str, list[int]] = {}
    shared: list[int] = []
    for column, name in enumerate(table.names):
        owner, _ = owner_and_metric(name)
        if owner:
            owned.setdefault(owner, []).append(column)
        else:
            shared.append(column)
    return owned, shared


def _is_duration(name: str) -> bool:
    meaning = meaning_of(name)
    return meaning is not None and meaning.role < Role.CLOCK


def _is_numbered(run: str) -> bool:
    return re.search(r"(rank|worker|node|host|gpu|machine)[ _-]?\d", run, re.I) is not None


def workers_of_rows(table: Table, owner: str, choices: LogChoices) -> tuple[list[Worker], list[str]]:
    """Return the worker of each row, and the names of the columns that identify it.

    `owner` is the run or machine to which the whole table belongs, or "".
    """
    count = len(table.rows)
    if choices.worker is not None:
        return _chosen_workers(table, owner, choices)

    host_column = max(_matching_names(table, HOSTS), key=lambda name: len(set(table.strings(name))), default=None)
    hosts = _names(table, host_column) if host_column else [""] * count
    used = [host_column] if host_column else []
    if owner:
        return _as_workers(hosts, [owner] * count), used

    rank_columns = _matching_names(table, GLOBAL) + _matching_names(table, RANKS)
    device_columns = _matching_names(table, DEVICES)
    if not rank_columns and device_columns and host_column:
        devices = _names(table, device_columns[0])
        names = [f"{host}/{device}" for host, device in zip(hosts, devices, strict=True)]
        if len(set(names)) > len(set(hosts)):  # some host has several devices
            return _as_workers(hosts, names), [host_column, device_columns[0]]

    if rank_columns:
        column = rank_columns[0]
    elif host_column:
        column = host_column
    elif device_columns:
        column = device_columns[0]
    else:
        return _as_workers(hosts, hosts), used
    if column not in used:
        used.append(column)
    return _as_workers(hosts, _names(table, column)), used


def _matching_names(table: Table, pattern: str) -> list[str]:
    return [name for name in table.names if re.fullmatch(pattern, fold_name(name))]


def _chosen_workers(table: Table, owner: str, choices: LogChoices) -> tuple[list[Worker], list[str]]:
    assert choices.worker is not None
    count = len(table.rows)
    parts = [choices.worker] if table.has(choices.worker) else choices.worker.split(",")
    if choices.literal and table.has(choices.worker):
        return _as_workers([""] * count, [*map(str, table.integers(choices.worker, RANK))]), parts

    columns = [[owner] * count] if owner and parts != ["none"] else []
    for part in map(str.strip, parts):
        if table.has(part):
            columns.append(_names(table, part))
        elif part == "file":
            columns.append([table.file] * count)
        elif part != "none":
            valid = [*filter(None, table.names), "file", "none"]
            raise InputError(f"{table.file}: has no column '{part}'{did_you_mean(part, valid)}")

    names = [*map("/".join, zip(*columns, strict=True))] or [""] * count
    return _as_workers([""] * count, names), [part for part in map(str.strip, parts) if table.has(part)]


def _as_workers(hosts: Sequence[str], names: Sequence[str]) -> list[Worker]:
    """Return the workers of the rows. Equal workers are the same object, to save memory."""
    distinct = {pair: Worker(*pair) for pair in dict.fromkeys(zip(hosts, names, strict=True))}
    return [distinct[pair] for pair in zip(hosts, names, strict=True)]


def _names(table: Table, column: str) -> list[str]:
    """Return the cells of a column, with whole numbers such as `3.0` and `03` written as `3`."""
    cells = table.strings(column)
    plain = {}
    for cell in set(cells):
        integer = re.fullmatch(r"0*(\d+)(?:[.,]0+)?", cell)
        plain[cell] = integer[1] if integer else cell
    return [plain[cell] for cell in cells]


def natural_order(names: Sequence[str]) -> list[str]:
    """Sort names that differ only in their numbers by those. Other names keep their order."""
    if len({re.sub(r"\d+", "", name) for name in names}) > 1:
        return list(names)
    return sorted(names, key=lambda name: [*map(Decimal, re.findall(r"\d+", name))])
