"""The table of a run's answer, with one row per arm."""

from __future__ import annotations

import math

from ...columns import MEAN_DISTANCE
from ...formatting import format_percent, format_score
from ...settings import AGREEMENT
from ..comparisons.conditions import base_name
from ..comparisons.pair import Outcome, Pair
from .columns import (
    BASELINE,
    DISTANCE,
    FINAL,
    IDLE,
    MEAN,
    OWN,
    SHARE,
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
from .scores import RunScores, Scores, rows_of


def run_columns(scores: RunScores, width: int) -> Columns:
    """Return the arms, the columns that carry the answer, and as many others as fit into `width` characters."""
    columns = {"arm": scores.arms}
    columns |= {heading: cells for heading, cells in _main_columns(scores).items() if set(cells) - {BASELINE, "–"}}
    for headings in _expendable(scores):
        if width_of(columns) > width:  # rather than split the table
            columns = {heading: cells for heading, cells in columns.items() if heading not in headings}
    if width_of(columns) > width:  # the split may part the two distances
        columns = {"distance\nfinal" if heading == FINAL else heading: cells for heading, cells in columns.items()}

    add_while_fitting(columns, further_columns(rows_of([scores])), width)
    if scores.shares:
        add_while_fitting(columns, _consensus_columns(scores), width)
    return columns


def _expendable(scores: RunScores) -> list[tuple[str, ...]]:
    """Return the main columns that a narrow table gives up, in that order."""
    distances = (DISTANCE, MEAN, FINAL)
    if not scores.has_unequal_durations or heading_of(scores.final) in distances:
        return [(OWN,)]
    if any(scores.comparison.long_average_s(arm, scores.final) is not None for arm in scores.order):
        return [distances]  # at the end of such a run, the workers have only their own models
    return [(OWN,), distances]


def _main_columns(scores: RunScores) -> Columns:
    rows = rows_of([scores])
    pairs = [row.pair for row in rows if row.pair]
    columns = {}
    if scores.is_timed:
        columns[TIME] = [time_cell(row) for row in rows]

    baselines = set(filter(None, map(scores.baselines.of, scores.arms)))
    if len(baselines) > 1 and not scores.baselines.ablations:
        baselines = set(map(base_name, baselines))
    has_intervals = any(pair.outcome is not Outcome.CONVERGED for pair in pairs)
    columns[versus_heading(baselines, pairs, has_intervals)] = [versus_cell(row, _describe) for row in rows]

    if target := scores.scenario.target:
        columns[heading_of(target.measure)] = medians(rows, target.measure)
    columns[heading_of(scores.final)] = medians(rows, scores.final)
    if scores.has_unequal_durations or any(pair.at_the_end.durations for pair in pairs if pair.at_the_end):
        columns |= duration_column(rows)

    # If slow workers have their own data, the trade-off is between waiting for them and neglecting them.
    columns |= _share_columns(scores) if scores.shares else _consensus_columns(scores)
    return columns | weight_column(rows)


def _describe(scores: Scores, pair: Pair, arm: str) -> str:
    """Describe a pair for one of its arms. Without a test, the headline already has all that can be said."""
    if pair.seeds_needed or pair.outcome in (Outcome.FAILED, Outcome.UNTRAINED):
        return "–"
    if pair.at_the_end and pair.at_the_end.is_significant:
        return f"{side_of(scores, pair.at_the_end, arm)} at the end"
    return verdict_cell(scores, pair, arm)


def _share_columns(scores: RunScores) -> Columns:
    cells = dict.fromkeys(scores.arms, "–")
    for arm, (_, shares) in scores.shares.items():
        cells[arm] = format_percent(shares.total(shares.slow)[0])
    return {IDLE: medians(rows_of([scores]), "idle_share", 100), SHARE: [cells[arm] for arm in scores.arms]}


def _consensus_columns(scores: RunScores) -> Columns:
    rows = rows_of([scores])
    columns = {}
    differing = [arm for arm in scores.arms if 0 < scores.median(arm, "consensus_distance") < math.inf]
    for column in dict.fromkeys([scores.final, "test_loss", "train_loss"]):
        if column not in AGREEMENT and any(not math.isnan(scores.own(arm, column)) for arm in differing):
            columns[heading_of(column)] = medians(rows, column)
            columns[OWN] = [format_score(scores.own(arm, column)) for arm in scores.arms]
            break

    has_drifted = any(0 < row.median(MEAN_DISTANCE) < math.inf for row in rows)
    if has_drifted and scores.scenario.can_sample_distance:
        columns[MEAN] = medians(rows, MEAN_DISTANCE)
        columns[FINAL] = medians(rows, "consensus_distance")
    elif differing:
        columns[DISTANCE] = medians(rows, "consensus_distance")
    return columns
