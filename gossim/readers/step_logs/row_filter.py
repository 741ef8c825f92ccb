"""Selection of the rows of a training log that are training steps."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

import numpy as np

from ...base.errors import InputError, did_you_mean
from ...base.formatting import join_truncated, readable_time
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
    for column, accepted in _conditions(choices):
        if not table.has(column):
            raise InputError(f"{table.file}: has no column '{column}'{did_you_mean(column, filter(None, table.names))}")
        _keep(table, table.column_index(column), accepted, report)
        used.append(table.names[table.column_index(column)])

    for index, name in enumerate(table.names):
        if name in used:
            continue
        values = _phases(table, index)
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
            _keep(table, index, training, report)
        used.append(name)
    return used


def evaluation_rows(table: Table) -> list[Line]:
    """Return the rows that are labelled as evaluation, or have a metric such as `val_loss` and no training loss."""
    labels = {column: {*filter(EVALUATION.fullmatch, _phases(table, column))} for column in range(len(table.names))}
    labels = {column: values for column, values in labels.items() if values}
    names = [owner_and_metric(name)[1] for name in table.names]
    metrics = [column for column, name in enumerate(names) if EVALUATION_METRIC.fullmatch(name)]
    losses = [column for column, name in enumerate(names) if "loss" in name.lower() and column not in metrics]

    def has_value(row: Line, columns: list[int]) -> bool:
        return any(row.cells[column].lower() not in MISSING for column in columns)

    if not any(has_value(row, losses) for row in table.rows):
        metrics = []
    if not labels and not metrics:
        return []
    return [
        row
        for row in table.rows
        if any(row.cells[column] in values for column, values in labels.items())
        or (has_value(row, metrics) and not has_value(row, losses))
    ]


def keeps_evaluation(choices: LogChoices) -> bool:
    """Return whether `where` asks for rows of evaluation."""
    return any(EVALUATION.fullmatch(value) for _, accepted in _conditions(choices) for value in accepted)


def _conditions(choices: LogChoices) -> Iterator[tuple[str, list[str]]]:
    """Yield the column and the accepted values of each condition in `where`."""
    for condition in filter(str.strip, (choices.where or "").split(";")):
        column, equals, accepted = map(str.strip, condition.partition("="))
        if not equals:
            raise InputError(f"{choices.format_hint.name('where')} {condition}: must be COLUMN=VALUE, as in mode=train")
        yield column, [*map(str.strip, accepted.split(","))]


def _phases(table: Table, column: int) -> list[str]:
    """Return the distinct values of a column if one of them names training, and otherwise no values."""
    if not table.names[column] or readings(table.rows[0].cells[column]):
        return []
    values = [*dict.fromkeys(table.strings(column))]
    return values if any(map(TRAINING.fullmatch, values)) else []


def _keep(table: Table, column: int, values: Sequence[str], report: ReadReport) -> None:
    accepted = {value.casefold() for value in values}
    name = table.names[column]
    others = [cell or "(empty)" for cell in table.strings(column) if cell.casefold() not in accepted]
    if len(others) == len(table.rows):
        raise InputError(f"{table.file}: has no row with {name} = {' or '.join(values)}, only {join_truncated(others)}")
    report.dropped[f"with {name} = {join_truncated(others)}"] += len(others)
    table.rows = [row for row in table.rows if row.cells[column].casefold() in accepted]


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

    worker_ids = [*zip(*map(table.strings, workers), strict=True)] or [()] * len(seconds)
    for column, name in enumerate(table.names):
        if not name or name in used or "epoch" in name.lower():
            continue
        cells = table.strings(column)
        values = [*dict.fromkeys(cells)]
        if not _may_label_groups(name, values, len(cells)):
            continue
        if len({*zip(worker_ids, cells, strict=True)}) == len({*worker_ids}):  # each worker has one value
            continue

        medians = _group_medians(seconds, cells, values)
        low = min(medians)
        high = max(medians)
        if not workers or high > GROUP_TOLERANCE * low:
            yield (
                f"{name} is ignored, although it divides the rows into {len(values)} groups, with median steps of "
                f"{readable_time(low)} to {readable_time(high)}; if they are workers, add "
                f"{choices.format_hint('worker', ','.join([*workers, name]))}, and to keep only one, "
                f"{choices.format_hint('where', f'{name}={values[0]}')}"
            )


def _may_label_groups(name: str, values: list[str], row_count: int) -> bool:
    """Return whether the distinct `values` of a column are few, and are a numbering, words or identifiers."""
    if not 2 <= len(values) <= min(MAX_GROUPS, row_count / 2) or "" in values:
        return False

    is_numbering = any({*values} == {*map(str, range(first, first + len(values)))} for first in (0, 1))
    if is_numbering or not any(map(readings, values)):
        return True
    return re.search(r"id$|batch$|run|job", name, re.I) is not None


def _group_medians(seconds: np.ndarray, cells: list[str], values: list[str]) -> list[float]:
    """Return the median time of the rows that have each of the distinct `values` as their cell."""
    code_of = {value: code for code, value in enumerate(values)}
    codes = np.fromiter((code_of[cell] for cell in cells), int)
    group_ends = np.bincount(codes).cumsum()
    groups = np.split(seconds[codes.argsort(kind="stable")], group_ends[:-1])
    return [float(np.median(group)) for group in groups]
