"""Step times from the rows of one table, without communication, and warnings about rows that may not be steps."""

from __future__ import annotations

import re
from itertools import compress

import numpy as np

from ...base.errors import InputError, did_you_mean
from ...base.formatting import readable_time
from ...base.validation.quantities import WITH_UNIT, step_seconds
from .by_worker import Source, StepRows, Steps, clock_in
from .checks import mixed_batch_sizes, rises_like_a_clock, step_log_warnings
from .clock import Comparison, Evaluations, Readings, compare
from .column_choice import TOLERANCE, choose_source, clock_beside
from .column_names import TIMED, Role, columns_named, meaning_of, owner_and_metric, tensorboard_tag
from .outliers import STILL_SLOW
from .row_filter import hidden_groups
from .text_logs import MatchedTable
from .tokens import progress_in, timestamp_in
from .units import Values, invalid_cell, may_be_days, require_valid, seconds_of
from .workers import Worker

GROSS_TOLERANCE = 1.25
"""A pattern is not suggested if its step times differ from those by the timestamps by more than this factor."""

SECONDS_PER_DAY = 86_400

CHECKED_LINES = 20_000
"""The number of lines of a text log whose timestamps are compared with the step times, over all workers."""

COARSE_S = 10
"""A clock in whole seconds is reported if it usually advances by less than this between rows."""

COUNT = re.compile(r"\d[\d.,eE+-]*[kKM]?")
"""Matches a cell that is meant as a number, and not as a label."""

WAITING = re.compile(r"comm|reduce|sync|nccl|wait|barrier|gather|network")
PARTS = re.compile(
    r"data|load|fwd|bwd|forward|backward|optim|val|test|epoch|checkpoint|save|(?<![a-z])(eta|io)(?![a-z])"
)
"""Match the names of times spent on communication, and of other times that are not whole steps."""


def read_steps(log: StepRows) -> dict[Worker, Steps]:
    """Return the step times of each worker, and record how they were read. Raises InputError."""
    table = log.table
    source = choose_source(log)
    log.is_clock = source.is_clock
    values = log.values_of(source)
    may_be_empty = len(table.names) > 2 or not log.choices.literal
    require_valid(table, source.column, values, source.is_clock, may_be_empty, log.choices)
    if source.is_clock and not log.choices.steps_per_row:
        _require_step_numbers(log)

    _record_columns(log, source, values)
    steps = log.steps(source, log.report)
    if not steps:
        reason = ", as it never advances" if source.is_clock else ""
        raise InputError(f"{table.file}: has no step times in {table.names[source.column]}{reason}")
    for worker, rows in log.groups.items():
        if log.worker_columns and not worker.name and values.is_filled[rows].any():
            raise InputError(f"{table.where(log.worker_columns[-1], rows[0])}'': must name a machine")
        if worker not in steps and worker.name:
            log.report.warn(f"{worker.name} has no step times, and is left out")

    _check_rows(log, source, values, steps)
    steps = _without_communication(log, source, steps)
    return _without_evaluation(log, source, steps)


def _require_step_numbers(log: StepRows) -> None:
    """Raise InputError if the numbers by which the differences of a clock would be divided do not count steps."""
    if log.counts_instead:
        raise InputError(
            f"{log.table.file}: by the name of the file, Step counts {log.counts_instead}, not steps; export a tag "
            "that is logged by step, "
            f"or set {log.format_hint.name('steps_per_row')} to the number of steps between two rows"
        )
    if log.step is None:
        return

    cells = log.table.strings(log.step)
    is_number = np.array([COUNT.fullmatch(cell) is not None for cell in cells])
    is_integer = log.numbers == log.numbers.round()
    invalid_rows = np.flatnonzero(is_number & ~is_integer)
    if len(invalid_rows):
        rule = "an integer that counts the steps, written out and without separators"
        raise invalid_cell(log.table, log.step, invalid_rows[0], rule, log.choices)


def _record_columns(log: StepRows, source: Source, values: Values) -> None:
    report = log.report
    name = log.table.names[source.column]
    report.dropped[f"without a value in {log.label(source.column)}"] += int((~values.is_filled).sum())
    if values.doubt:
        report.warnings.append(values.doubt)

    kind = "timestamps" if source.is_clock else "step times"
    report.used.append(f"{name} ({kind}, in {values.unit})")
    report.used += [f"{column} (worker)" for column in log.worker_columns]
    report.used += [f"{column} (selects rows)" for column in log.used]
    log.used += [name, *log.worker_columns]
    if log.table.has("unit"):
        log.used.append("unit")
    if log.step is not None:
        log.used.append(log.table.names[log.step])
        report.used.append(f"{log.table.names[log.step]} (step number)")


def _check_rows(log: StepRows, source: Source, values: Values, steps: dict[Worker, Steps]) -> None:
    """Warn about rows that may not be single steps of one worker."""
    stride = max(times.stride for times in steps.values())
    median_s = float(np.median(np.concatenate([times.seconds for times in steps.values()])))
    if source.is_clock:
        _check_clock(log, source, values, stride, median_s)
    elif not _agrees_with_timestamps(log, source, steps) and log.choices.steps_per_row is None:
        _check_steps_per_row(log, source, stride, median_s)

    if not log.choices.literal:
        _check_ignored_times(log, source)
    if stride > 1 and not log.choices.literal:
        log.report.warn(
            f"has one row for {stride:g} steps, so it may hide slow steps, which delay synchronous training most"
        )
    log.report.warnings += mixed_batch_sizes(log.table.rows_where(values.is_filled), log.used, log.format_hint)
    if not source.is_clock:
        _check_durations(log, source, values)


def _check_clock(log: StepRows, source: Source, values: Values, stride: float, median_s: float) -> None:
    """Warn if the steps between timestamps are not surely counted, or the timestamps are coarse."""
    warn = log.report.warn
    counter = None
    if log.step is not None and np.isfinite(log.numbers).any():
        counter = owner_and_metric(log.table.names[log.step])[1]

    if log.choices.steps_per_row is None:
        if counter is None or (counter == "_step" and stride == 1):
            warn(
                f"nothing counts the training steps, so each row is read as one step of {readable_time(median_s)}; "
                f"if every tenth is logged, for example, add {log.format_hint('steps_per_row', 10)}"
            )
        elif counter == "_step":
            warn("_step is read as the training step, but counts calls of wandb.log unless they are given the step")
        elif stride > 1 and tensorboard_tag(log.table.file, log.table.names):
            warn(
                f"{counter} goes by {stride:g}, and is read as the training step; if it counts samples or tokens, set "
                f"{log.format_hint.name('steps_per_row')} to the number of steps between two rows"
            )

    if median_s * stride < COARSE_S and not np.any(values.seconds[values.is_filled] % 1):
        warn(f"{log.label(source.column)} has only whole seconds, so the differences between steps are unreliable")


def _agrees_with_timestamps(log: StepRows, source: Source, steps: dict[Worker, Steps]) -> bool:
    """Check stated step times against the log's timestamps, and report a disagreement.

    Returns:
        Whether the timestamps and the step numbers confirm the times. A log without them confirms nothing.
    """
    clock = clock_beside(log, source)
    if clock is None and not isinstance(log.table, MatchedTable):
        return False

    try:
        stamps = log.values_of(clock) if clock else None
        evaluations = log.evaluations(clock)
    except InputError:  # of a column that is not used
        return False

    clocks_s = [stamps.seconds if stamps else None]
    if stamps and stamps.doubt and may_be_days(stamps.seconds):
        clocks_s.append(stamps.seconds * SECONDS_PER_DAY)
    by_reading = [_worst_comparison(log, source, steps, clock_s, evaluations) for clock_s in clocks_s]
    if None in by_reading:
        return False

    worst, is_counted = min(filter(None, by_reading), key=lambda pair: pair[0].factor)
    if worst.factor <= TOLERANCE:
        return is_counted
    _report_disagreement(log, source, clock, worst, is_counted)
    return False


def _worst_comparison(
    log: StepRows, source: Source, steps: dict[Worker, Steps], clock_s: np.ndarray | None, evaluations: Evaluations
) -> tuple[Comparison, bool] | None:
    """Compare the worker whose times differ most from the clock. Also return whether its steps are counted."""
    seconds = log.values_of(source).seconds
    comparisons = []
    for worker, stated in steps.items():
        rows = log.groups[worker]
        rows = rows[np.isfinite(seconds[rows])]
        if clock_s is None:
            rows = rows[: max(10, CHECKED_LINES // len(steps))]
        readings, is_counted = _readings(log, source, rows, clock_s)
        known = np.isfinite(readings.clock_s) & np.isfinite(readings.counts)
        comparison = compare(stated.seconds[: len(rows)][known], readings.at(known), evaluations)
        if comparison:
            comparisons.append((comparison, is_counted))
    return max(comparisons, key=lambda pair: pair[0].factor, default=None)


def _readings(log: StepRows, source: Source, rows: np.ndarray, clock_s: np.ndarray | None) -> tuple[Readings, bool]:
    """Return timestamps and step numbers of rows, from columns or else from text, and whether steps are counted."""
    table = log.table
    numbers = log.numbers[rows]
    times_s = np.full(len(rows), np.nan) if clock_s is None else clock_s[rows]
    if isinstance(table, MatchedTable):
        lines = [table.text_of(row) for row in rows]
        if clock_s is None and timestamp_in(lines[0]) != table.rows[rows[0]].cells[source.column]:
            times_s = np.array([*map(clock_in, lines)])
        if log.step is None and np.isfinite(times_s).any():
            numbers = np.array([*map(progress_in, lines)])

    is_counted = bool(np.any(np.diff(numbers) > 0))
    counts = numbers if is_counted else np.arange(len(rows)) * float(log.choices.steps_per_row or 1)
    return Readings(log.lines[rows], times_s, counts, numbers), is_counted


def _report_disagreement(
    log: StepRows, source: Source, clock: Source | None, comparison: Comparison, is_counted: bool
) -> None:
    per = "step" if is_counted or log.choices.steps_per_row else "row"
    finding = (
        f"{log.label(source.column)} gives steps of {readable_time(comparison.stated_s)}, which disagrees with the "
        f"timestamps: they advance by {readable_time(comparison.clock_s)} per {per}"
    )
    if clock:
        advice = f"the first is used, and {log.format_hint('clock', log.label(clock.column))} chooses the second"
    else:
        advice = "the first is used; check its unit and whether it is the time of one whole step"

    may_skip_steps = per == "row" and comparison.clock_s > comparison.stated_s
    if comparison.factor <= GROSS_TOLERANCE or may_skip_steps:
        log.report.warn(f"{finding}; {advice}")
        return

    choices = log.choices
    if clock and not (choices.literal or choices.column or choices.pattern):
        by_clock = log.format_hint("clock", log.label(clock.column))
        by_column = log.format_hint("column", log.label(source.column))
        raise InputError(
            f"{log.table.file}: {finding}; choose the second with {by_clock}, or the first with {by_column}"
        )
    log.report.fail(finding, advice)


def _check_steps_per_row(log: StepRows, source: Source, stride: float, median_s: float) -> None:
    """Warn if a time with a name such as `elapsed` may cover another number of steps than is assumed."""
    table = log.table
    label = log.label(source.column)
    if stride > 1 and (source.role >= Role.DURATION or source.role == Role.SECONDS):
        if source.role == Role.ELAPSED and not log.choices.literal:
            reading = f"the time of {stride:g} steps"
            other = f"{log.format_hint('steps_per_row', 1)} gives {readable_time(median_s * stride)}"
        else:
            reading = f"one step, not as the time of {stride:g} steps"
            other = f"{log.format_hint('steps_per_row', round(stride))} gives {readable_time(median_s / stride)}"
        log.report.warn(
            f"the steps go by {stride:g}, and {label} is read as {reading}: {readable_time(median_s)} per step; {other}"
        )
    elif log.step is None and table.has("epoch") and source.role >= Role.DURATION:
        epochs = [*zip(log.workers, table.strings("epoch"), strict=True)]
        if len({*epochs}) == len(epochs) > len(log.groups):
            log.report.warn(
                f"each row has its own epoch, but {label} is read as one step; if an epoch has 100 steps, for example, "
                f"add {log.format_hint('steps_per_row', 100)}"
            )


def _check_durations(log: StepRows, source: Source, values: Values) -> None:
    """Warn if the rows of a column of durations look like timestamps, parts of steps or several workers."""
    kept = log.table.rows_where(values.is_filled)
    seconds = values.seconds[values.is_filled]
    workers = list(compress(log.workers, values.is_filled))
    name = log.table.names[source.column]
    as_clock = f"add {log.format_hint('clock', log.label(source.column))}"
    log.report.warnings += step_log_warnings(kept, name, workers, seconds, as_clock)

    grows = len(seconds) > 1 and np.all(np.diff(seconds) > 0) and seconds[-1] > 1.5 * seconds[0]  # a short log
    if source.role >= Role.DURATION and (grows or rises_like_a_clock(workers, seconds.tolist())):
        log.report.failed_checks.append(f"{name} grows from row to row, like a running total")
    for warning in hidden_groups(kept, seconds, log.used, log.worker_columns, log.choices):
        log.report.warn(warning)


def _check_ignored_times(log: StepRows, source: Source) -> None:
    """Warn about columns with unknown names that may be the step time, or the communication within it."""
    table = log.table
    label = log.label(source.column)
    choices = log.choices
    for column, name in enumerate(table.header):
        words = owner_and_metric(name)[1].lower()
        if column == source.column or meaning_of(name) or not TIMED.search(words) or name.endswith(("__MIN", "__MAX")):
            continue

        other = log.label(column)
        if WAITING.search(words) and not PARTS.search(words) and not choices.subtract and source.role != Role.COMPUTE:
            hint = log.format_hint("subtract", other)
            log.report.warn(f"if {other} is communication within {label}, it counts twice; {hint} removes it")
        elif source.role >= Role.DURATION and not (PARTS.search(words) or choices.column or choices.clock):
            hint = log.format_hint("column", other)
            log.report.warn(f"{label} is used, and {other} is ignored; if that is the step time, add {hint}")

    highest = table.names[source.column] + "__MAX"
    if highest in table.names and table.strings(table.names.index(highest)) != table.strings(source.column):
        log.report.warn(f"{label} is a mean over several runs or steps, as it differs from {label}__MAX")


def _without_evaluation(log: StepRows, source: Source, steps: dict[Worker, Steps]) -> dict[Worker, Steps]:
    """Drop the slow rows that directly follow an evaluation in a text log, because their timer ran on during it."""
    if source.is_clock or log.choices.literal or not isinstance(log.table, MatchedTable):
        return steps
    if log.table.preset:  # Megatron stops its timer
        return steps

    evaluations = log.evaluations(None).lines
    is_timed = np.isfinite(log.values_of(source).seconds)
    kept = {}
    for worker, times in steps.items():
        rows = log.groups[worker]
        earlier = np.searchsorted(evaluations, log.lines[rows[is_timed[rows]]])
        follows = np.diff(earlier, prepend=earlier[0]) > 0
        keep = ~follows | (times.seconds <= STILL_SLOW * np.median(times.seconds[~follows]))
        log.report.dropped["whose slow step directly follows an evaluation"] += int((~keep).sum())
        kept[worker] = times._replace(seconds=times.seconds[keep], spans=times.spans[keep], numbers=times.numbers[keep])
    return kept


def _without_communication(log: StepRows, source: Source, steps: dict[Worker, Steps]) -> dict[Worker, Steps]:
    """Subtract the communication that the step times include, because the simulation adds its own."""
    subtract = log.choices.subtract
    if subtract is None:
        return _without_detected_communication(log, source, steps)

    table = log.table
    setting = f"{log.format_hint.name('subtract')} {subtract}"
    columns = columns_named(table.names, subtract)
    if columns:
        communication_s = _logged_communication(log, source, columns[0], steps)
    elif re.match(WITH_UNIT, subtract):
        constant_s = step_seconds(subtract, setting)
        communication_s = dict.fromkeys(steps, np.array(constant_s))
        log.report.used.append(f"{readable_time(constant_s)} of communication, subtracted from each step")
    else:
        hint = did_you_mean(subtract, filter(None, table.names))
        raise InputError(f"{setting}: must be a time such as 30ms, or a column of {table.file}{hint}")
    return _subtract(log, steps, communication_s, setting)


def _without_detected_communication(log: StepRows, source: Source, steps: dict[Worker, Steps]) -> dict[Worker, Steps]:
    """Subtract a column with a name such as `comm_time`. For a column of step times that the user chose, only warn."""
    column = log.communication()
    if column is None or source.role == Role.COMPUTE:
        return steps

    label = log.label(source.column)
    logged = log.label(column)
    if log.choices.column:
        hint = log.format_hint("subtract", logged)
        log.report.warn(f"if {label} includes {logged}, communication counts twice; {hint} removes it")
        return steps

    hint = log.format_hint("subtract", "0s")
    log.report.warn(f"{logged} is subtracted from {label}, because communication is simulated; {hint} keeps it")
    communication_s = _logged_communication(log, source, column, steps)
    return _subtract(log, steps, communication_s, f"{label} minus {logged}")


def _subtract(
    log: StepRows, steps: dict[Worker, Steps], communication_s: dict[Worker, np.ndarray], setting: str
) -> dict[Worker, Steps]:
    """Subtract each worker's communication. Raises InputError, which names the `setting`, if a step becomes <= 0."""
    steps = {worker: times._replace(seconds=times.seconds - communication_s[worker]) for worker, times in steps.items()}
    shortest_s = min(times.seconds.min() for times in steps.values())
    if shortest_s <= 0:
        raise InputError(
            f"{log.table.file}: {setting} leaves a step of {shortest_s:.3g} s, but it must be > 0; "
            f"{log.format_hint('subtract', '0s')} subtracts nothing"
        )
    return steps


def _logged_communication(
    log: StepRows, source: Source, column: int, steps: dict[Worker, Steps]
) -> dict[Worker, np.ndarray]:
    """Return each worker's times in a column: by step, or their mean if the steps come from a clock."""
    table = log.table
    meaning = meaning_of(table.header[column])
    choices = log.choices._replace(unit=None) if meaning and meaning.unit else log.choices
    values = seconds_of(table, column, choices)
    invalid_rows = np.flatnonzero(values.is_filled & ~(values.seconds >= 0))
    if len(invalid_rows):
        raise invalid_cell(table, column, invalid_rows[0], "a number >= 0", log.choices)

    if values.doubt:
        log.report.warnings.append(values.doubt)
    log.report.used.append(f"{table.names[column]} (communication, in {values.unit}, subtracted)")
    log.used.append(table.names[column])

    timed = log.values_of(source).is_filled
    seconds = np.nan_to_num(values.seconds) / (log.choices.steps_per_row or 1)
    logged = {worker: seconds[rows[timed[rows]]] for worker, rows in log.groups.items() if worker in steps}
    return {worker: times.mean() for worker, times in logged.items()} if source.is_clock else logged
