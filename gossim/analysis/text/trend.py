"""The headline of a varied run or a sweep that has only one arm."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from itertools import groupby

from ...formatting import format_score, joined_names
from ..comparisons.pair import PairStatus
from ..comparisons.ranked_arms import ArmResult, RankedArms, durations_differ, rows_of
from .names import conditions_in_words, goal_words, measure_words, quoted, settings_in_words
from .remarks import MAX_SENTENCES
from .results import MAX_LISTED, describe_results
from .verdicts import wording_of


def _has_converged(row: ArmResult) -> bool:
    return row.name in row.block.converged


def about_one_arm(blocks: Sequence[RankedArms]) -> Iterator[str]:
    """List the results of a few conditions. Otherwise, name the best and the worst value."""
    if converged := list(filter(_has_converged, rows_of(blocks))):
        yield f"With {_values_of(converged)}, {_plain_name(converged[0])} converges, up to rounding errors."
    rows = [row for row in rows_of(blocks) if row not in converged]
    if not rows:
        return

    has_settings = any(row.variant.settings for row in rows)
    if (converged or not has_settings) and len(rows) <= MAX_LISTED and all(map(_has_result, rows)):
        yield f"With {_values_of(rows)}, {_plain_name(rows[0])} {describe_results(rows, goal_words(blocks))}."
    elif has_settings and len(blocks) <= MAX_SENTENCES:
        yield from (_best_and_worst(list(group)) for _, group in groupby(rows, key=lambda row: row.block))
    else:
        yield _best_and_worst(rows)


def _plain_name(row: ArmResult) -> str:
    return quoted(row.block, row.name, with_setting=False)


def _values_of(rows: Sequence[ArmResult], with_conditions: bool = True) -> str:
    """Name the varied values of some rows of one arm."""
    if not any(row.variant.settings for row in rows):
        return conditions_in_words([row.block for row in rows])
    values = []
    for block, name in rows:
        conditions = conditions_in_words([block]) if with_conditions else ""
        values.append(" at ".join(filter(None, [settings_in_words(block.variants[name]), conditions])))
    return joined_names(values)


def _has_result(row: ArmResult) -> bool:
    is_untrained = row.block.is_timed and row.diagnostics.untrained
    return math.isfinite(row.value) and not is_untrained


def _best_and_worst(rows: Sequence[ArmResult]) -> str:
    def place(row: ArmResult) -> tuple[object, ...]:
        return not _has_result(row), bool(row.diagnostics.untrained), row.block.tasks.sort_key(row.name, measure)

    measure = rows[0].block.measure
    best, worst = min(rows, key=place), max(reversed(rows), key=place)
    block = best.block
    is_one_block = all(row.block is block for row in rows)
    where = conditions_in_words([block]) if is_one_block else ""
    start = f"With {where}, " if where else "The arm "
    start += _plain_name(best)
    if not _has_result(best):
        return f"{start} has no usable result."
    if best == worst:
        return f"{start} {describe_results([best], goal_words([block]))}."

    pair = block.pair(best.name, worst.name) if is_one_block else None
    is_doubtful = pair and pair.status in (PairStatus.UNTESTED, PairStatus.NOT_SIGNIFICANT)
    doubt = f", but {wording_of(block, pair).summary()}" if pair and is_doubtful else ""

    subject = f"time to {goal_words([row.block for row in rows])}" if block.is_timed else measure_words(measure)
    with_durations = durations_differ([best, worst])
    first, last = (
        f"{_values_of([row], not is_one_block)} ({_result_in_short(row, with_durations)})" for row in (best, worst)
    )
    return f"{start} has its best {subject} with {first}, and its worst with {last}{doubt}."


def _result_in_short(row: ArmResult, with_duration: bool) -> str:
    block, name = row
    value = row.value
    if not _has_result(row):
        return row.diagnostics.untrained or block.why_no_median(name) or "none"
    if block.is_timed:
        return block.scenario.format_time(value)
    duration = f" after {block.scenario.format_time(block.tasks.duration_s(name))}" if with_duration else ""
    return format_score(value) + duration
