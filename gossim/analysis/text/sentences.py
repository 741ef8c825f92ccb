"""Compare the first arm with each other arm in a paragraph, for `sentences()` and `--details`."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator

from ...base.formatting import column_words
from ..comparisons.caveats import have_same_results, have_same_times
from ..comparisons.comparison import Comparison
from ..comparisons.pair import Pair, PairStatus, compare_pair
from ..comparisons.paired_tasks import PairedTasks
from ..comparisons.ranked_arms import ArmResult, RankedArms
from ..comparisons.speedups import notable_speedup
from ..measures.diagnosis import ABOUT_THE_TARGET, ERRORS, OVERLOADED, UNTRAINED
from ..measures.records import Finding
from .causes import about_factors, slow_single_worker, where_time_went
from .diagnosis import disqualifying_kinds, findings_of
from .equal_work import about_durations, about_equal_time, omitted_averages
from .headline import why_untimed
from .names import AVERAGING_GOAL
from .remarks import closing_remarks
from .settings import confounding_settings
from .verdicts import wording_of


def sentences(comparison: Comparison) -> list[str]:
    """Return a paragraph on each other arm of a block, in the order of their medians, and then the diagnosis.

    If the losses of two arms are not comparable, the paragraph uses the first comparable metric, or is omitted.
    """
    lines: list[str] = []
    for block in comparison.blocks_in_run():
        by_arm = _paragraphs_by_arm(block)
        lines += [by_arm[arm] for arm in block.tasks.comparable_arms(block.reference)]
        lines += _unmeasured(block.tasks)

    tasks = comparison.all_arms.tasks
    diagnosis = [finding.sentence for finding in _findings(comparison.all_arms, tasks.scenario.arms)]
    return [*dict.fromkeys(lines), *why_untimed(tasks), *closing_remarks(comparison), *diagnosis]


def paragraphs(comparison: Comparison) -> list[str]:
    """Return the `sentences` without the diagnosis, in the order of a command or a report."""
    lines: list[str] = []
    for block in comparison.blocks_in_run():
        lines += _paragraphs_by_arm(block).values()
        lines += _unmeasured(block.tasks)
    return [*dict.fromkeys(lines), *closing_remarks(comparison)]


def _paragraphs_by_arm(block: RankedArms) -> dict[str, str]:
    """Compare the first arm with each other arm: its baseline, and then the others by their medians."""
    tasks = block.tasks
    first = block.reference
    measures = tasks.comparable_arms(first)
    baseline = block.baselines.of(first)

    by_arm: dict[str, str] = {}
    explained = set()
    by_values: dict[bytes, list[str]] = {}  # only arms with equal times or scores can repeat a verdict
    for arm in sorted(measures, key=lambda name: name != baseline):
        similar = by_values.setdefault(tasks.signed(tasks.of(arm), measures[arm]).tobytes(), [])
        if repeated := _same_as(tasks, arm, similar):
            by_arm[arm] = repeated
            continue
        similar.append(arm)

        pair = compare_pair(tasks, first, arm, measures[arm])
        with_time = pair.loser not in explained and notable_speedup(tasks, pair, first) is not None
        by_arm[arm] = " ".join(_paragraph(block, pair, with_time))
        if with_time:
            explained.add(pair.loser)
    return by_arm


def _paragraph(block: RankedArms, pair: Pair, with_time: bool) -> Iterator[str]:
    """Yield the verdict on the first arm, and what may explain it. `with_time` adds where the loser's time went."""
    tasks = block.tasks
    first, second = pair.names
    yield from _verdict(block, pair)
    if pair.at_the_end and math.isfinite(pair.at_the_end.loser_median):
        yield from _verdict(block, pair.at_the_end)

    yield from about_factors(tasks, pair, first, "It" if pair.is_significant else first)
    if with_time:
        yield from where_time_went(tasks, pair.loser)
    yield from slow_single_worker(tasks, first, second)
    yield from slow_single_worker(tasks, second, first)
    if settings := confounding_settings(block, pair.names):
        yield f"They differ in {settings}."

    cautions = []
    for finding in _findings(block, pair.names):
        if pair.status is PairStatus.DISQUALIFIED and finding.kind in disqualifying_kinds(block):  # the verdict has it
            continue
        is_predicate = finding.kind in (*UNTRAINED, *ABOUT_THE_TARGET, OVERLOADED)
        cautions.append(f"{finding.arm} {finding.label}" if is_predicate else f"in {finding.arm}, {finding.label}")
    if cautions:
        yield f"Caution: {'; '.join(cautions)}."


def _verdict(block: RankedArms, pair: Pair) -> Iterator[str]:
    yield wording_of(block, pair).in_full()
    if pair.durations:
        yield about_durations(block.scenario, pair.durations)
        yield from about_equal_time(block.tasks, pair)
        yield from omitted_averages(block.tasks, pair.names)


def _findings(block: RankedArms, arms: Iterable[str]) -> list[Finding]:
    """Return the diagnosis of some arms, except for the errors that the run has raised."""
    findings = [finding for arm in arms for finding in findings_of(ArmResult(block, arm)).values()]
    return [finding for finding in findings if finding.kind not in ERRORS]


def _same_as(tasks: PairedTasks, arm: str, others: Iterable[str]) -> str | None:
    """Return a sentence to replace the verdict on an arm, if that would repeat the one on one of the `others`."""
    for other in others:
        if have_same_results(tasks, arm, other):
            return f"{arm} has the same results as {other}."
        if have_same_times(tasks, arm, other):
            goal = AVERAGING_GOAL if tasks.is_averaging else "the target"
            return f"{arm} reaches {goal} at the same time as {other} in every seed."
    return None


def _unmeasured(tasks: PairedTasks) -> Iterator[str]:
    """Name the arms that have no verdict against the first, because one of the two problems lacks the measure."""
    first, *others = tasks.scenario.arms
    measure = tasks.time if tasks.is_timed else tasks.finals[0]
    words = column_words(tasks.score_of(measure))
    for arm in others:
        lacking = tasks.lacking(measure, first, arm)
        if lacking and not tasks.measure(first, arm):
            reason = f"{lacking[0]} has no {words}" if len(lacking) == 1 else f"neither has a {words}"
            yield f"{first} and {arm} cannot be compared: {reason}."
