"""The remarks on a comparison of consensus distances: unequal steps, unequal learning rates, and far workers."""

from __future__ import annotations

from collections.abc import Iterator

from ...columns import MEAN_DISTANCE
from ...formatting import format_score, join_truncated, joined_names
from ...schema.violations import truncated_yaml
from ..comparisons.comparison import Comparison
from ..comparisons.distances import at_equal_steps, far_rows, most_unequal_steps, steps_per_worker, unequal_rates
from .names import full_name, names_of
from .results import format_factor, format_steps


def about_unequal_steps(comparison: Comparison) -> Iterator[str]:
    """Give the steps of the pair in which they differ most, and its distances at equal work."""
    rows = most_unequal_steps(comparison)
    if rows is None:
        return

    fewer, more = rows
    yield (
        f"{full_name(fewer)} takes fewer steps per worker than {full_name(more)} "
        f"({format_steps(steps_per_worker(fewer))} against {format_steps(steps_per_worker(more))})."
    )

    assert fewer.diagnostics.distance_curve is not None
    assert more.diagnostics.distance_curve is not None
    measure = fewer.block.measure
    equal = at_equal_steps(fewer.diagnostics.distance_curve, more.diagnostics.distance_curve, measure)
    if equal is None:
        return

    steps = format_steps(equal.steps)
    period = f"In their first {steps} steps" if measure == MEAN_DISTANCE else f"After {steps} steps"
    one, other = format_score(equal.fewer), format_score(equal.more)
    if one == other:
        yield f"{period}, both have the distance {one}."
    else:
        yield f"{period}, their distances are {one} and {other}."


def about_unequal_rates(comparison: Comparison) -> Iterator[str]:
    by_rate = unequal_rates(comparison)
    rates = [f"{truncated_yaml(rate)} in {names_of(comparison, rows)}" for rate, rows in by_rate.items()]
    if rates:
        yield f"The learning rates differ, and a higher one increases the distance: {join_truncated(rates, '; ')}."


def about_far_workers(comparison: Comparison) -> Iterator[str]:
    phrases_by_worker: dict[int, list[str]] = {}
    for row in far_rows(comparison):
        assert row.diagnostics.far_worker is not None
        worker, factor = row.diagnostics.far_worker
        phrases = phrases_by_worker.setdefault(worker, [])
        reference = "" if phrases else " as far from x̄ as the others"
        phrases.append(f"{format_factor(factor)}{reference} in {full_name(row)}")

    for worker, phrases in phrases_by_worker.items():
        yield f"Worker {worker} is on average {joined_names(phrases)}."
