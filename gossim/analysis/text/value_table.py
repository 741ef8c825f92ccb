"""The table of a varied run or a sweep: one block of rows per value or, if these are many, one row per point."""

from __future__ import annotations

import math
import textwrap
from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from ...columns import MEAN_DISTANCE
from ...formatting import format_score
from ...scenario.key_labels import short_key_words
from ...scenario.sweep import Sweep
from ..comparisons.blocks import label
from ..comparisons.coarse_probes import coarse_probes
from ..comparisons.pair import Outcome, Pair
from ..measures.durations import are_unequal, needs_durations
from .columns import (
    BASELINE,
    IDLE,
    MEAN,
    OWN_BASELINE,
    TIME,
    Columns,
    add_while_fitting,
    duration_column,
    further_columns,
    heading_of,
    medians,
    side_of,
    time_cell,
    verdict_cell,
    versus_cell,
    versus_heading,
    weight_column,
    width_of,
)
from .scores import Row, Scores, rows_of, words
from .trend import UNTESTED, Step
from .unequal_durations import format_factor

MAX_ROWS = 24

NARROWEST_HEADING = 9
"""The name of a key is broken into lines that are as long as its values, or at least this long."""


class ValueTable(NamedTuple):
    """The `columns` of a table, the number of leading ones that are `labels`, and a `note` on what it shows."""

    columns: Columns
    labels: int
    note: str = ""


def value_table(sweep: Sweep, steps: Sequence[Step], width: int) -> ValueTable:
    """Return the table of some blocks, with as many columns as fit into `width` characters."""
    rows = rows_of(step.scores for step in steps)
    if len(rows) > MAX_ROWS:
        return _by_point(sweep, steps)

    labels = _labels(rows)
    scores = rows[0].scores
    pairs = [row.pair for row in rows if row.pair]
    target = scores.scenario.target
    score_column = {}
    if target and scores.is_timed:
        heading = heading_of(target.measure).replace("accuracy", "acc.")  # leaves room for the intervals
        score_column[heading] = medians(rows, target.measure)

    # After a miss, the score shows how close the arm came.
    essential = _durations(rows, pairs) | weight_column(rows)
    has_miss = not all(math.isfinite(row.median(scores.measure)) for row in rows)
    useful = {MEAN: medians(rows, MEAN_DISTANCE), IDLE: [_percent(row.median("idle_share")) for row in rows]}
    useful = {heading: cells for heading, cells in useful.items() if set(cells) - {"0", "–"}}
    if has_miss:
        useful = score_column | useful

    measure = {TIME if scores.is_timed else heading_of(scores.measure): [_measure_cell(row) for row in rows]}
    columns = labels | measure | _versus(rows, pairs, is_brief=False) | essential
    if width_of(columns | useful) > width:
        columns = labels | measure | _versus(rows, pairs, is_brief=True) | essential
    for heading, cells in useful.items():
        if width_of(columns | {heading: cells}) <= width:
            columns[heading] = cells
    add_while_fitting(columns, score_column | further_columns(rows), width)
    return ValueTable(columns, len(labels))


def _percent(share: float) -> str:
    return f"{100 * share:.0f}" if math.isfinite(share) else "–"


def _labels(rows: Sequence[Row]) -> Columns:
    """Return the columns of the conditions, the arm and its settings. A value stands only where it changes."""
    previous_rows = [None, *rows[:-1]]
    columns = {}
    for key in rows[0].scores.conditions:
        cells = []
        for row, previous in zip(rows, previous_rows, strict=True):
            starts_block = previous is None or previous.scores is not row.scores
            cells.append(label(key, row.scores.conditions[key]) if starts_block else "")
        columns[short_key_words(key)] = cells

    entrants = [row.scores.entrants[row.name] for row in rows]
    columns["arm"] = [entrant.arm for entrant in entrants]
    for place, entrant in enumerate(entrants):
        for key, value in entrant.settings.items():
            columns.setdefault(short_key_words(key, with_arm=False), [""] * len(rows))[place] = label(key, value)
    return _with_narrow_headings(columns)


def _with_narrow_headings(columns: Columns) -> Columns:
    narrow = {}
    for heading, cells in columns.items():
        width = max(NARROWEST_HEADING, len(heading) // 3, *map(len, cells))
        narrow[textwrap.fill(heading, width, break_long_words=False)] = cells
    return narrow


def _durations(rows: Sequence[Row], pairs: Sequence[Pair]) -> Columns:
    """Return the column of the durations if the work is equal and they are not, or if some runs are too short."""
    has_limit = any(needs_durations(scores.scenario, scores.measure) for scores, _ in rows)
    differ = are_unequal(scores.comparison.duration_s(name) for scores, name in rows)
    is_needed = (has_limit and differ) or any(pair.outcome is Outcome.TOO_SHORT for pair in pairs)
    return duration_column(rows) if is_needed else {}


def _measure_cell(row: Row) -> str:
    scores, name = row
    value = row.median(scores.measure)
    if not scores.is_timed:
        return format_score(value) if math.isfinite(value) else scores.error(name) or "–"
    if row.conduct.untrained:
        return row.conduct.untrained
    is_bound = math.isfinite(value) and coarse_probes(scores.scenario, scores.rows(name))
    return f"≤{time_cell(row)}" if is_bound else time_cell(row)


def _versus(rows: Sequence[Row], pairs: Sequence[Pair], is_brief: bool) -> Columns:
    """Return the column of the comparisons. A brief one has no intervals, and says only once that none is tested."""
    if not pairs:
        return {}
    has_intervals = not is_brief and any(math.isfinite(pair.interval[0]) for pair in pairs)
    heading = versus_heading({pair.names[1] for pair in pairs}, pairs, has_intervals).replace(OWN_BASELINE, BASELINE)
    marks_heading = is_brief and _are_untested(pairs)
    if marks_heading:
        heading = f"{heading.strip()}\n{UNTESTED.strip()}"
    describe = partial(_describe, with_interval=has_intervals, untested="" if marks_heading else UNTESTED)
    return {heading: [versus_cell(row, describe) for row in rows]}


def _are_untested(pairs: Sequence[Pair]) -> bool:
    outcomes = {pair.outcome for pair in pairs}
    return Outcome.UNTESTED in outcomes and not outcomes & {Outcome.AHEAD, Outcome.EXACT, Outcome.NOT_SIGNIFICANT}


def _describe(scores: Scores, pair: Pair, arm: str, with_interval: bool, untested: str) -> str:
    """Describe a pair for one of its arms. A bound would seem to continue the speedups of the other values."""
    if pair.outcome is Outcome.MISSED:
        reason = scores.why_no_median(pair.loser) or "no result"
        return f"{BASELINE} {reason}" if arm == pair.winner else reason
    if pair.outcome not in (Outcome.EXACT, Outcome.UNTESTED):
        return verdict_cell(scores, pair, arm, with_interval)

    if pair.compares_speeds:
        ratio = pair.ratio
        side = side_of(scores, pair, arm)
    else:
        low, high = sorted((pair.winner_median, pair.loser_median))
        ratio = high / low if low > 0 else math.inf
        side = "lower" if pair.median(arm) == low else "higher"
    size = f"{format_factor(ratio)} " if math.isfinite(ratio) else ""
    return f"{size}{side}{untested if pair.outcome is Outcome.UNTESTED else ''}"


def _by_point(sweep: Sweep, steps: Sequence[Step]) -> ValueTable:
    """Return one row for each of the first points, with the result of each arm and the headline's comparison."""
    all_rows = rows_of(step.scores for step in steps)
    with_durations = bool(_durations(all_rows, ()))
    points = sorted(_points(steps), key=lambda point: point[0])
    shown = points[:MAX_ROWS]

    columns = {short_key_words(key): [label(key, sweep.points[n].values[key]) for n, *_ in shown] for key in sweep.keys}
    columns = _with_narrow_headings(columns)
    labels = len(columns)
    for arm in sweep.scenario.arms:  # the line break keeps its name apart from that of a key
        columns[f"\n{arm}"] = [_point_cell(rows.get(arm), with_durations) for _, rows, _ in shown]
    if len(sweep.scenario.arms) > 1:
        columns |= _point_comparisons([_contender(rows, step) for _, rows, step in shown])

    scores = steps[0].scores
    note = f"The cells have the {'time to the target' if scores.is_timed else words(scores.measure)}."
    if len(shown) < len(points):
        note += f" Only the first {len(shown)} of {len(points):,} points are shown."
    return ValueTable(columns, labels, note)


def _points(steps: Sequence[Step]) -> Iterator[tuple[int, dict[str, Row], Step]]:
    """Yield the number of each point, the row of each arm at it, and its block."""
    for step in steps:
        by_point: dict[int, dict[str, Row]] = {}
        for row in rows_of([step.scores]):
            entrant = step.scores.entrants[row.name]
            for number in entrant.points:
                by_point.setdefault(number, {})[entrant.arm] = row
        yield from ((number, rows, step) for number, rows in by_point.items())


def _point_cell(row: Row | None, with_duration: bool) -> str:
    if row is None:
        return "–"
    duration_s = row.scores.comparison.duration_s(row.name)
    is_shown = with_duration and math.isfinite(duration_s)
    return _measure_cell(row) + (f" after {row.scores.scenario.format_time(duration_s)}" if is_shown else "")


def _contender(rows: dict[str, Row], step: Step) -> Row | None:
    """Return the row that the headline's contender has at a point."""
    return rows.get(step.scores.entrants[step.pair.names[0]].arm) if step.pair else None


def _point_comparisons(contenders: Sequence[Row | None]) -> Columns:
    """Compare the contender of each point with its baseline. The heading names both if they are always the same."""
    compared = {row: row.pair for row in contenders if row and row.pair}
    if not compared:
        return {}
    subjects = {}
    for row, pair in compared.items():
        arm, baseline = (row.scores.entrants[name] for name in pair.names)
        subjects[row] = f"{arm.arm} vs {'best ' if baseline.settings else ''}{baseline.arm}"

    is_uniform = len(set(subjects.values())) == 1
    heading = next(iter(subjects.values())) if is_uniform else "comparison"
    marks_heading = _are_untested(list(compared.values()))
    cells = {}
    for row, pair in compared.items():
        verdict = _describe(row.scores, pair, row.name, False, "" if marks_heading else UNTESTED)
        cells[row] = verdict if is_uniform else f"{subjects[row]}: {verdict}"
    heading = textwrap.fill(heading + (UNTESTED if marks_heading else ""), max(15, *map(len, cells.values())))
    return {heading: [cells.get(row, "–") if row else "–" for row in contenders]}
