"""Which worker each row or column of a training log belongs to."""

from __future__ import annotations

import re
from collections.abc import Sequence
from decimal import Decimal
from typing import NamedTuple

from ...errors import InputError, did_you_mean
from ...formatting import join_truncated
from ..read_report import ReadReport
from ..text.header import fold_name
from ..text.numerals import RANK
from ..text.table import Table
from .column_names import RUN, Role, meaning_of, named, owner_and_metric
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
    owned: dict[str, list[int]] = {}
    shared: list[int] = []
    chosen = choices.column or choices.clock
    if chosen and not named(table.names, chosen):  # a list of columns
        places = {part: table.place(part) for part in map(str.strip, chosen.split(","))}
        shared = [at for at in range(len(table.names)) if at not in places.values()]
        return {owner_and_metric(name)[0] or name: table.part([at], shared) for name, at in places.items()}
    for at, name in enumerate(table.names):
        owner = owner_and_metric(name)[0]
        if owner:
            owned.setdefault(owner, []).append(at)
        else:
            shared.append(at)
    is_chart = any(map(RUN.fullmatch, table.names))
    if chosen:
        times = named(table.names, chosen)
        if table.names[times[0]] == chosen and len(times) == 1 and not (is_chart and times[0] in shared):
            return {"": table}
    else:
        times = [at for at, name in enumerate(table.header) if name and meaning_of(name)]
    timed = {owner: places for owner, places in owned.items() if {*places} & {*times}}
    common = [at for at in shared if at in times and (chosen or _is_duration(table.header[at]))]
    if common and len(timed) > 1 and not is_chart:
        own = ",".join(table.names[min({*places} & {*times})] for places in timed.values())
        raise InputError(
            f"{table.file}: the step times may be in {table.names[common[0]]}, or in "
            f"{join_truncated(own.split(','))}; choose with {choices.format_hint('column', table.names[common[0]])} "
            f"or {choices.format_hint('column', own)}"
        )
    owners = owned if is_chart and not timed else timed
    if len(owners) > 1 and is_chart and choices.worker is None and not all(map(_is_numbered, owners)):
        first = next(iter(owners.values()))
        one = [table.names[at] for at in first if at in times]
        advice = "export one run for one job"
        if one:
            advice = f"if they are different jobs, choose one, as with {choices.format_hint('column', one[0])}"
        report.warn(f"each run is read as one worker ({join_truncated([*owners])}); {advice}")
    return {owner: table.part(places, shared) for owner, places in owners.items()} or {"": table}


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
    found = {
        form: [name for name in table.names if re.fullmatch(form, fold_name(name))]
        for form in (GLOBAL, RANKS, HOSTS, DEVICES)
    }
    host = max(found[HOSTS], key=lambda name: len({*table.strings(name)}), default=None)
    hosts = _names(table, host) if host else [""] * count
    used = [host] if host else []
    column = next(iter([*found[GLOBAL], *found[RANKS]]), None)
    if owner:
        return _pairs(hosts, [owner] * count), used
    if column is None and found[DEVICES] and host:
        pairs = [f"{host}/{local}" for host, local in zip(hosts, _names(table, found[DEVICES][0]), strict=True)]
        if len({*pairs}) > len({*hosts}):
            return _pairs(hosts, pairs), [host, found[DEVICES][0]]
    column = column or host or next(iter(found[DEVICES]), None)
    if column is None:
        return _pairs(hosts, hosts), used
    if column not in used:
        used.append(column)
    return _pairs(hosts, _names(table, column)), used


def _chosen_workers(table: Table, owner: str, choices: LogChoices) -> tuple[list[Worker], list[str]]:
    assert choices.worker is not None
    count = len(table.rows)
    parts = [choices.worker] if table.has(choices.worker) else choices.worker.split(",")
    if choices.literal and table.has(choices.worker):
        return _pairs([""] * count, [*map(str, table.integers(choices.worker, RANK))]), parts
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
    return _pairs([""] * count, names), [part for part in map(str.strip, parts) if table.has(part)]


def _pairs(hosts: Sequence[str], names: Sequence[str]) -> list[Worker]:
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
