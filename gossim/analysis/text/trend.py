"""The headline that follows each arm along a varied key."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from ...base.formatting import joined
from ...scenario.vary import edge
from ..comparisons.pair import Pair, PairStatus
from ..comparisons.ranked_arms import durations_differ, rows_of
from ..comparisons.trends import Trend
from .names import (
    goal_words,
    measure_words,
    plain_names,
    quoted,
    short_label,
    the_goal,
    values_in_words,
)
from .results import MAX_LISTED, at_floor, describe_lack, describe_results, format_result
from .verdicts import wording_of

MAX_ARMS = 3
MAX_TRENDS = 6
"""The headline has a sentence for this many arms, and for this many of their values of a second key."""


def about_trends(trends: Sequence[Trend]) -> Iterator[str]:
    """Yield the results of each arm along its key, with the doubts about their order."""
    competing = [trend for trend in trends if trend.can_compete] or [trend for trend in trends if trend.usable]
    arms = list(dict.fromkeys(trend.arm for trend in competing))[:MAX_ARMS]
    shown = [trend for trend in competing if trend.arm in arms][:MAX_TRENDS]

    # A doubt that all share is stated once.
    doubts = {trend: list(_doubts(trend)) for trend in shown}
    is_common = len(shown) > 1 and len(set(map(tuple, doubts.values()))) == 1
    for trend in shown:
        own_doubts = [] if is_common else doubts[trend]
        yield " ".join([*_results(trend), *own_doubts, *_best_setting(trend)])
    if is_common and doubts[shown[0]]:
        yield " ".join(doubts[shown[0]])

    if omitted := [rows_of([trend])[0] for trend in competing if trend not in shown]:
        yield f"The table has further results of {plain_names(omitted)}."


def _results(trend: Trend) -> Iterator[str]:
    """Yield a sentence on the values that have a result, and one for each reason why others have none."""
    goal = goal_words([row.block for row in trend.results.values()])
    converged = [name for name in trend.usable if name in trend.converged]
    numbers = [name for name in trend.usable if name not in converged]
    predicates: dict[str, list[str]] = {}
    if len(numbers) > MAX_LISTED:
        yield _range(trend, numbers, goal)
    elif numbers:
        predicates[describe_results([trend.results[name] for name in numbers], goal)] = numbers

    if converged:
        predicates[at_floor(trend.measure)] = converged
    for name, row in trend.results.items():
        if name not in trend.usable:
            predicates.setdefault(describe_lack(row, the_goal(trend) if numbers else goal), []).append(name)

    for predicate, names in predicates.items():
        start = f"With {_values(trend, names)}," if trend.key else "The arm"
        yield f"{start} {_subject(trend)} {predicate}."


def _range(trend: Trend, names: Sequence[str], goal: str) -> str:
    ascending = sorted(names, key=lambda name: trend.results[name].value)
    ends = {name: trend.results[name] for name in (ascending[0], ascending[-1])}
    with_durations = durations_differ(list(ends.values()))

    phrases = []
    for name, row in ends.items():
        duration = f" after {trend.scenario.format_time(row.duration_s)}" if with_durations else ""
        phrases.append(f"{_values(trend, [name])} ({format_result(row, row.value)}{duration})")
    measure = f"time to {goal}" if trend.is_timed else measure_words(trend.measure, trend.scenario)
    return f"The arm {_subject(trend)} has its lowest {measure} with {phrases[0]}, and its highest with {phrases[1]}."


def _doubts(trend: Trend) -> Iterator[str]:
    """Say where the order that `_results` states is untested, or not supported by the seeds."""
    if len(trend.usable) < 2 or not trend.can_compete:
        return
    if not trend.is_comparable:
        yield "These results cannot be compared, because their seeds or the meaning of the measure differ."
        return

    pairs = [trend.extremes()] if len(trend.usable) > MAX_LISTED else trend.listed_pairs()
    for status in dict.fromkeys(pair.status for pair in pairs):
        alike = [pair for pair in pairs if pair.status is status]
        if len(alike) == len(pairs) > 1:
            values = "any two neighbouring values" if trend.is_numeric else "these values"
        else:
            values = ", or ".join(_labels(trend, pair) for pair in alike)
        if sentence := wording_of(trend, alike[0]).reservation(values):
            yield sentence

    # Small steps can add up to a clear difference.
    if len(pairs) > 1 and not any(pair.is_significant for pair in pairs) and trend.extremes().is_significant:
        yield f"But {_labels(trend, trend.extremes())} differ significantly."


def _best_setting(trend: Trend) -> Iterator[str]:
    pair = trend.best_setting() if trend.can_compete else None
    if pair is None or pair.status in (PairStatus.SAME, PairStatus.CONVERGED):
        return

    wording = wording_of(trend, pair)
    best, runner_up = (_values(trend, [name]) for name in (pair.winner, pair.loser))
    basis = " after its longer runs" if pair.durations and pair.durations.longer == pair.winner else ""
    if side := edge(list(trend.values.values()), trend.values[pair.winner]):
        best = f"{best}, the {side} value tried"
    yield f"The best median{basis} is that of {best}, before {runner_up}{wording.doubt}."


def _subject(trend: Trend) -> str:
    name = quoted(trend, trend.arms[0], with_setting=False)
    others = [values_in_words(key, [value], with_arm=False) for key, value in trend.conditions.items()]
    return f"{name} (with {joined(others)})" if others else name


def _values(trend: Trend, names: Iterable[str]) -> str:
    assert trend.key is not None
    return values_in_words(trend.key, [trend.values[name] for name in names], with_arm=False)


def _labels(trend: Trend, pair: Pair) -> str:
    assert trend.key is not None
    return joined([short_label(trend.key, trend.values[name]) for name in sorted(pair.names)])
