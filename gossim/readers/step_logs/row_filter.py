"""Selection of the rows of a training log that are training steps."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

import numpy as np

from ...errors import InputError, did_you_mean
from ...formatting import join_truncated, readable_time
from ..read_report import ReadReport
from ..text.cells import Line
from ..text.numerals import readings
from ..text.table import Table
from .column_names import owner_and_metric
from .options import LogChoices
from .units import MISSING

TRAINING = re.compile(r"train(ing)?([ _-]?(step|batch|iter))?|fit", re.I)
EVALUATION = re.compile(
    r"(val(id(ation|ate)?)?|eval(uat(ion|e))?|test(ing)?|dev|predict|sanity|warm.?up)([ _-].*)?", re.I
)
EVALUATION_METRIC = re.compile(r"(val|valid|validation|eval|test)[ _/-].+", re.I)
"""Matches the name of a column such as `val_loss`."""

MAX_GROUPS = 1024
GROUP_TOLERANCE = 1.25
"""An ignored column is reported if it has at most MAX_GROUPS values, whose step times differ by this factor."""


def select_rows(table: Table, choices: LogChoices, report: ReadReport) -> list[str]:
    """Remove the rows that `where` excludes and those of evaluation, and return the names of the deciding columns."""
    used = []
    for column, wanted in _conditions(choices):
        if not table.has(column):
            raise InputError(f"{table.file}: has no column '{column}'{did_you_mean(column, filter(None, table.names))}")
        _keep(table, table.place(column), wanted, report)
        used.append(table.names[table.place(column)])
    for place, name in enumerate(table.names):
        if name in used:
            continue
        values = _phases(table, place)
        training = [*filter(TRAINING.fullmatch, values)]
        others = [value for value in values if EVALUATION.fullmatch(value) or value == "checkpoint"]
        if not others:
            continue
        if choices.literal:
            only = choices.format_hint("where", f"{name}={','.join(training)}")
            report.warn(f"rows with {name} = {join_truncated(others)} are read as training steps; {only} drops them")
        else:
            every = choices.format_hint("where", f"{name}={','.join(values)}")
            report.warn(f"only rows with {name} = {join_truncated(training)} are read as steps; {every} keeps all")
            _keep(table, place, training, report)
        used.append(name)
    return used


def evaluation_rows(table: Table) -> list[Line]:
    """Return the rows that are labelled as evaluation, or have a metric such as `val_loss` and no training loss."""
    labels = {place: {*filter(EVALUATION.fullmatch, _phases(table, place))} for place in range(len(table.names))}
    labels = {place: values for place, values in labels.items() if values}
    names = [owner_and_metric(name)[1] for name in table.names]
    metrics = [place for place, name in enumerate(names) if EVALUATION_METRIC.fullmatch(name)]
    losses = [place for place, name in enumerate(names) if "loss" in name.lower() and place not in metrics]

    def has_value(row: Line, places: list[int]) -> bool:
        return any(row.cells[place].lower() not in MISSING for place in places)

    if not any(has_value(row, losses) for row in table.rows):
        metrics = []
    if not labels and not metrics:
        return []
    return [
        row
        for row in table.rows
        if any(row.cells[place] in values for place, values in labels.items())
        or (has_value(row, metrics) and not has_value(row, losses))
    ]


def keeps_evaluation(choices: LogChoices) -> bool:
    """Return whether `where` asks for rows of evaluation."""
    return any(EVALUATION.fullmatch(value) for _, wanted in _conditions(choices) for value in wanted)


def _conditions(choices: LogChoices) -> Iterator[tuple[str, list[str]]]:
    """Yield the column and the accepted values of each condition in `where`."""
    for condition in filter(str.strip, (choices.where or "").split(";")):
        column, equals, wanted = map(str.strip, condition.partition("="))
        if not equals:
            raise InputError(f"{choices.format_hint.name('where')} {condition}: must be COLUMN=VALUE, as in mode=train")
        yield column, [*map(str.strip, wanted.split(","))]


def _phases(table: Table, place: int) -> list[str]:
    """Return the distinct values of a column if one of them names training, and otherwise no values."""
    if not table.names[place] or readings(table.rows[0].cells[place]):
        return []
    values = [*dict.fromkeys(table.strings(place))]
    return values if any(map(TRAINING.fullmatch, values)) else []


def _keep(table: Table, place: int, values: Sequence[str], report: ReadReport) -> None:
    wanted = {value.casefold() for value in values}
    name = table.names[place]
    others = [cell or "(empty)" for cell in table.strings(place) if cell.casefold() not in wanted]
    if len(others) == len(table.rows):
        raise InputError(f"{table.file}: has no row with {name} = {' or '.join(values)}, only {join_truncated(others)}")
    report.dropped[f"with {name} = {join_truncated(others)}"] += len(others)
    table.rows = [row for row in table.rows if row.cells[place].casefold() in wanted]


def hidden_groups(
    table: Table, seconds: np.ndarray, used: Sequence[str], workers: Sequence[str], choices: LogChoices
) -> Iterator[str]:
    """Yield a warning for each ignored column that may separate workers, or different kinds of rows.

    Args:
        table: The rows that are steps.
        seconds: The time of each row.
        used: The names of the columns that were used.
        workers: The names of those that identify a worker.
        choices: How the log is read.
    """
    if choices.worker is not None or choices.where is not None:
        return
    known = [*zip(*map(table.strings, workers), strict=True)] or [()] * len(seconds)
    for place, name in enumerate(table.names):
        if not name or name in used or "epoch" in name.lower():
            continue
        cells = table.strings(place)
        values = [*dict.fromkeys(cells)]
        if not 2 <= len(values) <= min(MAX_GROUPS, len(cells) / 2) or "" in values:
            continue
        is_numbering = any({*values} == {*map(str, range(first, first + len(values)))} for first in (0, 1))
        if not (is_numbering or not any(map(readings, values)) or re.search(r"id$|batch$|run|job", name, re.I)):
            continue
        if len({*zip(known, cells, strict=True)}) == len({*known}):  # each worker has one value
            continue
        codes = np.fromiter(map({value: code for code, value in enumerate(values)}.__getitem__, cells), int)
        groups = np.split(seconds[codes.argsort(kind="stable")], np.bincount(codes).cumsum()[:-1])
        medians = [float(np.median(group)) for group in groups]
        low = min(medians)
        high = max(medians)
        if not workers or high > GROUP_TOLERANCE * low:
            yield (
                f"{name} is ignored, although it divides the rows into {len(values)} groups, with median steps of "
                f"{readable_time(low)} to {readable_time(high)}; if they are workers, add "
                f"{choices.format_hint('worker', ','.join([*workers, name]))}, and to keep only one, "
                f"{choices.format_hint('where', f'{name}={values[0]}')}"
            )
