"""The rows of a training log by worker, and the step times that each of its columns would give."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import NamedTuple

import numpy as np

from ...base.errors import InputError
from ..read_report import ReadReport
from ..text.numerals import number_or_nan
from ..text.table import Table
from .clock import NO_EVALUATIONS, Evaluations, Intervals, Readings, at_ticks, intervals_of
from .column_names import Role, meaning_of, owner_and_metric, step_column, tensorboard_tag
from .options import LogChoices
from .row_filter import evaluation_rows, keeps_evaluation, select_rows
from .text_logs import MatchedTable
from .tokens import step_in, timestamp_in
from .units import Values, instant_of, numbers_of, seconds_of
from .workers import Worker, workers_of_rows

GROUPED = re.compile(r"[1-9]\d{0,2}([.,]\d{3})+")

RESULT = re.compile(r"loss|acc|ppl|perplexity", re.IGNORECASE)
"""Matches the result of an evaluation, which can only be printed at its end."""


class Steps(NamedTuple):
    """The step times of one worker.

    Attributes:
        seconds: The time per step in each row, or between two rows.
        spans: The number of steps for which each of these times counts.
        stride: The usual number of steps from one row to the next.
        line: The line number of the first row.
        numbers: The step number of each stated time, or NaN.
    """

    seconds: np.ndarray
    spans: np.ndarray
    stride: float
    line: int
    numbers: np.ndarray

    @classmethod
    def consecutive(cls, seconds: np.ndarray) -> Steps:
        """Return steps that each have their own time."""
        count = len(seconds)
        return cls(seconds, spans=np.ones(count), stride=1, line=0, numbers=np.full(count, np.nan))


class Source(NamedTuple):
    """A column from which step times can be taken, by its index, and whether it is a clock."""

    column: int
    role: Role
    is_clock: bool


class StepRows:
    """The rows of a log, or of one run in it, grouped by worker.

    Attributes:
        used: The names of the columns that were used.
        groups: The indices of each worker's rows.
        lines: The line number of each row.
        step: The index of the column that counts steps, or None.
        numbers: The step number of each row, or NaN.
        counts_instead: What the column `Step` counts if it is not steps, such as `samples`; otherwise "".
        is_clock: Whether the step times were taken from timestamps.
    """

    def __init__(self, table: Table, owner: str, choices: LogChoices, report: ReadReport):
        self.table = table
        self.choices = choices
        self.report = report
        self.format_hint = choices.format_hint

        self._evaluation = table.rows_where([])
        if not keeps_evaluation(choices):
            self._evaluation.rows = evaluation_rows(table)
        self.used = select_rows(table, choices, report)

        self.workers, self.worker_columns = workers_of_rows(table, owner, choices)
        rows: dict[Worker, list[int]] = {}
        for row, worker in enumerate(self.workers):
            rows.setdefault(worker, []).append(row)
        self.groups = {worker: np.array(indices) for worker, indices in rows.items()}
        self.lines = np.array([row.number for row in table.rows])

        tag = tensorboard_tag(table.file, table.names)
        self.counts_instead = tag.axis if tag else ""
        self.step = None if self.counts_instead else step_column(table.names)
        self.numbers = self._step_numbers(table)

        self.is_clock = False
        self._values: dict[tuple[int, bool], Values] = {}
        self._evaluations: dict[int | None, Evaluations] = {}

    def values_of(self, source: Source) -> Values:
        """Return a column in seconds. A stated unit applies to a clock only if that is the source of the times."""
        is_secondary_clock = source.role == Role.CLOCK and not (self.is_clock or self.choices.clock)
        if is_secondary_clock and self.choices.unit:
            return seconds_of(self.table, source.column, self.choices._replace(unit=None), source.is_clock)

        key = source.column, source.is_clock
        if key not in self._values:
            self._values[key] = seconds_of(self.table, source.column, self.choices, source.is_clock)
        return self._values[key]

    def steps(self, source: Source, report: ReadReport) -> dict[Worker, Steps]:
        """Return the step times of each worker in a source, and record in `report` what is dropped or doubtful."""
        seconds = self.values_of(source).seconds
        steps = {}
        for worker, rows in self.groups.items():
            rows = rows[np.isfinite(seconds[rows])]
            if source.is_clock:
                worker_steps = self._between_timestamps(source, seconds, rows, report)
            else:
                worker_steps = self._stated(source, seconds, rows)
            if worker_steps:
                steps[worker] = worker_steps
        return steps

    def label(self, column: int) -> str:
        """Return the name by which a setting selects a column in all runs."""
        return owner_and_metric(self.table.names[column])[1] or self.table.names[column]

    def communication(self) -> int | None:
        """Return the index of the first column with communication times, or None."""
        for column, name in enumerate(self.table.header):
            meaning = meaning_of(name) if name else None
            if meaning and meaning.role == Role.COMMUNICATION:
                return column
        return None

    def evaluations(self, clock: Source | None) -> Evaluations:
        """Return the evaluations by a column of timestamps, or with None, by the timestamps in a text log's lines."""
        column = clock.column if clock else None
        if column not in self._evaluations:
            self._evaluations[column] = self._find_evaluations(column)
        return self._evaluations[column]

    def _find_evaluations(self, column: int | None) -> Evaluations:
        table = self.table
        if keeps_evaluation(self.choices):
            return NO_EVALUATIONS
        if column is not None and "train" in self.label(column).lower():  # this clock stops during evaluation
            return NO_EVALUATIONS

        if isinstance(table, MatchedTable):
            lines = [table.lines[number - 1] for number in table.evaluations]
            ends_s = [clock_in(line) if RESULT.search(line) else np.nan for line in lines]
            return Evaluations(np.array(table.evaluations), np.array(ends_s), np.array([*map(step_in, lines)]))

        if column is None or not self._evaluation.rows:
            return NO_EVALUATIONS
        choices = self.choices if self.is_clock else self.choices._replace(unit=None)
        return Evaluations(
            np.array([row.number for row in self._evaluation.rows]),
            seconds_of(self._evaluation, column, choices, is_clock=True).seconds,
            self._step_numbers(self._evaluation),
        )

    def _step_numbers(self, table: Table) -> np.ndarray:
        """Return the step number of each row. It is an integer, so `1,500` has a thousands separator."""
        if self.step is None:
            return np.full(len(table.rows), np.nan)
        cells = table.strings(self.step)
        may_have_decimals = all(re.fullmatch(r"\d+[.,]000", cell) for cell in cells if cell)
        if not may_have_decimals:
            cells = [re.sub("[.,]", "", cell) if GROUPED.fullmatch(cell) else cell for cell in cells]
        with suppress(InputError):  # an ambiguous number; the steps are then not counted
            return numbers_of(table, self.step, cells)[0]
        return np.full(len(table.rows), np.nan)

    def _stated(self, source: Source, seconds: np.ndarray, rows: np.ndarray) -> Steps | None:
        """Return the step times in one worker's rows of a column of durations."""
        if not len(rows):
            return None
        stride = self.choices.steps_per_row or _stride(self.numbers[rows])
        covers_gap = source.role == Role.ELAPSED and not self.choices.literal
        steps_per_time = stride if self.choices.steps_per_row or covers_gap else 1
        return Steps(
            seconds=seconds[rows] / steps_per_time,
            spans=np.ones(len(rows)),
            stride=stride,
            line=self.table.line_number(rows[0]),
            numbers=self.numbers[rows],
        )

    def _between_timestamps(
        self, source: Source, clock_s: np.ndarray, rows: np.ndarray, report: ReadReport
    ) -> Steps | None:
        """Return the time per step between one worker's rows, without the time of evaluations."""
        evaluations = self.evaluations(source)
        is_evaluation = np.isin(self.lines[rows], evaluations.lines)
        report.dropped["of evaluation"] += int(is_evaluation.sum())
        rows = rows[~is_evaluation]

        is_counted = np.isfinite(self.numbers[rows])
        uses_numbers = not self.choices.steps_per_row and bool(is_counted.any())
        if uses_numbers:
            report.dropped["without a step number"] += int((~is_counted).sum())
            rows = rows[is_counted]
            counts = self.numbers[rows]
        else:
            counts = np.arange(len(rows)) * float(self.choices.steps_per_row or 1)

        readings = Readings(self.lines[rows], clock_s[rows], counts, self.numbers[rows])
        is_first = readings.first_of_each_step()
        report.dropped["of a step that the row before has too"] += int((~is_first).sum())

        intervals = intervals_of(at_ticks(readings.at(is_first)), evaluations)
        advances = (intervals.elapsed_s > 0) & (intervals.spans > 0)
        self._check_intervals(source, intervals, advances, uses_numbers, report)
        if not advances.any():
            return None

        spans = intervals.spans[advances]
        stride = self.choices.steps_per_row or _stride(counts)
        line = self.table.line_number(rows[0])
        return Steps(intervals.elapsed_s[advances] / spans, spans, stride, line, numbers=np.full(len(spans), np.nan))

    def _check_intervals(
        self, source: Source, intervals: Intervals, advances: np.ndarray, uses_numbers: bool, report: ReadReport
    ) -> None:
        """Record the intervals that are dropped. Raises InputError if evaluation leaves none."""
        label = self.label(source.column)
        interrupted = np.isnan(intervals.elapsed_s)
        if interrupted.any() and not advances.any():
            raise InputError(
                f"{self.table.file}: an evaluation lies between all its steps, as in line "
                f"{self.evaluations(source).lines[-1]}, so {label} does not give the time of training alone; log the "
                f"step time, or {self.format_hint.by_hand()}"
            )

        report.dropped["whose time since the row before includes an evaluation"] += int(interrupted.sum())
        if intervals.follow_evaluation.any():
            report.used.append("the end of each validation, from which the next steps are timed")

        restarts = ~advances & ~interrupted
        report.dropped["at which the steps or the clock start again"] += int(restarts.sum())
        if uses_numbers:
            restarts &= intervals.elapsed_s * intervals.spans < 0  # rows that are merely out of order agree
        if restarts.sum() > max(1, advances.sum() / 5):
            what = "the step number or " if uses_numbers else ""
            report.fail(
                f"{what}{label} decreases in {restarts.sum():,} of {len(restarts) + 1:,} rows, which a count of steps "
                "and a clock rarely do",
                f"if {label} has durations, add {self.format_hint('column', label)}",
            )


def clock_in(line: str) -> float:
    """Return the timestamp in a line of text in seconds, or NaN."""
    text = timestamp_in(line)
    instant = instant_of(text)
    return number_or_nan(text) if instant is None else instant


def _stride(numbers: np.ndarray) -> float:
    """Return the usual increase of step numbers, or 1 if they never increase."""
    differences = np.diff(numbers)
    rises = differences[differences > 0]
    return float(np.median(rises)) if len(rises) else 1.0
