"""What a reader must know before quoting a verdict. A run and each value of a sweep get the same remarks."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from ...formatting import counted, format_ratio, format_score, joined_names
from ...scenario.overrides import LEARNING_RATE
from ..comparisons.pair import Outcome, Pair
from ..measures.diagnosis import ERRORS
from ..measures.durations import are_unequal
from ..measures.final_measures import RATES
from .causes import NOTABLE_SHARE, slow_single_worker
from .paragraph import COARSE_RESOLUTION
from .scores import Row, RunScores, Scores, rows_of, words
from .settings import differing_settings

WORSE_OWN_MODELS = 1.25
"""The winner's own models undermine its lead if their loss is this many times that of its rival's."""

UNEQUAL_SAMPLES = 1.3
"""Final scores get a note if one arm has trained on more than this many times the samples of the other."""


def too_few_seeds(blocks: Sequence[Scores]) -> Iterator[str]:
    """Ask for more seeds, unless these would repeat the same numbers."""
    rows = rows_of(blocks)
    if all(row.conduct.is_exact for row in rows):
        return
    pairs = [row.pair for row in rows if row.pair and row.pair.outcome is not Outcome.UNTRAINED]
    if needed := max((pair.seeds_needed or 0 for pair in pairs), default=0):
        yield f"There are too few seeds to test every difference: that needs repeats={needed}."


def most_idle(blocks: Sequence[Scores]) -> Row | None:
    """Return the arm whose workers idle most, if their share is notable. Of equal ones, a baseline comes first."""
    idle = [row for row in rows_of(blocks) if NOTABLE_SHARE <= row.median("idle_share") < math.inf]
    return max(idle, key=lambda row: (row.median("idle_share"), row.pair is None), default=None)


def first_to_end(scores: Scores, pair: Pair) -> Iterator[str]:
    """With equal work, name a further arm that ends clearly before both arms of a pair."""
    if not (scores.has_unequal_durations and scores.order):
        return
    duration_s = scores.comparison.duration_s
    first = min(scores.order, key=duration_s)
    if duration_s(first) < (earlier_s := min(map(duration_s, pair.names))) and are_unequal(
        [duration_s(first), earlier_s]
    ):
        time = scores.scenario.format_time(duration_s(first))
        score = scores.format_final(scores.median(first, scores.final))
        yield f"{scores.quoted(first)} ends first, after {time}, at {words(scores.final)} {score}."


def silence(scores: Scores, *arms: str) -> Iterator[str]:
    for arm in arms:
        if arm in scores.silent:
            yield f"The workers of {scores.quoted(arm)} never communicate."


def differences(scores: Scores, pair: Pair) -> list[str]:
    """Return what distinguishes two arms, apart from the names of their algorithms."""
    return [*silence(scores, pair.winner, pair.loser), *settings_that_differ(scores, pair)]


def settings_that_differ(scores: Scores, pair: Pair, varied: Sequence[Sequence[str]] = ()) -> Iterator[str]:
    """Name the settings in which two arms differ, except those at the `varied` paths within an arm."""
    is_with_control = {*pair.names} & {*scores.controls} and pair.names[0] not in scores.baselines.ablations
    names = [scores.entrants[arm].arm for arm in (pair.winner, pair.loser)]
    if is_with_control or names[0] == names[1]:
        return

    # The note below the table covers a rate that differs alone, but a list of differences must be complete.
    one, other = (scores.scenario.arms[arm] for arm in (pair.winner, pair.loser))
    if not differing_settings(one, other, omitted=[*varied, LEARNING_RATE.split(".")]):
        return
    if settings := differing_settings(one, other, omitted=varied, names=names):
        winner, loser = (scores.quoted(arm, with_setting=False) for arm in (pair.winner, pair.loser))
        yield f"The arms {winner} and {loser} differ in {settings}."


def with_all_data(scores: Scores) -> list[str]:
    """Return the arms with a single worker, if they are compared with a cluster that trains on non-IID data."""
    arms = {name: scores.scenario.arms[name] for name in scores.order}
    if scores.final in RATES or all(arm.workers == 1 or arm.is_iid for arm in arms.values()):
        return []
    return [name for name, arm in arms.items() if arm.workers == 1]


def pooled_data(scores: Scores) -> Iterator[str]:
    if pooled := with_all_data(scores):
        yield f"In {scores.named(pooled)}, one worker has all the data, and not a non-IID part."


def unconfirmed(scores: Scores) -> Iterator[str]:
    """Name the arms that would have a median time if the seeds that end at the target could confirm it."""
    arms = []
    for arm in scores.arms:
        rows = scores.rows(arm)
        seeds = scores.unconfirmed_seeds(arm)
        reached = rows[scores.comparison.time].count() if seeds else 0
        if reached <= len(rows) / 2 < reached + seeds:
            arms.append(f"{scores.quoted(arm)} ({counted(seeds, 'seed')})")
    if arms:
        yield f"The runs of {joined_names(arms)} end at the target, but are too short to confirm it: raise `until`."


def rows_by_finding(blocks: Sequence[Scores]) -> dict[str, list[Row]]:
    """Return the arms with each kind of finding. Of those that lost weight, the one that lost most comes first."""
    by_kind: dict[str, list[Row]] = {}
    for row in rows_of(blocks):
        for kind in row.conduct.findings:
            by_kind.setdefault(kind, []).append(row)
    by_kind.get("lost_weight", []).sort(key=lambda row: row.conduct.weights.total if row.conduct.weights else 1)
    return by_kind


def diagnosis(kind: str, first: Row, name: str, others: str, errors_follow: bool) -> str:
    """Return the text of a finding in the `first` arm that has it, given its `name` and those of the `others`."""
    text = "see the error below" if errors_follow and kind == ERRORS[0] else first.conduct.findings[kind]
    likewise = f" The same kind of problem occurs in {others}." if others else ""
    return f"Diagnosis of {name}: {text}.{likewise}"


def worse_own_models(scores: RunScores, pair: Pair) -> Iterator[str]:
    """Say if the workers' own models are much worse than the mean model, by which a pair is compared."""
    if scores.comparison.sign(scores.final) < 0:
        return
    winner, loser = map(scores.quoted, (pair.winner, pair.loser))
    own, rival = (scores.own(arm, scores.final) for arm in (pair.winner, pair.loser))
    expected = max(rival, scores.median(pair.winner, scores.final))
    rival_mean = scores.median(pair.loser, scores.final)
    if own > WORSE_OWN_MODELS * expected > 0:
        yield (
            f"This result is for the mean model of {winner}. The individual workers' models end at an average "
            f"{words(scores.final)} of {format_score(own)} in {winner}, and of {format_score(rival)} in {loser}."
        )
    elif scores.scenario.arms[pair.loser].probe.own_models and rival > WORSE_OWN_MODELS * rival_mean > 0:
        yield (
            f"The mean model of {loser} ends at {words(scores.final)} {format_score(rival_mean)}, "
            f"whereas the individual workers' models end at {format_score(rival)} on average."
        )


def unequal_probes(scores: Scores, pair: Pair) -> Iterator[str]:
    """Say if the loser has coarser probes. That happens only if arms state them, or in a run of an earlier version."""
    if not pair.is_timed:
        return
    grids = (scores.scenario.arms[arm].probe.grid for arm in (pair.winner, pair.loser))
    fine_s, coarse_s = (grid.interval_s(pair.loser_median) for grid in grids)
    if coarse_s > max(fine_s, COARSE_RESOLUTION * pair.loser_median):
        fine, coarse = map(scores.scenario.format_time, (fine_s, coarse_s))
        yield (
            f"Times are rounded up to the next probe, which favors {scores.quoted(pair.winner)}: it has one every "
            f"{fine}, and {scores.quoted(pair.loser)} every {coarse}. For a fair comparison, set one probe.every_s "
            "for both."
        )


def unequal_samples(scores: RunScores, pair: Pair) -> Iterator[str]:
    """Say if the final scores of two arms come from clearly different numbers of training samples."""
    samples = {} if pair.is_timed or pair.measure in RATES else scores.samples(pair.names)
    if not samples:
        return
    fewer, more = sorted(samples, key=samples.__getitem__)
    if 0 < UNEQUAL_SAMPLES * samples[fewer] < samples[more] < math.inf:
        factor = format_ratio(samples[more] / samples[fewer])
        yield f"{scores.quoted(more)} trains on {factor}× as many samples as {scores.quoted(fewer)}."


def slow_single(scores: RunScores, pair: Pair) -> Iterator[str]:
    """Name the first arm whose single worker is a slow one."""
    for arm in scores.order:
        if slow := slow_single_worker(scores.comparison, arm, pair.names[0], scores.quoted):
            yield slow
            return
