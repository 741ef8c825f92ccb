"""Describe the verdicts on a run in plain English. An arm is called faster or better only if that is significant."""

from __future__ import annotations

import math
from collections.abc import Callable

import pandas as pd

from ...formatting import counted, format_seconds
from ...settings import Settings
from ...tables.run_data import RunData
from ..controls.arms import CONTROLS, NO_COMMUNICATION, SYNC_NESTEROV, unequal_sections
from ..diagnosis import Finding, labels_by_arm, unraised
from ..shown_table import VISIBLE_CHARGE
from ..significance import ROUNDING, Verdict, median
from ..summary import TIME_TO_TARGET
from .baselines import remarks, synchronous_baseline
from .paired import RunComparison

COARSE_RESOLUTION = 0.05
"""The time resolution is reported if the probe interval exceeds this fraction of the time to target."""


def sentences(results: RunData) -> list[str]:
    """Return one sentence that compares the first arm with each other arm, in the order of their medians.

    It compares the time to the model if the scenario has a target, and the final loss otherwise. If the losses of two
    arms are not comparable, it uses the first comparable metric. If there is no such metric, the arm is omitted.
    Further sentences say why a final average is not charged, what the controls show, and what the diagnosis has found.
    """
    return [*verdict_sentences(results), *(finding.sentence for finding in unraised(results))]


def verdict_sentences(results: RunData) -> list[str]:
    """Return the `sentences` without those of the diagnosis, whose findings a verdict only mentions."""
    comparison = RunComparison(results)
    return [*_verdicts(comparison, unraised(results)).values(), *_further_sentences(comparison)]


def paragraphs(results: RunData) -> list[str]:
    """Return the `sentences` as a command prints them.

    The diagnosis comes first, and then the verdict against the synchronous baseline. Each verdict is followed by the
    remarks on its arms.
    """
    comparison = RunComparison(results)
    findings = unraised(results)
    verdicts = _verdicts(comparison, findings)
    first = next(iter(results.scenario.arms))
    baseline = synchronous_baseline(results.scenario)
    unsaid = remarks(results)
    shown = [f"Diagnosis of {finding.sentence}" for finding in findings]
    for arm in sorted(verdicts, key=lambda name: name != baseline):
        about_arms = [unsaid.pop(name) for name in (first, arm) if name in unsaid]
        shown.append(" ".join([verdicts[arm], *about_arms]))
    return [*shown, *unsaid.values(), *_further_sentences(comparison)]


def _verdicts(comparison: RunComparison, findings: list[Finding]) -> dict[str, str]:
    """Return the sentence that compares the first arm with each other arm, by that arm, in the order of the medians."""
    first = next(iter(comparison.scenario.arms))
    comparable_arms = comparison.comparable_arms(first)
    labels = labels_by_arm(findings)
    verdicts = {}
    for arm, measure in comparable_arms.items():
        verdicts[arm] = _Pair(comparison, first, arm, measure, len(comparable_arms)).sentence()
        if cautions := [f"in {name}, {labels[name]}" for name in (first, arm) if name in labels]:
            verdicts[arm] += f" Caution: {'; '.join(cautions)}."
    return verdicts


def _further_sentences(comparison: RunComparison) -> list[str]:
    """Say why a final average is not charged, and what the controls show."""
    lines = []
    for reason in dict.fromkeys(comparison.unknown.values()):
        arms = ", ".join(arm for arm, why in comparison.unknown.items() if why == reason)
        lines.append(f"These times omit the final average, which is unknown for {arms}: {reason}.")
    about_controls = _controls_sentence(comparison)
    return [*lines, about_controls] if about_controls else lines


def _controls_sentence(comparison: RunComparison) -> str | None:
    """Say whether some arm beats both no communication and one worker. Returns None if the run has no controls."""
    arms = comparison.scenario.arms
    is_timing_only = comparison.runs["consensus_distance"].isna().all()
    if NO_COMMUNICATION not in arms or is_timing_only:
        return None
    found = comparison.against_controls()
    own = [arm for arm in found.verdicts if arm not in CONTROLS]
    if not own:
        return None
    controls = " and ".join(found.controls)
    if len(found.controls) > 1:
        controls = f"both {controls}"
    unequal = {arm: _other_causes(arms[arm], arms[NO_COMMUNICATION]) for arm in found.winners if arm in own}
    # The momentum of sync_nesterov, which the two controls lack, may be the cause of its lead.
    fair = [arm for arm in found.winners if not unequal.get(arm) and arm != SYNC_NESTEROV]
    beat = f"{', '.join(fair)} {'beat' if len(fair) > 1 else 'beats'}"
    if set(fair) & set(own):
        return f"Communication matters on this problem: {beat} {controls}."
    synchronous = f" Among the controls, {beat} {controls}, so communication can help here." if fair else ""
    if unequal:
        arm, sections = next(iter(unequal.items()))
        cause = f"but also differs in {' and '.join(sections)}, so communication may not be the cause"
        return f"{arm} beats {controls}, {cause}.{synchronous}"
    if fair:  # so the problem is not at fault
        return f"No arm of the scenario is shown to beat {controls}.{synchronous}"
    return _why_no_winner(comparison, own[0], found.verdicts[own[0]], controls)


def _other_causes(arm: Settings, control: Settings) -> list[str]:
    """Return the quoted sections in which an arm differs from a control. Its links matter only for communication."""
    return [f"`{name}`" for name in unequal_sections(arm, control) if name != "network"]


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
            return f"With these runs, this {cannot} For {best}, {_longer_runs(control)}."
    seeds = len(comparison.paired(best, NO_COMMUNICATION)[0])
    remedy = _too_few_seeds(next(iter(unresolved.values()))) or "more seeds may make it significant"
    closest = f"{best} has the better median, and {remedy}"
    return f"With {counted(seeds, 'seed')}, this {cannot} {closest}."


class _Pair:
    """Builds the sentence about two arms. Its verdict is that of the second arm, with the first as the reference."""

    def __init__(self, comparison: RunComparison, first: str, second: str, measure: str, comparisons: int):
        self.comparison = comparison
        self.names = (first, second)
        self.measure = measure
        self.runs = dict(zip(self.names, comparison.paired(first, second), strict=True))
        self.seeds = len(self.runs[first])
        self.medians = {name: median(comparison.signed(runs, measure)) for name, runs in self.runs.items()}
        self.verdict = comparison.verdict(second, first, measure, comparisons)

    def sentence(self) -> str:
        target = self.comparison.scenario.target if self.measure == self.comparison.time else None
        if unmeasured := self._unmeasured(target.measure if target else self.measure):
            return unmeasured
        return self._times(target.words) if target else self._finals(self.measure.replace("_", " "))

    def _unmeasured(self, measure: str) -> str | None:
        """Return a sentence if an arm completed but its problem does not define `measure`."""
        complete = {name: runs.loc[runs["status"] == "complete", measure] for name, runs in self.runs.items()}
        lacking = [name for name, values in complete.items() if len(values) and not values.count()]
        if not lacking:
            return None
        words = measure.replace("_", " ")
        reason = f"{lacking[0]} has no {words}" if len(lacking) == 1 else f"neither has a {words}"
        return f"{' and '.join(self.names)} cannot be compared: {reason}."

    def _finals(self, words: str) -> str:
        first, second = self.names
        found = self.verdict
        sign = self.comparison.sign(self.measure)
        failures = [
            f"{name}: {text} of {counted(self.seeds, 'seed')}" for name in self.names if (text := self._failures(name))
        ]
        if math.isnan(found.estimate):
            return f"{first} and {second} cannot be compared ({'; '.join(failures) or f'no finite {words}'})."
        if not failures and self.runs[first][self.measure].equals(self.runs[second][self.measure]):
            return f"{first} and {second} have the same final {words} ({counted(self.seeds, 'seed')})."
        difference = -sign * found.estimate  # first − second
        direction = -sign * (-1 if difference < 0 else 1)
        interval = self._interval(direction * found.low, direction * found.high, "{:.3g}".format)
        medians = " and ".join(f"{sign * m:.3g}" if m < math.inf else "none" for m in self.medians.values())
        details = "; ".join([interval, f"medians {medians}", *failures])
        size = f"{abs(difference):.3g}" if math.isfinite(difference) else ""
        if found.outcome == "unresolved":
            details = f"a difference of {size}, {details}" if size else details
            return self._unresolved(f"final {words}", details, _too_few_seeds(found))
        side = f"{size} {'lower' if difference < 0 else 'higher'}".lstrip()
        return f"The final {words} of {first} is {side} than that of {second} ({details})."

    def _times(self, goal: str) -> str:
        first, second = self.names
        found = self.verdict
        if any((runs[TIME_TO_TARGET] == 0).any() for runs in self.runs.values()):
            return f"{goal} is met before the first step: the times of {first} and {second} cannot be compared."
        if not any(runs[TIME_TO_TARGET].count() or self._failures(name) for name, runs in self.runs.items()):
            ends = " and ".join(dict.fromkeys(map(self._end, self.names)))
            seeds = f"in any of {self.seeds} seeds" if self.seeds > 1 else "(1 seed)"
            return f"Neither {first} nor {second} reached {goal} by {ends} {seeds}."
        sooner, later = sorted(self.names, key=self.medians.__getitem__)
        longer = _longer_runs(later) if self.comparison.ended_early(first, second, self.measure) else ""
        factor = self._factor(sooner, later)
        if not factor:
            reached = "; ".join(self._reached(name, goal) for name in self.names)
            return f"{reached}: their times cannot be compared{f', and {longer}' if longer else ''}."
        low, high = (end if sooner == first else 1 / end if end else math.inf for end in (found.low, found.high))
        details = [self._interval(low, high, _format_ratio), *self._time_notes()]
        if found.outcome == "unresolved":
            ratio = f"a ratio of {factor}, " if factor != "inf" else ""
            return self._unresolved(f"time to {goal}", ratio + "; ".join(details), longer or _too_few_seeds(found))
        word = "faster" if sooner == first else "slower"
        if factor != "inf":
            word = f"{factor}× {word}"
        return f"{first} reaches {goal} {word} than {second} ({'; '.join(details)})."

    def _unresolved(self, subject: str, details: str, remedy: str) -> str:
        start = f"{' vs '.join(self.names)}, {subject}: no significant difference ({details})"
        return f"{start}; {remedy}." if remedy else f"{start}."

    def _factor(self, sooner: str, later: str) -> str | None:
        """Format the ratio of the medians, or a lower bound if `later` has none. Returns None if neither is known."""
        if self.medians[later] < math.inf:
            return _format_ratio(self.medians[later] / self.medians[sooner])
        bound = self.comparison.least_median_s(later, sooner) / self.medians[sooner]
        if not bound > 1 + ROUNDING:
            return None
        if bound == math.inf:
            return "inf"
        decimals = 0 if bound >= 10 else max(2, _ratio_decimals(bound))
        return f"at least {_format_decimal(math.floor(bound * 10**decimals) / 10**decimals, decimals)}"

    def _time_notes(self) -> list[str]:
        """Return the medians, and whatever a reader needs to know about them."""
        shown = [format_seconds(time_s) if time_s < math.inf else "none" for time_s in self.medians.values()]
        notes = [f"{'medians ' if self.seeds > 1 else ''}{' and '.join(shown)}"]
        for name, runs in self.runs.items():
            charges = (runs[self.measure] - runs[TIME_TO_TARGET]).dropna()
            if len(charges) and charges.median() == math.inf:
                notes.append(f"{name} cannot average its workers' parameters")
            elif len(charges) and charges.median() > VISIBLE_CHARGE * self.medians[name]:
                notes.append(f"{name} spends {format_seconds(charges.median())} on the final average")
            if len(charges) < self.seeds:
                notes.append(self._reached(name, "it"))
        every_s = self.comparison.resolution_s(*self.names)
        if every_s > COARSE_RESOLUTION * min(self.medians.values()):
            notes.append(f"resolution {every_s:g} s")
        return notes

    def _interval(self, one: float, other: float, formatter: Callable[[float], str]) -> str:
        if math.isnan(one):
            return counted(self.seeds, "seed")
        low, high = map(formatter, sorted((one, other)))
        if low == high:
            return f"the same in all {self.seeds} paired seeds"
        if max(one, other) == math.inf:
            return f"95% CI {low} or more, {self.seeds} paired seeds"
        return f"95% CI {low}{'–' if min(one, other) >= 0 else ' to '}{high}, {self.seeds} paired seeds"

    def _reached(self, name: str, goal: str) -> str:
        runs = self.runs[name]
        failures = self._failures(name)
        by = f" by {self._end(name)}" if runs["time_s"].count() else ""
        count = f"{runs[TIME_TO_TARGET].count()} of {counted(self.seeds, 'seed')}"
        return f"{name} reached {goal} in {count}{by}{f', and {failures}' if failures else ''}"

    def _failures(self, name: str) -> str:
        """Describe how many of the arm's tasks diverged or failed. Returns an empty string if none did."""
        statuses: pd.Series = self.runs[name]["status"]
        counts = {status: (statuses == status).sum() for status in ("diverged", "failed")}
        return ", ".join(f"{count} {status}" for status, count in counts.items() if count)

    def _end(self, name: str) -> str:
        """Describe the simulated time at which the arm's completed tasks finished."""
        first, last = (format_seconds(end_s) for end_s in self.runs[name]["time_s"].agg(["min", "max"]))
        return last if first == last else f"the end of its runs, at {first.removesuffix(' s')} to {last}"


def _too_few_seeds(found: Verdict) -> str:
    """Name the fewest seeds that can give a verdict. Returns an empty string if the run has that many."""
    return f"a significance test needs at least {found.seeds_needed} seeds" if found.seeds_needed else ""


def _longer_runs(name: str) -> str:
    return f"a verdict needs longer runs of {name} (raise `until`)"


def _ratio_decimals(ratio: float) -> int:
    """Return the number of decimals needed to show a ratio's difference from 1 with two significant digits."""
    return 1 + math.ceil(-math.log10(max(abs(ratio - 1), ROUNDING)))


def _format_decimal(number: float, decimals: int) -> str:
    """Format a number with at most `decimals` decimals, without trailing zeros."""
    shown = f"{number:,.{decimals}f}"
    return shown.rstrip("0").rstrip(".") if decimals else shown


def _format_ratio(ratio: float) -> str:
    """Format a ratio with two significant digits, or with more if needed to show its difference from 1."""
    if 0.9 < ratio < 1.1:
        return f"{ratio:.2f}" if f"{ratio:.2f}" != "1.00" else _format_decimal(ratio, _ratio_decimals(ratio))
    if ratio >= 10:
        return f"{ratio:,.0f}" if ratio < 1e6 else f"{ratio:.2g}"
    return f"{ratio:.1f}" if ratio > 1 else f"{ratio:.2g}"
