"""The headline on final scores whose runs differ in length."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from ...formatting import format_ratio, joined
from ..comparisons.pair import Outcome, Pair
from ..measures.durations import are_unequal, work_done
from .equal_work import about_durations
from .scores import Scores, words

MAX_LISTED = 5
"""Of more numbers than this, a sentence gives only the range."""


class Claim(NamedTuple):
    """What the sentence on a pair says about its durations.

    Attributes:
        work: The work that both arms have done, or None if it differs.
        winner_is_slower: Whether the arm with the better median has the longer runs.
    """

    work: str | None
    winner_is_slower: bool


def claim_of(scores: Scores, pair: Pair) -> Claim | None:
    """Return the claim of a pair, or None if it has no durations. Pairs with equal claims can share a sentence."""
    if pair.durations is None:
        return None
    limits = {work_done(scores.scenario.arms[name], scores.rows(name)["time_s"].max()) for name in pair.names}
    is_equal = len(limits) == 1 and not are_unequal(scores.work(pair.names)) and not scores.comparison.has_stopped_tasks
    return Claim(limits.pop() if is_equal else None, pair.durations.longer == pair.winner)


def verdict_with_durations(scores: Scores, pairs: Sequence[Pair], where: str = "", untested: str = "") -> list[str]:
    """Return the verdict on pairs with the same arms, outcome and claim.

    Args:
        scores: The scores to which the first pair belongs.
        pairs: The pairs, which have durations.
        where: Their varied values in words.
        untested: What follows the scores if there are too few seeds for a test.
    """
    first = pairs[0]
    claim = claim_of(scores, first)
    assert claim is not None
    assert first.durations is not None
    winner, loser = map(scores.quoted, (first.winner, first.loser))

    start = f"After {claim.work}" if claim.work else "At the end of the runs"
    if where:
        start += f" with {where}"
    measure = words(first.measure)
    best = listed_numbers([pair.winner_median for pair in pairs], scores.format_final)
    other = listed_numbers([pair.loser_median for pair in pairs], scores.format_final)
    ratios = listed_numbers([pair.durations.ratio for pair in pairs if pair.durations], format_factor)

    if first.outcome is Outcome.AHEAD:
        side = "lower" if first.winner_median < first.loser_median else "higher"
        time = (
            f"but takes {ratios} as long as {loser}"
            if claim.winner_is_slower
            else f"and {loser} takes {ratios} as long"
        )
        return [f"{start}, {winner} has the {side} {measure} ({best} against {other}), {time}."]

    if first.outcome is Outcome.SAME:
        verdict = f"{start}, {winner} and {loser} have the same {measure} ({best})."
    else:
        doubts = {Outcome.NOT_SIGNIFICANT: ", but the difference is not significant", Outcome.UNTESTED: untested}
        verdict = f"{start}, {winner} has {measure} {best}, against {other} for {loser}{doubts.get(first.outcome, '')}."
    if len(pairs) == 1:
        return [verdict, about_durations(scores.scenario, first.durations, scores.quoted)]
    slower, faster = map(scores.quoted, (first.durations.longer, first.durations.shorter))
    return [verdict, f"{slower} takes {ratios} as long as {faster}."]


def listed_numbers(numbers: Sequence[float], formatter: Callable[[float], str]) -> str:
    """Format one number per varied value: all of them, or only one if they look alike, or the range of many."""
    shown = [formatter(number) for number in numbers]
    if len(set(shown)) == 1:
        return shown[0]
    return (
        joined(shown)
        if len(shown) <= MAX_LISTED
        else f"between {formatter(min(numbers))} and {formatter(max(numbers))}"
    )


def format_factor(ratio: float) -> str:
    return f"{format_ratio(ratio)}×"
