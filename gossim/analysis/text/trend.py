"""The headline of a varied run or a sweep, which follows one contender across the values."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby, permutations
from typing import NamedTuple

from ...formatting import counted, format_score, joined, joined_names
from ..comparisons.pair import Outcome, Pair
from ..measures.durations import are_unequal, needs_durations
from .scores import Row, Scores, conditions_in_words, rows_of, words
from .unequal_durations import MAX_LISTED, claim_of, format_factor, listed_numbers, verdict_with_durations

MAX_SENTENCES = 3
"""A headline that would need more sentences gives only the largest leads."""

UNTESTED = " (untested)"

LEADS = (Outcome.AHEAD, Outcome.EXACT)
WITHOUT_WINNER = (Outcome.CONVERGED, Outcome.SAME, Outcome.NOT_SIGNIFICANT, Outcome.BOTH_MISSED, Outcome.MET_AT_START)
NAMING_THE_TARGET = {*Outcome} - {Outcome.FAILED, Outcome.UNTRAINED, Outcome.MET_AT_START, Outcome.TOO_SHORT}

COUNTED = {
    Outcome.FAILED: "a task failed",
    Outcome.UNTRAINED: "an arm did not learn",
    Outcome.MET_AT_START: "the target is met before the first step",
    Outcome.CONVERGED: "both arms converge",
    Outcome.TOO_SHORT: "the runs are too short",
    Outcome.BOTH_MISSED: "neither arm has a result",
    Outcome.SAME: "the arms tie",
    Outcome.UNTESTED: "the difference is untested",
    Outcome.NOT_SIGNIFICANT: "the difference is not significant",
}
"""The words for the outcomes that a long headline only counts."""

MISSES = {"missed": "misses {}", "unconfirmed": "has not yet held {}", "": "has no result"}


class Step(NamedTuple):
    """The `scores` of a block, and the `pair` that the headline has of it, or None if no arms can be compared."""

    scores: Scores
    pair: Pair | None


def followed_pairs(blocks: Sequence[Scores]) -> list[Step]:
    """Return the headline's pair of each block. The contender is the arm that most blocks would put first alone."""
    firsts = [each.entrants[each.headline_pairs[0].names[0]].arm for each in blocks if each.headline_pairs]
    contender = max(firsts, key=firsts.count, default=None)
    return [Step(scores, _pair_with(scores, contender)) for scores in blocks]


def _pair_with(scores: Scores, contender: str | None) -> Pair | None:
    """Compare the contender's best entrant with its baseline. If it is the baseline, the block's own pair serves."""
    arms = list(dict.fromkeys([*scores.order, *scores.arms]))
    best = next((name for name in arms if scores.entrants[name].arm == contender), None)
    if pair := best and scores.against_baseline(best):
        return pair

    # Arms that have not learned are in no contest.
    different = (names for names in permutations(arms, 2) if len({scores.entrants[name].arm for name in names}) > 1)
    pairs = (*scores.headline_pairs, *(scores.pair(*names) for names in different if not scores.headline_pairs))
    return next((pair for pair in pairs if pair and len({scores.entrants[name].arm for name in pair.names}) > 1), None)


def headline(blocks: Sequence[Scores], steps: Sequence[Step]) -> list[str]:
    """Return the sentences of the headline, given the `followed_pairs`."""
    if len({entrant.arm for scores in blocks for entrant in scores.entrants.values()}) == 1:
        return list(_about_one_arm(blocks))

    groups = [list(group) for _, group in groupby(steps, key=_statement)]
    if len(groups) > MAX_SENTENCES:
        return list(_largest_leads(steps))

    # Only the first sentence that compares two arms spells out the target.
    first = next((group for group in groups if group[0].pair and group[0].pair.outcome in NAMING_THE_TARGET), None)
    return [" ".join(_sentences(group, names_target=group is first)) for group in groups]


def _statement(step: Step) -> object:
    """Return what the sentence on a block says, apart from its numbers and its conditions."""
    scores, pair = step
    if pair is None:
        return None
    arms = [scores.quoted(name) for name in (pair.winner, pair.loser)]
    if pair.outcome in WITHOUT_WINNER and not pair.durations:
        arms.sort()
    return (
        arms,
        math.isinf(pair.ratio),
        pair.outcome,
        claim_of(scores, pair),
        _troubles(scores, pair),
        _has_converged(Row(scores, pair.winner)),
    )


def _has_converged(row: Row) -> bool:
    return row.name in row.scores.comparison.converged(row.scores.measure)


def _troubles(scores: Scores, pair: Pair, target: str = "the target") -> str:
    """Say what keeps the arms of a pair from a comparison, or return an empty string."""
    if pair.outcome is Outcome.FAILED:
        return f"{scores.named(filter(scores.comparison.has_failed, pair.names))} failed"
    if pair.outcome is Outcome.UNTRAINED:
        untrained = scores.comparison.untrained
        return joined([f"{scores.quoted(name)} {untrained[name]}" for name in pair.names if name in untrained])
    if pair.outcome is Outcome.MISSED:
        reason = scores.why_no_median(pair.loser)
        return f"{scores.quoted(pair.loser)} {MISSES.get(reason, reason).format(target)}"
    return ""


def _sentences(group: Sequence[Step], names_target: bool) -> list[str]:
    """Describe neighbouring blocks with the same `_statement`."""
    scores, pair = group[0]
    where = _where([step.scores for step in group])
    pairs = [step.pair for step in group if step.pair]
    if pair and pair.durations and not _has_converged(Row(scores, pair.winner)):
        return verdict_with_durations(scores, pairs, where, UNTESTED)

    clause = _clause(group, names_target) if pair else "no two arms can be compared"
    return [f"With {where or 'the best settings'}, {clause}."]


def _where(blocks: Sequence[Scores]) -> str:
    if len(blocks) <= MAX_LISTED:
        return conditions_in_words(blocks)
    first, last = (conditions_in_words([scores]) for scores in (blocks[0], blocks[-1]))
    return f"{first}, and the next {len(blocks) - 1} {_noun(blocks[0])}s up to {last}"


def _noun(scores: Scores) -> str:
    return "value" if len(scores.conditions) == 1 else "point"


def _clause(group: Sequence[Step], names_target: bool) -> str:
    scores, pair = group[0]
    assert pair is not None
    pairs = [step.pair for step in group if step.pair]
    winner, loser = map(scores.quoted, (pair.winner, pair.loser))
    both = scores.named(name for name in scores.arms if name in pair.names)
    goal = _goal([step.scores for step in group]) if names_target else "the target"
    to_target = f" in the time to {goal}" if names_target and pair.is_timed else ""
    measure = words(pair.measure)

    match pair.outcome:
        case Outcome.FAILED | Outcome.UNTRAINED:
            return _troubles(scores, pair)
        case Outcome.MET_AT_START:
            return COUNTED[pair.outcome]
        case Outcome.CONVERGED:
            return f"{both} both converge, up to rounding errors"
        case Outcome.TOO_SHORT:
            return f"a comparison with {winner} needs longer runs of {loser} (raise `until`)"
        case Outcome.BOTH_MISSED:
            return f"neither {winner} nor {loser} {f'reaches {goal}' if pair.is_timed else 'has a result'}"
        case Outcome.MISSED:
            rows = [Row(step.scores, step.pair.winner) for step in group if step.pair]
            return f"{winner} {_results(rows, goal)}, and {_troubles(scores, pair, 'it')}"
        case Outcome.NOT_SIGNIFICANT:
            return f"{both} do not differ significantly{to_target if pair.is_timed else f' in {measure}'}"
        case Outcome.SAME:
            return f"{both} reach {goal} equally fast" if pair.is_timed else f"{both} have the same {measure}"

    is_untested = pair.outcome is Outcome.UNTESTED
    if _has_converged(Row(scores, pair.winner)):
        other = listed_numbers([each.loser_median for each in pairs], format_score)
        return f"{winner} converges, whereas {loser} ends at {measure} {other}{UNTESTED if is_untested else ''}"
    if math.isinf(pair.ratio):
        return f"{loser} completes no step, unlike {winner}"
    if pair.compares_speeds:
        ratios = listed_numbers([each.ratio for each in pairs], format_factor)
        return f"{winner} is {ratios} as fast as {loser}{to_target}{UNTESTED if is_untested else ''}"
    best = listed_numbers([each.winner_median for each in pairs], scores.format_final)
    other = listed_numbers([each.loser_median for each in pairs], scores.format_final)
    side = "lower" if pair.winner_median < pair.loser_median else "higher"
    return f"{winner} has a {side} {measure} than {loser} ({best} against {other}{', untested' if is_untested else ''})"


def _goal(blocks: Sequence[Scores]) -> str:
    goals = {scores.scenario.target.goal_words for scores in blocks if scores.scenario.target}
    return goals.pop() if len(goals) == 1 else "the target"


def _results(rows: Sequence[Row], goal: str) -> str:
    """Return a predicate with the finite medians of one arm at several values."""
    scores = rows[0].scores
    values = [row.median(scores.measure) for row in rows]
    if scores.is_timed:
        return f"reaches {goal} in {listed_numbers(values, scores.scenario.format_time)}"
    result = f"has {words(scores.measure)} {listed_numbers(values, format_score)}"
    if not _need_durations(rows):
        return result
    durations_s = [row.scores.comparison.duration_s(row.name) for row in rows]
    return f"{result}, after {listed_numbers(durations_s, scores.scenario.format_time)}"


def _need_durations(rows: Sequence[Row]) -> bool:
    has_limit = any(needs_durations(scores.scenario, scores.measure) for scores, _ in rows)
    return has_limit and are_unequal(scores.comparison.duration_s(name) for scores, name in rows)


def _largest_leads(steps: Sequence[Step]) -> Iterator[str]:
    """Give each arm's largest lead, and count the other outcomes. Untested leads stand in if there are no others."""
    outcomes = {step.pair.outcome for step in steps if step.pair}
    leading = LEADS if outcomes.intersection(LEADS) else (Outcome.UNTESTED,)
    leads: dict[str, list[Step]] = {}
    others: Counter[str] = Counter()
    for step in steps:
        scores, pair = step
        if pair is None:
            others["no two arms can be compared"] += 1
        elif pair.outcome in leading:
            leads.setdefault(scores.quoted(pair.winner, with_setting=False), []).append(step)
        elif pair.outcome is Outcome.BOTH_MISSED and pair.is_timed:
            others["both arms miss the target"] += 1
        else:
            others[COUNTED.get(pair.outcome) or _troubles(scores, pair)] += 1

    noun = _noun(steps[0].scores)
    scope = " where both arms have a result" if Outcome.MISSED in outcomes else ""
    for place, (arm, its_leads) in enumerate(leads.items()):
        sentences = _sentences([max(its_leads, key=_size_of_lead)], names_target=place == 0)
        if len(its_leads) > 1:
            sentences.append(f"This is the largest of the {len(its_leads)} leads of {arm}{scope}.")
        yield " ".join(sentences)
    if others:
        counts = [f"{outcome} at {counted(count, noun)}" for outcome, count in others.items()]
        yield f"{'Otherwise' if leads else 'In all'}, {joined(counts)}."


def _size_of_lead(step: Step) -> float:
    assert step.pair is not None
    return step.pair.ratio if step.pair.compares_speeds else abs(step.pair.winner_median - step.pair.loser_median)


def _about_one_arm(blocks: Sequence[Scores]) -> Iterator[str]:
    """List the results of a few conditions. Otherwise, name the best and the worst value."""
    if converged := list(filter(_has_converged, rows_of(blocks))):
        yield f"With {_values_of(converged)}, {_plain_name(converged[0])} converges, up to rounding errors."
    rows = [row for row in rows_of(blocks) if row not in converged]
    if not rows:
        return

    has_settings = any(row.scores.entrants[row.name].settings for row in rows)
    if (converged or not has_settings) and len(rows) <= MAX_LISTED and all(map(_has_result, rows)):
        yield f"With {_values_of(rows)}, {_plain_name(rows[0])} {_results(rows, _goal(blocks))}."
    elif has_settings and len(blocks) <= MAX_SENTENCES:
        yield from (_best_and_worst(list(group)) for _, group in groupby(rows, key=lambda row: row.scores))
    else:
        yield _best_and_worst(rows)


def _plain_name(row: Row) -> str:
    return row.scores.quoted(row.name, with_setting=False)


def _values_of(rows: Sequence[Row], with_conditions: bool = True) -> str:
    """Name the varied values of some rows of one arm."""
    if not any(row.scores.entrants[row.name].settings for row in rows):
        return conditions_in_words([row.scores for row in rows])
    values = []
    for scores, name in rows:
        conditions = conditions_in_words([scores]) if with_conditions else ""
        values.append(" at ".join(filter(None, [scores.entrants[name].setting_words, conditions])))
    return joined_names(values)


def _has_result(row: Row) -> bool:
    is_untrained = row.scores.is_timed and row.conduct.untrained
    return math.isfinite(row.median(row.scores.measure)) and not is_untrained


def _best_and_worst(rows: Sequence[Row]) -> str:
    def place(row: Row) -> tuple[object, ...]:
        return not _has_result(row), bool(row.conduct.untrained), row.scores.comparison.place(row.name, measure)

    measure = rows[0].scores.measure
    best, worst = min(rows, key=place), max(reversed(rows), key=place)
    scores = best.scores
    is_one_block = all(row.scores is scores for row in rows)
    where = conditions_in_words([scores]) if is_one_block else ""
    start = f"With {where}, " if where else "The arm "
    start += _plain_name(best)
    if not _has_result(best):
        return f"{start} has no usable result."
    if best == worst:
        return f"{start} {_results([best], _goal([scores]))}."

    pair = scores.pair(best.name, worst.name) if is_one_block else None
    is_doubtful = pair and pair.outcome in (Outcome.UNTESTED, Outcome.NOT_SIGNIFICANT)
    doubt = f", but {COUNTED[pair.outcome]}" if pair and is_doubtful else ""

    subject = f"time to {_goal([row.scores for row in rows])}" if scores.is_timed else words(measure)
    with_durations = _need_durations([best, worst])
    first, last = (
        f"{_values_of([row], not is_one_block)} ({_result_in_short(row, with_durations)})" for row in (best, worst)
    )
    return f"{start} has its best {subject} with {first}, and its worst with {last}{doubt}."


def _result_in_short(row: Row, with_duration: bool) -> str:
    scores, name = row
    value = row.median(scores.measure)
    if not _has_result(row):
        return row.conduct.untrained or scores.why_no_median(name) or "none"
    if scores.is_timed:
        return scores.scenario.format_time(value)
    duration = f" after {scores.scenario.format_time(scores.comparison.duration_s(name))}" if with_duration else ""
    return format_score(value) + duration
