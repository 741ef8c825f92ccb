"""The choice of the column from which the step times of a log are taken."""

from __future__ import annotations

import numpy as np

from ...base.errors import InputError
from ...base.formatting import readable_time
from ..read_report import ReadReport
from ..text.column_units import stem
from .by_worker import Source, StepRows
from .checks import RISING
from .column_names import Role, columns_named, meaning_of, tensorboard_tag
from .units import DATES, UNIX_S

TOLERANCE = 1.05
"""Two readings are reported if their median step times differ by more than this factor."""


def choose_source(log: StepRows) -> Source:
    """Return the source of the step times, and warn about others of its kind that give a different result."""
    table = log.table
    if chosen := log.choices.column or log.choices.clock:
        columns = columns_named(table.names, chosen) or [0]  # of a list of columns, this table has the first
        if len(columns) > 1:
            raise InputError(f"{table.file}: has {len(columns)} columns '{chosen}'; which one do you mean?")
        meaning = meaning_of(table.header[columns[0]])
        role = meaning.role if meaning else Role.STEP
        return Source(columns[0], role, is_clock=not log.choices.column)

    sources = sorted(_sources(log), key=lambda source: (source.is_clock, _preference(log, source)))
    without_summaries = [source for source in sources if sum(map(bool, table.strings(source.column))) > 1]
    sources = without_summaries or sources
    if not sources:
        raise InputError(f"{table.file}: has no numbers in its columns of times")

    best, *others = sources
    if best.is_clock and not _is_surely_clock(log, best):
        name = table.names[best.column]
        as_steps = log.format_hint("column", log.label(best.column))
        if best.role != Role.ELAPSED and min(map(len, log.groups.values())) > 10:
            raise InputError(
                f"{table.file}: the times in {name} only increase, apart from any restarts; if they are timestamps, "
                f"add {_hint(log, best)}, and if they are durations, {as_steps}"
            )
        if best.role != Role.ELAPSED:
            return best._replace(is_clock=False)
        log.report.warn(f"{name} grows from row to row, and is read as a clock; for durations, add {as_steps}")

    _compare(log, best, [other for other in others if other.is_clock == best.is_clock])
    return best


def clock_beside(log: StepRows, source: Source) -> Source | None:
    """Return the column of timestamps against which the durations in `source` can be checked, or None."""
    clocks = [other for other in _named_sources(log, source.column) if other.is_clock and _has_times(log, other)]
    return min(clocks, key=lambda clock: _preference(log, clock), default=None)


def _compare(log: StepRows, best: Source, others: list[Source]) -> None:
    """Warn about other sources that give different step times. Raises InputError if one is as likely as the best."""
    chosen_s = _median(log, best) if others else None
    for other in others:
        other_s = _median(log, other)
        if not (chosen_s and other_s) or max(chosen_s / other_s, other_s / chosen_s) <= TOLERANCE:
            continue

        readings = (
            f"{log.label(best.column)} gives steps of {readable_time(chosen_s)}, and {log.label(other.column)} "
            f"gives {readable_time(other_s)}"
        )
        if _preference(log, other) == _preference(log, best) and not other.is_clock:
            raise InputError(f"{log.table.file}: {readings}; choose with {_hint(log, best)} or {_hint(log, other)}")
        log.report.warn(f"{readings}; the first is used, and {_hint(log, other)} chooses the second")


def _sources(log: StepRows) -> list[Source]:
    """Return the columns that have times, except those of communication."""
    sources = _named_sources(log) + _tensorboard_value(log)
    return [source for source in sources if _has_times(log, source)] or sources[:1]


def _named_sources(log: StepRows, without: int | None = None) -> list[Source]:
    """Return the columns whose names say that they have times, except those of communication."""
    sources = []
    for column, name in enumerate(log.table.header):
        meaning = meaning_of(name) if name and column != without else None
        if meaning and meaning.role != Role.COMMUNICATION:
            source = Source(column, meaning.role, is_clock=meaning.role >= Role.DURATION)
            if source.is_clock and not _is_clock(log, source):
                source = source._replace(is_clock=False)
            sources.append(source)
    return sources


def _has_times(log: StepRows, source: Source) -> bool:
    try:
        return bool(np.isfinite(log.values_of(source).seconds).any())
    except InputError:  # reported if the column is chosen
        return True


def _tensorboard_value(log: StepRows) -> list[Source]:
    """Return the column `Value` if the name of the file, which ends with the tag, says that it has step times."""
    tag = tensorboard_tag(log.table.file, log.table.names)
    if tag is None:
        return []
    column = log.table.column_index("value")
    meaning = meaning_of(tag.metric)
    if meaning and meaning.role <= Role.DURATION:
        log.table.header[column] = tag.metric
        return [Source(column, meaning.role, is_clock=False)]
    log.report.warn(
        "the file does not say what Value is, so the steps are timed by Wall time; if Value is the step time, add "
        f"{log.format_hint('column', log.table.names[column])}"
    )
    return []


def _preference(log: StepRows, source: Source) -> float:
    """Return the rank of a source, lowest first. The compute time wins if communication is logged too."""
    if source.role == Role.COMPUTE and log.communication() is not None:
        return -1

    meaning = meaning_of(log.table.header[source.column])
    rank: float = Role.CLOCK - source.role if source.is_clock else source.role
    if stem(log.label(source.column)) == "step time":  # the documented name
        rank -= 0.25
    if meaning is not None and meaning.unit == "min":  # which may be a minimum
        rank += 0.5
    return rank


def _is_surely_clock(log: StepRows, source: Source) -> bool:
    """Return whether a column has the name of a clock, dates, or Unix times."""
    if source.role == Role.CLOCK:
        return True
    values = log.values_of(source)
    if UNIX_S <= np.nanmin(values.seconds, initial=np.inf) < np.inf:
        return True
    if values.unit != DATES or source.role == Role.DURATION:
        return False
    if np.nanmedian(values.seconds) >= 3600:  # a time of day, whereas 0:01:02 may be a duration
        return True
    changes = np.concatenate([np.diff(values.seconds[rows]) for rows in log.groups.values()])
    return bool(5 * (changes < 0).sum() < (changes > 0).sum())


def _is_clock(log: StepRows, source: Source) -> bool:
    """Return whether a column is a clock, or rises from row to row like one, apart from restarts."""
    try:
        if _is_surely_clock(log, source):
            return True
    except InputError:
        return False

    seconds = log.values_of(source).seconds
    times = [seconds[rows][np.isfinite(seconds[rows])] for rows in log.groups.values()]
    before = np.concatenate([worker_times[:-1] for worker_times in times])
    after = np.concatenate([worker_times[1:] for worker_times in times])
    rises = (after - before)[after > before]
    falls = (after < before).sum()
    restarts = (after < before / 2).sum()

    is_steady = len(rises) == len(after) >= 2 and rises.min() > 0.2 * before.min()
    is_long = max(map(len, times)) > RISING <= len(rises) and 10 * falls - 7 * restarts <= len(rises)
    return bool(is_long or (is_steady and source.role == Role.ELAPSED))


def _median(log: StepRows, source: Source) -> float | None:
    """Return the median step time of a source, or None if it has none."""
    try:
        seconds = [steps.seconds for steps in log.steps(source, ReadReport("", "")).values()]
    except InputError:
        return None
    return float(np.median(np.concatenate(seconds))) if seconds else None


def _hint(log: StepRows, source: Source) -> str:
    return log.format_hint("clock" if source.is_clock else "column", log.label(source.column))
