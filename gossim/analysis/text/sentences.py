"""Describe the verdicts on a run in plain English: which pairs are compared, and what the controls show."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping, Sequence

import numpy as np
import pandas as pd

from ...controls.fairness import unequal_sections
from ...controls.names import CONTROLS, NO_COMMUNICATION, SYNC_NESTEROV
from ...formatting import column_words, counted, joined, listed
from ...problems.scoring.metrics import SUBOPTIMALITY
from ...scenario.vary import short_names
from ...sim.core.summary import Observed
from ...tables.run_data import RunData
from ..comparisons.pair import compare_pair
from ..comparisons.paired_tasks import PairedTasks, RunComparison
from ..comparisons.ranked_arms import ArmOrder
from ..comparisons.significance import Verdict
from ..comparisons.speedups import speedup_of
from ..measures.durations import needs_durations
from ..measures.floors import has_stopped_falling
from .equal_work import about_durations
from .paragraph import Paragraph, longer_runs, too_few_seeds

FLOAT32_FLOOR = 1e-6
"""The share of the initial error, about ten times the machine epsilon, below which rounding errors may dominate."""

FLOAT32_LOSS_FLOOR = 1e-9
"""The same for a squared distance, which stops falling once a step is smaller than the spacing of the numbers."""

SAME_SAMPLES = 0.01
"""Two arms need the same samples if these differ by less than this share."""


def sentences(comparison: RunComparison, blocks: Sequence[RunComparison]) -> list[str]:
    """Return a paragraph that compares the first arm with each other arm of a block, in the order of their medians.

    The measure is that of the printed table: the time to the model if some arm reaches the target, or else a final
    score, or the throughput. If the losses of two arms are not comparable, it uses the first comparable metric, or
    omits the arm.
    Further sentences say why a final average is not charged, what the controls show, and what the diagnosis has found.
    """
    lines: list[str] = []
    for block in blocks:
        verdicts = _verdicts(block)
        lines += [verdicts[arm] for arm in block.comparable_arms(next(iter(block.scenario.arms)))]
        lines += _unmeasured(block)
    diagnosis = [finding.sentence for finding in comparison.findings]
    return [*dict.fromkeys(lines), *why_untimed(comparison), *further_sentences(comparison), *diagnosis]


def why_untimed(comparison: PairedTasks) -> list[str]:
    """Say why the time to the target does not decide, if that needs saying."""
    target = comparison.scenario.target
    if target is None or comparison.is_timed or not comparison.has_gradients or comparison.runs.empty:
        return []
    if comparison.starts_at_target:
        return [f"The target, {target.goal_words}, is met before the first step."]
    return [f"No arm reaches {target.words}{' in most seeds' if comparison.runs[comparison.time].count() else ''}."]


def paragraphs(comparison: RunComparison, blocks: Sequence[RunComparison]) -> list[str]:
    """Return the `sentences` without the diagnosis, in the order of a command or a report."""
    lines = [line for block in blocks for line in (*_verdicts(block).values(), *_unmeasured(block))]
    return [*dict.fromkeys(lines), *further_sentences(comparison)]


def _verdicts(comparison: RunComparison) -> dict[str, str]:
    """Compare the first arm with each other arm: its baseline, and then the others by their medians."""
    first = next(iter(comparison.scenario.arms))
    comparable_arms = comparison.comparable_arms(first)
    baseline = ArmOrder(comparison).baselines.of(first)
    verdicts: dict[str, str] = {}
    explained = set()
    by_times: dict[bytes, list[str]] = {}  # only arms with equal times or scores can repeat a verdict
    for arm in sorted(comparable_arms, key=lambda name: name != baseline):
        runs, _ = comparison.paired(arm, arm)
        similar = by_times.setdefault(runs[comparable_arms[arm]].to_numpy(dtype=float).tobytes(), [])
        if repeated := next(filter(None, (_same_as(comparison, arm, other) for other in similar)), None):
            verdicts[arm] = repeated
            continue
        similar.append(arm)

        pair = compare_pair(comparison, first, arm, comparable_arms[arm])
        paragraph = Paragraph(comparison, pair)
        verdicts[arm] = paragraph.text(with_time=pair.loser not in explained)
        if paragraph.factors is not None:
            explained.add(pair.loser)
    return verdicts


def _unmeasured(comparison: RunComparison) -> Iterator[str]:
    """Name the arms that have no verdict against the first, because one of the two problems lacks the measure."""
    first, *others = comparison.scenario.arms
    measure = comparison.time if comparison.is_timed else comparison.finals[0]
    words = column_words(comparison.score_of(measure))
    for arm in others:
        lacking = comparison.lacking(measure, first, arm)
        if lacking and not comparison.measure(first, arm):
            reason = f"{lacking[0]} has no {words}" if len(lacking) == 1 else f"neither has a {words}"
            yield f"{first} and {arm} cannot be compared: {reason}."


def _same_as(comparison: RunComparison, arm: str, other: str) -> str | None:
    """Return a sentence to replace the verdict on an arm, if that would repeat the one on the `other`."""
    runs, other_runs = (comparison.paired(name, name)[0].drop(columns="arm") for name in (arm, other))
    if (runs["status"] == "complete").all() and runs.equals(other_runs):
        return f"{arm} has the same results as {other}."
    time = comparison.time
    has_same_times = time in runs and runs[time].notna().all() and runs[time].equals(other_runs[time])
    if has_same_times and abs(speedup_of(comparison, arm, other).samples_ratio - 1) < SAME_SAMPLES:
        return f"{arm} reaches the target at the same time as {other} in every seed."
    return None


def further_sentences(comparison: RunComparison) -> list[str]:
    """Say where rounding may decide, why a final average is not charged, and what the controls show."""
    lines = []
    if rounded := _near_rounding_error(comparison):
        arms = listed(short_names(comparison.scenario, rounded))
        lines.append(f"Rounding in float32 may limit the result of {arms}; compare with `dtype: float64`.")
    for reason in dict.fromkeys(comparison.unknown.values()):
        arms = ", ".join(arm for arm, why in comparison.unknown.items() if why == reason)
        lines.append(f"These times omit the final average, which is unknown for {arms}: {reason}.")
    about_controls = _controls_sentence(comparison)
    return [*lines, about_controls] if about_controls else lines


def _near_rounding_error(comparison: RunComparison) -> list[str]:
    """Return the arms in float32 whose distance from the exact solution has stopped falling at a tiny value."""
    is_small: Mapping[Hashable, bool] | pd.Series
    if floors := {arm: each.floors["mean_error"] for arm, each in comparison.conduct.items() if each.floors}:
        is_small = {arm: floor.is_reached for arm, floor in floors.items()}
    elif SUBOPTIMALITY in comparison.runs:
        probes = pd.concat(comparison.results.pieces("probes", ["arm", "seed", "time_s", SUBOPTIMALITY]))
        is_small = {arm: True for (arm, _), task in probes.groupby(["arm", "seed"]) if _stops_near_optimum(task)}
    elif comparison.time in comparison.runs and comparison.runs[comparison.time].notna().all():
        return []  # the final losses decide nothing
    else:
        probes = pd.concat(comparison.results.pieces("probes", ["arm", "seed", "train_loss"]))
        is_small = probes.groupby(["arm", "seed"])["train_loss"].apply(_stops_near_zero).groupby("arm").any()
    return [name for name, arm in comparison.scenario.arms.items() if arm.number_bits == 32 and is_small.get(name)]


def _stops_near_optimum(probes: pd.DataFrame) -> bool:
    errors = np.abs(probes[SUBOPTIMALITY].to_numpy(dtype=float))
    is_tiny = errors[-1] < FLOAT32_FLOOR * errors[0]
    has_crossed_zero = (probes[SUBOPTIMALITY] <= 0).any()
    return bool(is_tiny and (has_crossed_zero or has_stopped_falling(probes["time_s"].to_numpy(), errors)))


def _stops_near_zero(losses: pd.Series) -> bool:
    """Return whether a loss has become tiny, and has not halved over the last fifth of the probes."""
    earlier = losses.iloc[(len(losses) - 1) * 4 // 5]
    return bool(0 < earlier / 2 < losses.iloc[-1] < FLOAT32_LOSS_FLOOR * losses.iloc[0])


def _controls_sentence(comparison: RunComparison) -> str | None:
    """Say whether some arm beats both no communication and one worker. Returns None if the run has no controls."""
    arms = comparison.scenario.arms
    if NO_COMMUNICATION not in arms or comparison.finals[0] not in comparison.scenario.measured:
        return None
    found = comparison.against_controls()
    own = [arm for arm in found.verdicts if arm not in CONTROLS]
    if not own:
        return None

    controls = " and ".join(found.controls)
    if len(found.controls) > 1:
        controls = f"both {controls}"
    unequal = {arm: _other_causes(comparison.results, arm) for arm in found.winners if arm in own}

    # The momentum of sync_nesterov, which the two controls lack, may be the cause of its lead.
    fair = [arm for arm in found.winners if not unequal.get(arm) and arm != SYNC_NESTEROV]
    beat = f"{joined(fair)} {'beat' if len(fair) > 1 else 'beats'}"
    prices = (_takes_longer(comparison, arm, control) for arm in fair for control in found.controls)
    price = next((f" However, {sentence}" for sentence in prices if sentence), "")
    if set(fair) & set(own):
        return f"Communication helps on this problem: {beat} {controls}.{price}"

    synchronous = f" Among the controls, {beat} {controls}, so communication can help here.{price}" if fair else ""
    if unequal:
        arm, sections = next(iter(unequal.items()))
        cause = f"but also differs in {' and '.join(sections)}, so communication may not be the cause"
        return f"{arm} beats {controls}, {cause}.{synchronous}"

    # A control that has had more time, as one worker has for the same epochs, says nothing against communication.
    for arm in own:
        advantages = [_takes_longer(comparison, control, arm) for control in found.unbeaten(arm)]
        if all(advantages):
            remedy = "To test whether communication helps, end all runs at the same `until.time_s`."
            return f"No arm of the scenario is shown to beat {controls}, but {advantages[0]} {remedy}"
    if fair:  # so the problem is not at fault
        return f"No arm of the scenario is shown to beat {controls}.{synchronous}"
    return _why_no_winner(comparison, own[0], found.verdicts[own[0]], controls)


def _takes_longer(comparison: RunComparison, arm: str, other: str) -> str:
    """Return a sentence if an arm's final score comes from clearly longer runs, and otherwise an empty string."""
    measure = comparison.measure(arm, other)
    if measure is None or not needs_durations(comparison.scenario, measure):
        return ""
    durations = compare_pair(comparison, arm, other, measure).durations
    return about_durations(comparison.scenario, durations) if durations and durations.longer == arm else ""


def _other_causes(results: RunData, name: str) -> list[str]:
    """Return the ways in which an arm differs from the controls. Its links matter only for communication."""
    arms = results.scenario.arms
    causes = [f"`{each}`" for each in unequal_sections(arms[name], arms[NO_COMMUNICATION]) if each != "network"]
    records = [Observed.of_entry(entry) for entry in results.manifest["runs"] if entry["arm"] == name]
    if any(record and (record.stepped_with_other or not record.stepped) for record in records):
        causes.append("its update rule")
    return causes


def _why_no_winner(comparison: RunComparison, best: str, verdicts: dict[str, Verdict], controls: str) -> str:
    """Say whether the problem, the length of the runs or the number of seeds keeps the `best` arm from winning."""
    cannot = f"problem cannot tell the algorithms apart: no arm of the scenario is shown to beat {controls}."
    measure = comparison.measure(NO_COMMUNICATION, best)
    assert measure is not None
    if any(comparison.place(best, measure)[1] >= comparison.place(control, measure)[1] for control in verdicts):
        return f"This {cannot}"
    unresolved = {control: found for control, found in verdicts.items() if found.outcome == "unresolved"}
    for control in unresolved:
        if comparison.ended_early(best, control, measure):
            return f"With these runs, this {cannot} For {best}, {longer_runs(control)}."
    seeds = len(comparison.paired(best, NO_COMMUNICATION)[0])
    remedy = too_few_seeds(next(iter(unresolved.values())).seeds_needed) or "more seeds may make it significant"
    closest = f"{best} has the better median, and {remedy}"
    return f"With {counted(seeds, 'seed')}, this {cannot} {closest}."
