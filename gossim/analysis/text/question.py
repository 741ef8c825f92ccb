"""Say which part of a scenario's question the answer sets aside, and what its metric leaves out."""

from __future__ import annotations

import math
from collections.abc import Iterator

from ...base.formatting import joined_names
from ..comparisons.comparison import Comparison
from ..comparisons.ranked_arms import RankedArms
from ..measures.final_measures import SPENT_TO_TARGET
from ..measures.summary import SPENT
from .across_values import of_blocks
from .names import full_name, measure_words, quoted
from .results import format_value

NOTABLE_AVERAGE = 1.1
"""A note gives what is spent with the final average if that is this many times as much."""

MAX_NAMED = 3


def unanswered(comparison: Comparison) -> Iterator[str]:
    """Yield a sentence for the `metric` and for the `baseline`, if the answer cannot follow them."""
    metric = comparison.scenario.metric
    if metric and comparison.metric is None and not comparison.blocks[0].tasks.has_gradients:
        yield f"This run has no gradients, so it cannot compare the arms by {metric}."
    if comparison.scenario.baseline:
        yield from of_blocks(comparison, _about_baseline)


def _about_baseline(block: RankedArms) -> Iterator[str]:
    baseline = block.baselines.stated
    name = block.scenario.baseline
    if baseline is None and block.controls:
        yield f"With the controls, the strongest baseline replaces {name}."
    elif baseline is None:
        yield f"These results have no arm {name}, so gossim chooses the baseline."
    elif block.tasks.lacking(block.measure, baseline):
        measure = measure_words(block.measure, block.scenario)
        yield f"The baseline {quoted(block, baseline)} has no {measure}, so no arm can be compared with it."


def winner_with_average(block: RankedArms) -> Iterator[str]:
    """Name the arm that leads with the final average, if a measure without it has another winner."""
    with_average = dict(SPENT.values()).get(block.measure)
    if with_average not in block.tasks.rows:
        return

    arms = [arm for arm in block.order if arm not in block.tasks.disqualified]
    totals = {arm: total for arm in arms if math.isfinite(total := block.median(arm, with_average))}
    if not totals or block.order[0] not in totals:
        return
    first = block.order[0]
    best = min(totals, key=totals.__getitem__)
    best_total, first_total = (format_value(block, totals[arm]) for arm in (best, first))
    if best_total != first_total:
        against = f"against {first_total} for {quoted(block, first)}"
        yield f"With the final average, the arm {quoted(block, best)} leads with {best_total}, {against}."


def about_target(comparison: Comparison) -> Iterator[str]:
    """Say that the metric ignores the target, or that it omits a notable final average."""
    metric = comparison.metric
    target = comparison.scenario.target
    if metric is None or target is None:
        return
    if metric not in SPENT_TO_TARGET and not comparison.scenario.stops_at_target:
        yield f"This comparison does not use the target, {target.goal_words}."

    with_average = {names[0]: names[1] for column, names in SPENT.items() if column != "time_s"}.get(metric)
    if with_average is None:
        return
    totals = {row: row.median(with_average) for row in comparison.rows}
    notable = [row for row, total in totals.items() if NOTABLE_AVERAGE * row.value < total < math.inf]
    if notable:
        amounts = joined_names(
            [f"{format_value(row.block, totals[row])} in {full_name(row)}" for row in notable[:MAX_NAMED]]
        )
        yield f"A final average raises the {measure_words(metric)} to {amounts}; {with_average} includes it."
