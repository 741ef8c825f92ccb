"""The first lines of the answer of a run: who wins, what undermines that, and the measured reason."""

from __future__ import annotations

import math
from collections.abc import Iterator

from ...columns import MEAN_DISTANCE
from ...formatting import counted, format_ratio, format_score, joined
from ..comparisons.coarse_probes import coarse_probes
from ..comparisons.pair import Outcome, Pair
from ..comparisons.speedups import about_factors
from ..measures.diagnosis import ABOUT_THE_TARGET
from ..measures.final_measures import RATES
from ..measures.throughput import THROUGHPUTS
from . import remarks
from .causes import where_time_went
from .converged import until_converged, wrong_values
from .equal_work import about_durations, about_equal_time, omitted_averages
from .scores import RunScores, Scores, words
from .sentences import further_sentences, why_untimed
from .unequal_durations import verdict_with_durations

HARMLESS_FOR_FACTORS = ("unfair_share", *ABOUT_THE_TARGET)
"""The kinds of findings beside which the two factors still explain a speedup."""

TIES = (Outcome.NOT_SIGNIFICANT, Outcome.SAME)


def lead(scores: RunScores, errors_follow: bool = False) -> list[str]:
    """Return the paragraphs above the table. With `errors_follow`, they do not quote the errors of failed tasks."""
    lines = list(_premises(scores))
    if not scores.order or not math.isfinite(scores.median(scores.order[0], scores.measure)):
        return [*lines, "No arm has a usable result.", *_diagnosis(scores, errors_follow)]

    if scores.headline_pairs:
        lines += [*_comparisons(scores), *_untrained_leader(scores)]
    else:
        best = scores.order[0]
        lines += [
            f"The arm {_result(scores, best)}.",
            *wrong_values(scores),
            *_coarse_probes(scores),
            *remarks.silence(scores, best),
        ]
        lines += [*_untrained_leader(scores), *_idle_time(scores)]
    lines += remarks.unconfirmed(scores)
    return [*lines, *_diagnosis(scores, errors_follow), *further_sentences(scores.comparison)]


def _comparisons(scores: RunScores) -> Iterator[str]:
    """Yield the verdicts on the headline's pairs, and the doubts and the reasons that concern the first."""
    pair, *further = scores.headline_pairs
    if pair.outcome is Outcome.CONVERGED:
        yield from _race_to_the_floor(scores)
    else:
        yield from _opening(scores, pair)
    yield from wrong_values(scores)
    if scores.has_unequal_durations:
        for other in further:
            yield from _verdicts(scores, other)
        yield from remarks.first_to_end(scores, pair)
        yield from omitted_averages(scores.comparison, scores.order, scores.final, scores.quoted)

    yield from remarks.too_few_seeds([scores])
    yield from _coarse_probes(scores)
    yield from remarks.worse_own_models(scores, pair)
    yield from remarks.unequal_probes(scores, pair)
    yield from remarks.differences(scores, pair)

    yield from _factors(scores, pair)
    yield from _idle_time(scores)
    yield from _other_arms(scores, pair)

    for other in further:
        if scores.has_unequal_durations:
            yield from remarks.differences(scores, other)
            yield from remarks.unequal_samples(scores, other)
        else:
            yield " ".join([*_verdicts(scores, other), *remarks.differences(scores, other)])


def _premises(scores: RunScores) -> Iterator[str]:
    scenario = scores.scenario
    tasks = len(scenario.arms) * scenario.repeats
    if len(scores.runs) < tasks:
        yield f"Only {len(scores.runs):,} of {counted(tasks, 'task')} finished."
    own_arms = scenario.arms.keys() - set(scores.controls)
    if scores.controls and own_arms and not any(map(scores.baselines.is_shared, own_arms)):
        yield "The controls use the shared cluster and task, which all your arms change: make their changes shared."
    if scores.order:
        yield from why_untimed(scores.comparison)


def _opening(scores: RunScores, pair: Pair) -> list[str]:
    """Return the main verdict. If the baseline is only the runner-up, add the worst arm, which shows the range."""
    verdict = _verdicts(scores, pair)
    rivals = scores.rivals(pair)
    rivals = [arm for arm in rivals if scores.median(arm, "bytes_sent")] or rivals  # beating silence says little
    if len(rivals) <= 2 or scores.synchronous.intersection(rivals):
        return verdict

    worst = rivals[-1]
    last = scores.against_baseline(worst)
    if last is None or last.outcome in TIES or not math.isfinite(last.median(worst)):
        return verdict
    if scores.comparison.sign(scores.measure) * (last.median(worst) - pair.loser_median) <= 0:
        return verdict
    if last.is_significant and not pair.is_significant:
        return [*_verdicts(scores, last), *verdict]
    return [*verdict, f"For comparison, the arm {_result(scores, worst)}."]


def _race_to_the_floor(scores: RunScores) -> Iterator[str]:
    """Say which of the arms that have converged was the first to reach a level above their floors."""
    race = until_converged(scores)
    if race.is_timed and race.headline_pairs:
        yield from _opening(race, race.headline_pairs[0])
    converged = [arm for arm in scores.order if arm in scores.comparison.converged(scores.measure)]
    yield f"{scores.named(converged)} converge up to rounding errors, so their final errors decide nothing."
    yield from remarks.too_few_seeds([race])


def _result(scores: Scores, arm: str) -> str:
    name = scores.quoted(arm)
    value = scores.median(arm, scores.measure)
    if scores.scenario.target and scores.is_timed:
        return f"{name} reaches {scores.scenario.target.goal_words} in {scores.scenario.format_time(value)}"
    if arm in scores.comparison.converged(scores.measure):
        floor = scores.conduct[arm].floors[scores.measure]
        when = f"{words(scores.measure)} {floor.level:g} in {scores.scenario.format_time(floor.time_s)}"
        return f"{name} converges up to rounding errors" + (f" (it reaches {when})" if floor.time_s < math.inf else "")
    if scores.final in THROUGHPUTS:
        return f"{name} takes {format_score(value)} {words(scores.final)}"
    if scores.final == MEAN_DISTANCE:
        has_one_interval = scores.median(arm, "time_s") <= scores.scenario.arms[arm].probe.grid.every_s
        doubt = " (from very few samples, so lower probe.every_s)" if has_one_interval else ""
        return f"{name} has a {words(MEAN_DISTANCE)} of {format_score(value)}{doubt}"
    result = f"{name} ends at {words(scores.final)} {scores.format_final(value)}"
    if scores.has_unequal_durations:
        return f"{result} after {scores.scenario.format_time(scores.comparison.duration_s(arm))}"
    return result


def _verdicts(scores: RunScores, pair: Pair) -> list[str]:
    if pair.durations is None or pair.winner in scores.comparison.converged(pair.measure):
        return [_verdict(scores, pair)]
    return [*verdict_with_durations(scores, [pair]), *about_equal_time(scores.comparison, pair, scores.quoted)]


def _verdict(scores: Scores, pair: Pair) -> str:
    rival = scores.quoted(pair.loser)
    if not math.isfinite(pair.winner_median):
        outcome = "reaches the target" if pair.is_timed else "has a result"
        return f"Neither {scores.quoted(pair.winner)} nor {rival} {outcome} in most seeds."

    start = f"The arm {_result(scores, pair.winner)}"
    format_time = scores.scenario.format_time
    if pair.outcome is Outcome.TOO_SHORT:
        ends = " and ".join(format_time(scores.median(arm, "time_s")) for arm in (pair.winner, pair.loser))
        return f"{start}, but a comparison with {rival} needs longer runs: they end at {ends}."
    if not math.isfinite(pair.loser_median):
        missing = scores.rows(pair.loser)[pair.measure].isna()
        miss = "has not held it" if scores.unconfirmed_seeds(pair.loser) else "misses it"
        outcome = scores.error(pair.loser) or (miss if pair.is_timed else "has no result")
        return f"{start}; {rival} {outcome} in {missing.sum()} of {counted(len(missing), 'seed')}."

    value = scores.median(pair.loser, pair.measure)
    other = format_time(value) if pair.is_timed else format_score(value)
    if pair.outcome is Outcome.CONVERGED:
        return f"{scores.named(pair.names)} both converge, up to rounding errors."
    if pair.winner in scores.comparison.converged(pair.measure):
        doubt = ", but the difference is not significant" if pair.outcome is Outcome.NOT_SIGNIFICANT else ""
        return f"{start}, whereas {rival} ends at {other}{doubt}."
    if pair.outcome in (Outcome.AHEAD, Outcome.EXACT) and pair.is_timed:
        return f"{start}, {format_ratio(pair.ratio)}× faster than {rival}."
    if pair.outcome is Outcome.AHEAD:
        return f"{start}, {'lower' if pair.winner_median < pair.loser_median else 'higher'} than {rival} ({other})."
    if pair.outcome is Outcome.NOT_SIGNIFICANT:
        return f"{start}, against {other} for {rival}, but the difference is not significant."
    return f"{start}, against {other} for {rival}."


def _coarse_probes(scores: Scores) -> Iterator[str]:
    if scores.is_timed and (warning := coarse_probes(scores.scenario, scores.runs, scores.order)):
        yield warning


def _factors(scores: RunScores, pair: Pair) -> list[str]:
    if any(kind not in HARMLESS_FOR_FACTORS for arm in pair.names for kind in scores.conduct[arm].findings):
        return []
    subject = f"Compared with {scores.quoted(pair.loser)}, {scores.quoted(pair.winner)}"
    return about_factors(scores.comparison, pair, pair.winner, subject) or []


def _idle_time(scores: RunScores) -> Iterator[str]:
    idlest = remarks.most_idle([scores])
    if idlest and (reason := where_time_went(scores.comparison, idlest.name, scores.quoted)):
        yield reason


def _other_arms(scores: RunScores, pair: Pair) -> Iterator[str]:
    """Yield what the remaining arms add to the verdict. Each sentence names its arms."""
    named = [pair.winner, pair.loser]
    if best := scores.better_third(pair):
        named.append(best)
        yield f"Another arm has the best median: {_result(scores, best)}."
        yield from remarks.silence(scores, best)

    # Final scores can be compared only if the reader knows that the runs differ in length.
    if not (scores.is_timed or scores.final in RATES or scores.has_unequal_durations):
        first = min(scores.order, key=lambda arm: scores.median(arm, "time_s"))
        ends_s = {arm: scores.median(arm, "time_s") for arm in (*named, first)}
        ends = {arm: scores.scenario.format_time(end_s) for arm, end_s in ends_s.items() if math.isfinite(end_s)}
        if len(set(ends.values())) > 1:
            yield f"The runs last {joined([f'{end} for {scores.quoted(arm)}' for arm, end in ends.items()])}."
    yield from remarks.unequal_samples(scores, pair)
    yield from remarks.slow_single(scores, pair)
    yield from remarks.pooled_data(scores)
    if not (scores.controls or scores.final in RATES):
        yield from _no_lead_over_silence(scores, pair)


def _no_lead_over_silence(scores: Scores, pair: Pair) -> Iterator[str]:
    # With non-IID data, a single worker shows nothing about the need to communicate.
    excluded = (*pair.names, *remarks.with_all_data(scores))
    for arm in scores.rivals(pair)[1:]:
        against = None if arm in excluded or scores.median(arm, "bytes_sent") else scores.pair(pair.winner, arm)
        if against and not (against.is_significant or against.seeds_needed or against.outcome is Outcome.FAILED):
            winner = scores.quoted(pair.winner)
            yield f"{winner} has no significant lead over {scores.quoted(arm)}, which sends nothing."
            if against.durations:
                yield about_durations(scores.scenario, against.durations, scores.quoted)
            return


def _untrained_leader(scores: Scores) -> Iterator[str]:
    """Name the arm with the best median, if its diagnosis has kept it out of the comparison."""
    untrained = scores.comparison.untrained
    arms = [scores.order[0], *(arm for arm in untrained if scores.are_comparable(scores.order[0], arm))]
    best = min(arms, key=lambda arm: scores.comparison.place(arm, scores.measure))
    if best in untrained:
        yield f"Another arm has the best median: {_result(scores, best)}, but it {untrained[best]}."


def _diagnosis(scores: Scores, errors_follow: bool) -> Iterator[str]:
    for kind, (first, *others) in remarks.rows_by_finding([scores]).items():
        names = scores.named(row.name for row in others)
        yield remarks.diagnosis(kind, first, scores.quoted(first.name), names, errors_follow)
