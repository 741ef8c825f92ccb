"""The columns that a result needs beside it. They come before the general columns, but never split a table."""

from __future__ import annotations

import math
from collections.abc import Sequence

from ...base.formatting import format_score
from ..comparisons.caveats import UNEQUAL_IN_FLIGHT, wrong_value
from ..comparisons.ranked_arms import ArmResult
from ..measures.summary import SPENT, TIME_TO_MODEL
from .columns import TIME, TIME_WITH_AVERAGE, Columns
from .own_values import agreed_range_column
from .results import format_steps

IN_FLIGHT = "Σα in\nflight"


def companion_columns(rows: Sequence[ArmResult]) -> Columns:
    agreed = agreed_range_column(rows) if any(map(wrong_value, rows)) else {}
    return _rounds_and_gap(rows) | _time_to_target(rows) | agreed | _weight_in_flight(rows)


def _rounds_and_gap(rows: Sequence[ArmResult]) -> Columns:
    """Return what the theory of plain averaging predicts from, beside what it predicts."""
    tasks = rows[0].block.tasks
    if not rows[0].block.is_timed:
        return {}

    rounds = []
    gaps = []
    for row in rows:
        averaging = row.diagnostics.averaging
        if averaging is None or averaging.gap is None:
            rounds.append(math.nan)
            gaps.append("–")
        else:
            rounds.append(averaging.rounds.get(tasks.arrival, math.nan))
            gaps.append(format_score(averaging.gap))
    if not any(map(math.isfinite, rounds)):
        return {}

    columns = {"\nrounds": [format_steps(count) if math.isfinite(count) else "–" for count in rounds]}
    if all(row.block.scenario.time_unit == "steps" for row in rows):
        columns = {}
    return columns | {"gap per\nstep": gaps}


def _time_to_target(rows: Sequence[ArmResult]) -> Columns:
    """Return the time that belongs to the bytes to a target, because an arm may send less by being slower."""
    column = dict(zip(SPENT["bytes_sent"], SPENT["time_s"], strict=True)).get(rows[0].block.measure)
    if column is None or rows[0].block.measure in rows[0].block.scenario.custom_measures:
        return {}

    cells = []
    for row in rows:
        time_s = row.median(column)
        cells.append(row.block.scenario.format_time(time_s) if math.isfinite(time_s) else "–")
    return {TIME_WITH_AVERAGE if column == TIME_TO_MODEL else TIME: cells}


def _weight_in_flight(rows: Sequence[ArmResult]) -> Columns:
    """Return the mean share of Σα in messages, if it differs between the varied values of an arm."""
    shares = {row: row.diagnostics.weights.in_flight for row in rows if row.diagnostics.weights}
    by_arm: dict[str, list[float]] = {}
    for row, share in shares.items():
        by_arm.setdefault(row.variant.arm, []).append(share)

    if all(max(each) - min(each) < UNEQUAL_IN_FLIGHT for each in by_arm.values()):
        return {}
    return {IN_FLIGHT: [f"{shares[row]:.0%}" if row in shares else "–" for row in rows]}
