"""The columns that show the workers' own values of the measure that the user has named."""

from __future__ import annotations

import math
from collections.abc import Sequence

from ...base.formatting import format_scores
from ...timing.settings.measure_names import MEAN_DISTANCE
from ..comparisons.ranked_arms import ArmResult
from ..measures.averaging import BIAS
from ..measures.mixing_weights import LARGEST_ALPHA, SMALLEST_ALPHA
from ..measures.sampled_distance import DISTANCE
from ..measures.singled_out import WEIGHT
from .columns import AGREED, OWN, Columns, format_own_score, has_own_scores
from .names import AT_FLOOR

BY_WORKER = {
    MEAN_DISTANCE: ("distance", MEAN_DISTANCE),
    DISTANCE: ("distance", DISTANCE),
    LARGEST_ALPHA: ("α", WEIGHT),
    SMALLEST_ALPHA: ("α", WEIGHT),
}
"""For each named measure, the word in the headings, and the measure of `SingledOut` that belongs to it."""


def own_columns(rows: Sequence[ArmResult]) -> Columns:
    """Return the columns that stand beside the named measure. There are none unless they add something."""
    block = rows[0].block
    metric = block.tasks.metric
    if metric is None or metric in block.scenario.custom_measures:
        return {}
    if metric in (BIAS, "mean_error"):
        return agreed_range_column(rows)
    if metric in BY_WORKER:
        return _singled_out_columns(rows, *BY_WORKER[metric])

    if metric in block.scenario.measured and has_own_scores(rows, metric):
        return {OWN: [format_own_score(row, metric) for row in rows]}
    return {}


def agreed_range_column(rows: Sequence[ArmResult]) -> Columns:
    """Return the number on which the workers of each arm agree, or its range over the seeds."""
    cells = list(map(_agreed_cell, rows))
    return {AGREED: cells} if set(cells) != {"–"} else {}


def is_in_table(row: ArmResult, worker: int, measure: str) -> bool:
    """Return whether the `own_columns` have this measure of `SingledOut` for this worker."""
    singled_out = row.diagnostics.singled_out
    _, shown = BY_WORKER.get(row.block.tasks.metric or "", ("", ""))
    is_shown = shown == measure or (shown == DISTANCE and measure == MEAN_DISTANCE)
    return bool(is_shown and singled_out and worker in singled_out.workers and shown in singled_out.values)


def _singled_out_columns(rows: Sequence[ArmResult], word: str, measure: str) -> Columns:
    """Return a column for each role that some workers have, and one for the others."""
    values = {}
    for row in rows:
        singled_out = row.diagnostics.singled_out
        if singled_out and measure in singled_out.values:
            values[row] = dict(zip((singled_out.role, "others"), singled_out.values[measure], strict=True))
    if not any(value > 0 for by_role in values.values() for value in by_role.values()):
        return {}

    roles = sorted({role for by_role in values.values() for role in by_role}, key=lambda role: (role == "others", role))
    columns = {}
    for role in roles:
        numbers = [values.get(row, {}).get(role, math.nan) for row in rows]
        cells = zip(rows, numbers, format_scores(numbers), strict=True)
        columns[f"{word}\n{role}"] = [
            AT_FLOOR if row.diagnostics.is_rounding(measure, number) else cell for row, number, cell in cells
        ]
    return columns


def _agreed_cell(row: ArmResult) -> str:
    averaging = row.diagnostics.averaging
    if averaging is None or averaging.agreed_range is None or averaging.true_mean is None:
        return "–"

    # Three digits of the error, but none below the accuracy to which the workers count as agreeing.
    error = max(abs(value - averaging.true_mean) for value in averaging.agreed_range)
    scale = max(error, math.sqrt(averaging.goal))
    decimals = 2 - math.floor(math.log10(scale)) if scale else 12
    return " to ".join(dict.fromkeys(f"{round(value, decimals):z.12g}" for value in averaging.agreed_range))
