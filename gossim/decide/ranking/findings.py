"""State in words what the scores on one benchmark show."""

from __future__ import annotations

import itertools
import math
import statistics
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from ...algorithms import ALGORITHMS
from ...analysis.comparisons.communication import against_controls
from ...analysis.comparisons.significance import MAX_SEEDS, Standing, Verdict, compare_times, seeds_range, spread
from ...analysis.measures.censored import median
from ...base.formatting import format_3_digits, round_significant
from ...scenario.controls.names import BASELINES, WITHOUT_COMMUNICATION
from ..study.score import FINAL_LOSS, SCORE, SCREENING, Score, Scores, order, search_key, search_order
from .leads import attribution, leads
from .rules import Rules, Stored


def format_time(score: Score) -> str:
    """Format an entrant's median time, or the reason why it has none."""
    if not score.spent:
        return "cannot run"

    median_s = median(score.times_s)
    missed = int(np.isnan(score.times_s).sum())
    misses = f"not reached in {missed} of {len(score.times_s)}"
    if median_s == math.inf:
        return misses
    if missed:
        return f"{format_3_digits(median_s)} s ({misses})"
    return f"{format_3_digits(median_s)} s"


def format_screening(screening: Score) -> str:
    """Format the time of an entrant's screening, or the final loss if it missed the target."""
    if not screening.spent:
        return "cannot run"
    time_s, _ = search_key(screening)
    if time_s == math.inf:
        return f"not reached, with loss {format_3_digits(screening.spent[FINAL_LOSS][0])}"
    return f"{format_3_digits(time_s)} s"


def places(standings: Sequence[Standing]) -> dict[str, int]:
    """Return the rank of each entrant with a finite median, starting at 1. Equal medians share a rank."""
    finite = [standing for standing in standings if standing.median < math.inf]
    medians = {standing.arm: round_significant(standing.median, 9) for standing in finite}
    return {name: 1 + sum(other_s < time_s for other_s in medians.values()) for name, time_s in medians.items()}


def headline(scores: Scores) -> str:
    """Name the entrant with the lowest median, and count those against which its lead is unresolved."""
    standings = order(scores)
    if not places(standings):
        return "No algorithm reaches the target in most seeds."

    first, *others = standings
    tied = [other.arm for other in others if other.verdict and other.verdict.outcome == "unresolved"]
    text = f"{first.arm} has the lowest median, {format_time(scores[first.arm])}."
    if tied:
        return f"{text} It does not differ significantly from {len(tied)} of the {len(others)} others that ran in full."
    if others:
        return f"{text} All others that ran in full are significantly slower."
    return text


def control_times(scores: Scores) -> str:
    """Give the times of the fastest baseline and of the trivial controls, or nothing if there are none."""
    ranked = [standing.arm for standing in order(scores)]
    names = [name for name in ranked if name in BASELINES][:1]
    names += [name for name in WITHOUT_COMMUNICATION if name in ranked]
    times = [f"{name} {format_time(scores[name])}" for name in names]
    return f"Controls: {', '.join(times)}." if times else ""


def warning(scores: Scores) -> str:
    """Warn unless some entrant is shown to beat both controls that do not communicate."""

    def compare(name: str, control: str, comparisons: int) -> Verdict:
        return compare_times(scores[name].times(), scores[control].times(), comparisons)

    comparison = against_controls([standing.arm for standing in order(scores)], WITHOUT_COMMUNICATION, compare)
    if comparison.winners or not comparison.verdicts:
        return ""
    soonest = next(iter(comparison.verdicts))
    unbeaten = " or ".join(comparison.unbeaten(soonest))
    return f"No algorithm is shown to beat {unbeaten}, so this benchmark cannot tell the algorithms apart."


def against_baselines(scores: Scores) -> str:
    """Say which entrants are shown to beat the best baseline, and give the lead of the fastest."""
    comparison = leads(scores)
    if comparison is None:
        return ""

    text = f"No algorithm is shown to beat {comparison.control}"
    if comparison.winners:
        verb = "is" if len(comparison.winners) == 1 else "are"
        text = f"{_join_with_and(comparison.winners)} {verb} shown to beat {comparison.control}"

    name, lead = next(iter(comparison.verdicts.items()))
    if not 0 < lead.estimate < math.inf:
        return f"{text}."
    interval = "" if math.isnan(lead.low) else f" (95% interval {lead.low:.2f} to {lead.high:.2f})"
    return f"{text}; {name} is {lead.estimate:.2f} times as fast as this control{interval}."


def effect_of_cause(scores: Scores, ablation: Scores, cause: str) -> str:
    """Say how much of the fastest algorithm's lead is due to the cause that the `ablation` lacks."""
    comparison = leads(scores)
    if comparison is None:
        return ""
    effect = attribution(scores, ablation)
    if effect is None:
        return f"The effect of {cause} is not measured: that needs finite medians with and without the cause."

    text = f"Without {cause}, {effect.entrant} is {effect.without_cause:.2f} times as fast as the best control"
    if effect.best_without_cause > effect.without_cause:
        text += f", and the fastest algorithm {effect.best_without_cause:.2f} times"

    if effect.entrant not in comparison.winners:
        return f"{text}. With no significant speedup, nothing is attributed to {cause}."
    if not effect.is_resolved:
        return f"{text}. The change is not significant, so nothing is attributed to {cause}."
    factor = effect.with_cause / effect.without_cause
    return f"{text}. So for {effect.entrant}, a factor of {factor:.2f} is attributed to {cause}."


def summary(rules: Rules, stored: Stored, benchmark: str) -> list[str]:
    """Return the main sentences about a benchmark."""
    scores = stored[SCORE][benchmark]
    texts = [headline(scores), control_times(scores), warning(scores), against_baselines(scores)]
    for other, cause in rules.ablations(benchmark).items():
        texts.append(effect_of_cause(scores, stored[SCORE][other], cause))
    return [text for text in texts if text]


def screening_quality(rules: Rules, stored: Stored, benchmark: str) -> Iterator[str]:
    """Yield sentences on how well the screening predicted the final order."""
    screenings = stored[SCREENING][benchmark]
    standings = order(stored[SCORE][benchmark])
    times_s = {standing.arm: standing.median for standing in standings if rules.is_screened(standing.arm)}
    selected = rules.finalists_among(screenings)
    finalists = [name for name in times_s if name in selected]
    eliminated = [name for name in times_s if name not in selected]

    screening_keys = [search_key(screenings[name]) for name in finalists]
    final_keys = [(times_s[name],) for name in finalists]
    correlation = _rank_correlation(screening_keys, final_keys)
    if not math.isnan(correlation):
        screened = list(filter(rules.is_screened, search_order(screenings)))
        fastest = next(iter(times_s))
        yield (
            f"The rank correlation is {correlation:.2f} among {len(finalists)} selected algorithms. The fastest, "
            f"{fastest}, had place {screened.index(fastest) + 1} of {len(screened)} in the screening."
        )

    yield from _order_within_families(finalists, screenings, times_s)
    yield from _eliminated_against_finalists(eliminated, finalists, times_s)


def _eliminated_against_finalists(
    eliminated: Sequence[str], finalists: Sequence[str], times_s: Mapping[str, float]
) -> Iterator[str]:
    """Compare each eliminated algorithm that ran in full with the best finalist of its family."""
    ratios = {}
    for name in eliminated:
        rivals_s = [times_s[rival] for rival in finalists if ALGORITHMS[rival].family == ALGORITHMS[name].family]
        if rivals_s and 0 < min(rivals_s) < math.inf:
            ratios[name] = times_s[name] / min(rivals_s)

    if ratios:
        text = _join_with_and([f"{name} {ratio:.2f}" for name, ratio in ratios.items()])
        relative = "by their time relative to the best selected one of their family"
        yield f"Eliminated algorithms that ran in full, {relative}: {text}."


def _order_within_families(finalists: Sequence[str], screenings: Scores, times_s: Mapping[str, float]) -> Iterator[str]:
    """Count the pairs of finalists of one family that kept their order. The screening selects only within a family."""
    counts = {"kept their order": 0, "changed it": 0, "tied in one of the stages": 0}
    for first, second in itertools.combinations(finalists, 2):  # the first is no later in the final order
        if ALGORITHMS[first].family != ALGORITHMS[second].family:
            continue
        first_key = search_key(screenings[first])
        second_key = search_key(screenings[second])
        if first_key == second_key or math.isclose(times_s[first], times_s[second]):
            counts["tied in one of the stages"] += 1
        elif first_key < second_key:
            counts["kept their order"] += 1
        else:
            counts["changed it"] += 1

    if any(counts.values()):
        text = _join_with_and([f"{count} {outcome}" for outcome, count in counts.items()])
        yield f"Of the pairs of selected algorithms within a family, {text}."


def _rank_correlation(first: Sequence[tuple[float, ...]], second: Sequence[tuple[float, ...]]) -> float:
    """Return Spearman's correlation of two lists of sort keys, or NaN for fewer than three or a constant list."""
    if len(first) < 3 or len(set(first)) == 1 or len(set(second)) == 1:
        return math.nan
    return statistics.correlation(_midranks(first), _midranks(second))


def _midranks(keys: Sequence[tuple[float, ...]]) -> list[float]:
    """Return the rank of each key. Equal keys get the mean of their ranks."""
    return [sum(other < key for other in keys) + keys.count(key) / 2 for key in keys]


def _join_with_and(names: Sequence[str]) -> str:
    return " and ".join([", ".join(names[:-1]), names[-1]]) if len(names) > 1 else names[0]


def further(scores: Scores) -> Iterator[str]:
    """Yield sentences on the bytes sent, and on the power of the comparisons."""
    standings = order(scores)
    yield from _fewest_bytes(scores, standings)
    yield from _seeds_for_factor(scores, standings)


def _fewest_bytes(scores: Scores, standings: Sequence[Standing]) -> Iterator[str]:
    times = {standing.arm: standing.median for standing in standings}
    limit_s = min((times[name] for name in WITHOUT_COMMUNICATION if name in times), default=math.inf)
    sizes = {name: median(scores[name].sizes_bytes) for name, time_s in times.items() if time_s < limit_s}
    sizes = {name: size for name, size in sizes.items() if size}
    if not sizes:
        return

    name = min(sizes, key=sizes.__getitem__)
    among = "the algorithms that communicate"
    if limit_s < math.inf:
        among += f" and have a lower median time than {' and '.join(WITHOUT_COMMUNICATION)}"
    yield (
        f"Of {among}, {name} sends the fewest bytes: "
        f"{format_3_digits(sizes[name] / 1e6)} MB. Every algorithm is tuned for time, not for bytes."
    )


def _seeds_for_factor(scores: Scores, standings: Sequence[Standing]) -> Iterator[str]:
    """Say how many seeds detect a factor of 1.5 to the first entrant, at the median spread of the paired ratios."""
    ranked = [scores[name].times_s for name in places(standings)]
    spreads = [spread(times_s, ranked[0]) for times_s in ranked[1:]]
    known = [value for value in spreads if not math.isnan(value)]
    if not known:
        return

    seeds = len(ranked[0])
    comparisons = math.comb(len(standings), 2)
    least, most = seeds_range(float(np.median(known)), seeds, 1.5, comparisons)
    if not least:
        return

    if least == most:
        count = str(least)
    elif most:
        count = f"{least} to {most}"
    else:
        count = f"{least} to over {MAX_SEEDS:,}"
    yield (
        f"At the median variation of these times, {count} seeds detect a true factor of 1.5 four times in five. "
        f"This benchmark has {seeds}."
    )
