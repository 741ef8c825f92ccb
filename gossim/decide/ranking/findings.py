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
from ...controls.names import BASELINES, WITHOUT_COMMUNICATION
from ...formatting import format_3_digits, round_significant
from ..study.score import FINAL_LOSS, SCORE, SCREENING, Score, Scores, order, search_key, search_order
from .leads import attribution, leads
from .rules import Rules, Stored


def format_time(score: Score) -> str:
    """Format an entrant's median time, or the reason why it has none."""
    if not score.spent:
        return "cannot run"
    middle = median(score.times_s)
    missed = int(np.isnan(score.times_s).sum())
    misses = f"not reached in {missed} of {len(score.times_s)}"
    if middle == math.inf:
        return misses
    if missed:
        return f"{format_3_digits(middle)} s ({misses})"
    return f"{format_3_digits(middle)} s"


def format_screening(screening: Score) -> str:
    """Format the time of an entrant's screening, or the final loss if it missed the target."""
    if not screening.spent:
        return "cannot run"
    time_s, _ = search_key(screening)
    if time_s == math.inf:
        return f"not reached, with loss {format_3_digits(screening.spent[FINAL_LOSS][0])}"
    return f"{format_3_digits(time_s)} s"


def places(standings: Sequence[Standing]) -> dict[str, int]:
    """Return 1 plus the number of lower medians, for each entrant with a finite median."""
    medians = {each.arm: round_significant(each.median, 9) for each in standings if each.median < math.inf}
    return {name: 1 + sum(other < own for other in medians.values()) for name, own in medians.items()}


def headline(scores: Scores) -> str:
    """Name the entrant with the lowest median, and count those against which its lead is unresolved."""
    standings = order(scores)
    if not places(standings):
        return "No algorithm reaches the target in most seeds."
    first, *others = standings
    level = [each.arm for each in others if each.verdict and each.verdict.outcome == "unresolved"]
    text = f"{first.arm} has the lowest median, {format_time(scores[first.arm])}."
    if level:
        return (
            f"{text} It does not differ significantly from {len(level)} of the {len(others)} others that ran in full."
        )
    if others:
        return f"{text} All others that ran in full are significantly slower."
    return text


def control_times(scores: Scores) -> str:
    """Give the times of the fastest baseline and of the trivial controls, or nothing if there are none."""
    ranked = [each.arm for each in order(scores)]
    names = [name for name in ranked if name in BASELINES][:1]
    names += [name for name in WITHOUT_COMMUNICATION if name in ranked]
    times = [f"{name} {format_time(scores[name])}" for name in names]
    return f"Controls: {', '.join(times)}." if times else ""


def warning(scores: Scores) -> str:
    """Warn unless some entrant is shown to beat both controls that do not communicate."""

    def compare(name: str, control: str, comparisons: int) -> Verdict:
        return compare_times(scores[name].times(), scores[control].times(), comparisons)

    found = against_controls([each.arm for each in order(scores)], WITHOUT_COMMUNICATION, compare)
    if found.winners or not found.verdicts:
        return ""
    soonest = next(iter(found.verdicts))
    unbeaten = " or ".join(found.unbeaten(soonest))
    return f"No algorithm is shown to beat {unbeaten}, so this benchmark cannot tell the algorithms apart."


def against_baselines(scores: Scores) -> str:
    """Say which entrants are shown to beat the best baseline, and give the lead of the fastest."""
    found = leads(scores)
    if found is None:
        return ""
    text = f"No algorithm is shown to beat {found.control}"
    if found.winners:
        verb = "is" if len(found.winners) == 1 else "are"
        text = f"{_listed(found.winners)} {verb} shown to beat {found.control}"
    name, lead = next(iter(found.verdicts.items()))
    if not 0 < lead.estimate < math.inf:
        return f"{text}."
    interval = "" if math.isnan(lead.low) else f" (95% interval {lead.low:.2f} to {lead.high:.2f})"
    return f"{text}; {name} is {lead.estimate:.2f} times as fast as this control{interval}."


def effect_of_cause(scores: Scores, ablation: Scores, cause: str) -> str:
    """Say how much of the fastest algorithm's lead is due to the cause that the `ablation` lacks."""
    here = leads(scores)
    if here is None:
        return ""
    found = attribution(scores, ablation)
    if found is None:
        return f"The effect of {cause} is not measured: that needs finite medians with and without the cause."
    text = f"Without {cause}, {found.entrant} is {found.without_cause:.2f} times as fast as the best control"
    if found.best_without_cause > found.without_cause:
        text += f", and the fastest algorithm {found.best_without_cause:.2f} times"
    if found.entrant not in here.winners:
        return f"{text}. With no significant speedup, nothing is attributed to {cause}."
    if not found.is_resolved:
        return f"{text}. The change is not significant, so nothing is attributed to {cause}."
    factor = found.with_cause / found.without_cause
    return f"{text}. So for {found.entrant}, a factor of {factor:.2f} is attributed to {cause}."


def summary(rules: Rules, stored: Stored, benchmark: str) -> list[str]:
    """Return the main sentences about a benchmark."""
    scores = stored[SCORE][benchmark]
    texts = [headline(scores), control_times(scores), warning(scores), against_baselines(scores)]
    for other, cause in rules.ablations(benchmark).items():
        texts.append(effect_of_cause(scores, stored[SCORE][other], cause))
    absent = [name for name in rules.not_entered(benchmark) if name not in scores]
    if absent:
        texts.append(f"To save time, {_listed(absent)} did not run here.")
    return [text for text in texts if text]


def screening_quality(rules: Rules, stored: Stored, benchmark: str) -> Iterator[str]:
    """Yield sentences on how well the screening predicted the final order."""
    screenings = stored[SCREENING][benchmark]
    times_s = {each.arm: each.median for each in order(stored[SCORE][benchmark]) if rules.is_screened(each.arm)}
    selected = rules.finalists_among(screenings)
    finalists = [name for name in times_s if name in selected]
    correlation = _rank_correlation(
        [search_key(screenings[name]) for name in finalists], [(times_s[name],) for name in finalists]
    )
    if not math.isnan(correlation):
        screened = list(filter(rules.is_screened, search_order(screenings)))
        fastest = next(iter(times_s))
        yield (
            f"The rank correlation is {correlation:.2f} among {len(finalists)} selected algorithms. The fastest, "
            f"{fastest}, had place {screened.index(fastest) + 1} of {len(screened)} in the screening."
        )
    yield from _order_within_families(finalists, screenings, times_s)
    ratios = {}
    for name in (name for name in times_s if name not in selected):
        rivals_s = [times_s[rival] for rival in finalists if ALGORITHMS[rival].family == ALGORITHMS[name].family]
        if rivals_s and 0 < min(rivals_s) < math.inf:
            ratios[name] = times_s[name] / min(rivals_s)
    if ratios:
        text = _listed([f"{name} {ratio:.2f}" for name, ratio in ratios.items()])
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
        text = _listed([f"{count} {outcome}" for outcome, count in counts.items()])
        yield f"Of the pairs of selected algorithms within a family, {text}."


def _rank_correlation(first: Sequence[tuple[float, ...]], second: Sequence[tuple[float, ...]]) -> float:
    """Return Spearman's correlation of two lists of sort keys, or NaN for fewer than three or a constant list."""
    if len(first) < 3 or len(set(first)) == 1 or len(set(second)) == 1:
        return math.nan
    ranks = [[sum(other < key for other in keys) + keys.count(key) / 2 for key in keys] for keys in (first, second)]
    return statistics.correlation(ranks[0], ranks[1])


def _listed(names: Sequence[str]) -> str:
    return " and ".join([", ".join(names[:-1]), names[-1]]) if len(names) > 1 else names[0]


def further(scores: Scores) -> Iterator[str]:
    """Yield sentences on the bytes sent, and on the power of the comparisons."""
    standings = order(scores)
    yield from _fewest_bytes(scores, standings)
    yield from _seeds_for_factor(scores, standings)


def _fewest_bytes(scores: Scores, standings: Sequence[Standing]) -> Iterator[str]:
    times = {each.arm: each.median for each in standings}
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
    least, most = seeds_range(float(np.median(known)), seeds, 1.5, math.comb(len(standings), 2))
    if not least:
        return
    count = str(least) if least == most else f"{least} to {most or f'over {MAX_SEEDS:,}'}"
    yield (
        f"At the median variation of these times, {count} seeds detect a true factor of 1.5 four times in five. "
        f"This benchmark has {seeds}."
    )
