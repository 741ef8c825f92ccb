"""The remarks on consensus distances, and on the unequal steps and learning rates behind a comparison."""

from __future__ import annotations

from collections.abc import Iterator

from ...base.formatting import format_score, join_truncated, joined_names
from ...base.validation.violations import truncated_yaml
from ...timing.settings.measure_names import MEAN_DISTANCE
from ..comparisons.comparison import Comparison
from ..comparisons.distances import (
    EQUAL_SCORES,
    at_equal_steps,
    curve_of,
    distance_extremes,
    far_rows,
    most_unequal_steps,
    steps_per_worker,
    unequal_rates,
)
from ..comparisons.ranked_arms import rows_of
from ..measures.final_measures import DISTANCES
from .names import conditions_in_words, full_name, names_of, quoted
from .own_values import is_in_table
from .results import format_factor, format_steps
from .table import MAX_ROWS


def about_unequal_steps(comparison: Comparison) -> Iterator[str]:
    """Give the steps of the pair in which they differ most, and its results at equal work."""
    rows = most_unequal_steps(comparison)
    if rows is None:
        return

    fewer, more = rows
    yield (
        f"{full_name(fewer)} takes fewer steps per worker than {full_name(more)} "
        f"({format_steps(steps_per_worker(fewer))} against {format_steps(steps_per_worker(more))})."
    )

    short, long = map(curve_of, rows)
    measure = fewer.block.measure
    equal = at_equal_steps(short, long, measure) if short and long else None
    if equal is None:
        return

    steps = format_steps(equal.steps)
    period = f"In their first {steps} steps" if measure == MEAN_DISTANCE else f"After {steps} steps"
    one, other = format_score(equal.fewer), format_score(equal.more)
    name = "distance" if measure in DISTANCES else "score"
    if one == other:
        yield f"{period}, both have the {name} {one}."
    else:
        yield f"{period}, their {name}s are {one} and {other}."


def about_distances_at_equal_scores(comparison: Comparison) -> Iterator[str]:
    """Give the widest range of the mean distances among arms, or the values of one, with nearly the best score."""
    blocks = comparison.trends if len(comparison.trends) == 1 else comparison.blocks
    ranges = [extremes for block in blocks if (extremes := distance_extremes(block))]
    if not ranges:
        return

    rows = max(ranges, key=lambda rows: rows[1].median(MEAN_DISTANCE) / rows[0].median(MEAN_DISTANCE))
    block = rows[0].block
    lowest, highest = (f"{format_score(row.median(MEAN_DISTANCE))} in {quoted(*row)}" for row in rows)
    where = f" (with {conditions_in_words([block])})" if block.conditions else ""

    # The table then has a smaller distance than the range, so the sentence must say what it covers.
    distances = [row.median(MEAN_DISTANCE) for row in rows_of([block])]
    has_agreeing_arm = any(each == 0 for each in distances)
    subject = "the nonzero mean distances" if has_agreeing_arm else "mean distances"
    yield f"With scores equal within {EQUAL_SCORES:.0%}, {subject} range from {lowest} to {highest}{where}."


def about_unequal_rates(comparison: Comparison) -> Iterator[str]:
    by_rate = unequal_rates(comparison)
    rates = [f"{truncated_yaml(rate)} in {names_of(comparison, rows)}" for rate, rows in by_rate.items()]
    if rates:
        yield f"The learning rates differ: {join_truncated(rates, '; ')}."


def about_far_workers(comparison: Comparison) -> Iterator[str]:
    phrases_by_worker: dict[int, list[str]] = {}
    for row in far_rows(comparison):
        assert row.diagnostics.far_worker is not None
        worker, factor = row.diagnostics.far_worker
        if is_in_table(row, worker, MEAN_DISTANCE) and len(comparison.rows) <= MAX_ROWS:
            continue
        phrases = phrases_by_worker.setdefault(worker, [])
        reference = "" if phrases else " as far from x̄ as the others"
        phrases.append(f"{format_factor(factor)}{reference} in {full_name(row)}")

    for worker, phrases in phrases_by_worker.items():
        yield f"Worker {worker} is on average {joined_names(phrases)}."
