"""Judge from its loss whether an arm has learned, and whether it stays at its target."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Literal, NamedTuple

import numpy as np
import pandas as pd

from ...problems.scoring.metrics import SUBOPTIMALITY
from ...scenario.scenario import Scenario
from .even_probes import evenly_spaced
from .records import Symptom
from .summary import time_to_target
from .target import is_higher_better, is_met

MIN_STEPS = 20
"""With fewer steps per worker, a task is too short to be judged, unless its loss has exploded."""

EXPLOSION = 1.0
"""The loss has exploded if it has risen by this multiple of its initial magnitude."""

CLEAR_DECREASE = 0.05
"""A loss that has fallen by this share of its initial magnitude shows that the model has learned."""

CLEAR_ACCURACY_GAIN = 0.15
"""So does an accuracy that has risen by this much."""

CONSTANT_MARGIN = 0.02
"""A model beats a constant prediction if a loss is lower by this share, or its accuracy is higher by this much."""

COLLAPSE_SHARE = 0.8
"""Training has collapsed if the loss ends after giving back this share of its largest decrease."""

RECENT_SHARE = 0.1
"""A loss is still falling if this share of its decrease came after the middle third of the run."""

LAST_PROBES = 3
"""The end of a task is the median over this many probes, so that a single spike is not a collapse."""

MISSED_SHARE = 1 / 3
MIN_MISSES = 3
"""An arm does not stay at its target if it misses more than that share of the later probes, and at least this many."""

State = Literal["learned", "slow", "learned_nothing", "collapsed"]


class Course(NamedTuple):
    """The loss in a `column` of one task at its `start` and near its `end`, and the final `accuracy`, or NaN."""

    column: str
    start: float
    end: float
    accuracy: float


def judged_columns(scenario: Scenario) -> list[str]:
    """Return the columns of `probes` that this module reads."""
    columns = ["arm", "seed", "time_s", "gradient_steps", "train_loss", "test_loss", "test_accuracy"]
    if scenario.has_suboptimality:
        columns.append(SUBOPTIMALITY)
    if scenario.target and scenario.target.measure in scenario.measured:
        columns.append(scenario.target.measure)
    return list(dict.fromkeys(columns))


def untrained_seeds(
    scenario: Scenario, name: str, by_seed: Mapping[int, pd.DataFrame], constant: Mapping[str, float] | None = None
) -> dict[int, Symptom]:
    """Return the seeds in which an arm learned nothing or collapsed, given the probes of its completed tasks.

    `constant` has the scores of a constant prediction by column, if the run has recorded them.
    """
    arm = scenario.arms[name]
    if arm.optimizer is None or not (scenario.target or np.any(arm.optimizer.learning_rate)):
        return {}  # it is not meant to learn

    workers = arm.algorithm.training_at_once(arm.workers)
    curves = {seed: _Curve(probes, constant or {}) for seed, probes in by_seed.items()}
    states: dict[int, State] = {}
    for seed, curve in curves.items():
        states[seed] = "learned" if _has_earned_target(scenario, curve) else curve.state(workers)
    if 2 * list(states.values()).count("slow") > len(states):  # noise can hide slow progress in the other seeds
        states = {seed: state for seed, state in states.items() if state == "collapsed"}

    symptoms = {}
    for seed, state in states.items():
        if state == "collapsed":
            symptoms[seed] = curves[seed].collapse()
        elif state == "learned_nothing":
            symptoms[seed] = curves[seed].lack_of_progress()
    return symptoms


def target_not_held(scenario: Scenario, by_seed: Mapping[int, pd.DataFrame]) -> tuple[list[int], Symptom] | None:
    """If an arm does not stay at the target that it has reached, return the seeds that miss it again, and how often."""
    target = scenario.target
    if target is None or target.measure not in scenario.measured:
        return None

    higher = is_higher_better(scenario, target.measure)
    misses = {}
    later = 0
    for seed, probes in by_seed.items():
        even = probes.iloc[evenly_spaced(probes["time_s"].to_numpy(dtype=float))]
        values = even.loc[even["time_s"] > time_to_target(probes, target, higher), target.measure].dropna()
        misses[seed] = int((~is_met(values, target.goal, higher)).sum())
        later += len(values)
    missed = sum(misses.values())
    if missed < MIN_MISSES or missed <= MISSED_SHARE * later:
        return None

    seeds = [seed for seed, count in misses.items() if count]
    improving = sum(_is_improving(by_seed[seed], target.measure, higher) for seed in seeds)
    if 2 * improving > len(seeds):
        return seeds, Symptom("too_short", "too_short")
    return seeds, Symptom("target_not_held", "target_not_held", {"missed": missed, "later": later})


def _is_improving(probes: pd.DataFrame, measure: str, higher: bool) -> bool:
    """Return whether a score is better in the last third of a task than in the middle third, by more than its noise."""
    probes = probes.dropna(subset=measure)
    scores = probes[measure].to_numpy(dtype=float)[evenly_spaced(probes["time_s"].to_numpy(dtype=float))]
    _, middle, last = np.array_split(scores if higher else -scores, 3)
    if len(last) < LAST_PROBES:
        return False
    noise = np.diff(last).std() / math.sqrt(2)  # the difference of two scores has twice their variance
    return bool(last.mean() - middle.mean() > noise and _end(np.concatenate([middle, last])) > middle.mean())


def _has_earned_target(scenario: Scenario, curve: _Curve) -> bool:
    """Return whether a task ends at a target that it did not meet at the start, whatever its loss does."""
    target = scenario.target
    if target is None or target.measure not in curve.probes:
        return False
    higher = is_higher_better(scenario, target.measure)
    values = curve.probes[target.measure].to_numpy(dtype=float)
    return bool(is_met(_end(values), target.goal, higher) and not is_met(values[0], target.goal, higher))


def _end(values: np.ndarray) -> float:
    count = LAST_PROBES if len(values) > 2 * LAST_PROBES else 1
    return float(np.median(values[-count:]))


class _Curve:
    """The loss of one task. It is the training loss, if that is measured, so that overfitting is not a collapse."""

    def __init__(self, probes: pd.DataFrame, constant: Mapping[str, float]):
        self.probes = probes
        column = "train_loss" if probes["train_loss"].notna().all() else "test_loss"
        # The training loss can rise on the way to the optimum, if the objective weights the samples differently.
        if SUBOPTIMALITY in probes and probes[SUBOPTIMALITY].notna().all():
            column = SUBOPTIMALITY
        self.constant = constant if column in constant else {}
        self.column = column
        self.losses = probes[column].to_numpy(dtype=float)
        self.even_losses = self.losses[evenly_spaced(probes["time_s"].to_numpy(dtype=float))]
        self.accuracies = probes["test_accuracy"].to_numpy(dtype=float)  # NaN if it is not measured
        self.start = float(self.losses[0])
        self.end = _end(self.losses)
        self.gains_accuracy = _end(self.accuracies) > self.accuracies[0] + CLEAR_ACCURACY_GAIN

    def state(self, workers: float) -> State:
        """Classify the task, in which this many workers train at a time. One that cannot be judged is `slow`."""
        scale = abs(self.start)
        if not scale or np.isnan(self.losses).any():  # it starts at the optimum, or has no loss
            return "slow"
        decrease = self.start - self.end
        has_exploded = -decrease > EXPLOSION * scale
        if self.probes["gradient_steps"].iloc[-1] < MIN_STEPS * workers and not has_exploded:
            return "slow"

        if self._has_collapsed():
            return "collapsed"
        if self._hovers_near_start() or self._fell_only_to_constant():
            return "learned_nothing"
        if decrease > CLEAR_DECREASE * scale:
            return "learned"
        # Without an accuracy, a small decrease may be all that the problem allows.
        if decrease > 0 and (self.gains_accuracy or math.isnan(self.accuracies[0])):
            return "slow"
        return "slow" if not has_exploded and self._is_falling() else "learned_nothing"

    def _hovers_near_start(self) -> bool:
        """Return whether a classifier gains no accuracy, and its loss is still well above its start at late probes."""
        margin = CLEAR_DECREASE * abs(self.start)
        _, _, last = np.array_split(self.even_losses, 3)
        is_unstable = (last > self.start + margin).sum() > 1 and (np.diff(last) > margin).any()
        return bool(is_unstable and not self.gains_accuracy and not math.isnan(self.accuracies[0]))

    def _fell_only_to_constant(self) -> bool:
        """Return whether a high initial loss has stopped falling before any score beats a constant prediction."""
        if not self.constant or self.start - self.end <= CLEAR_DECREASE * abs(self.start):
            return False
        if _end(self.accuracies) > self.constant.get("test_accuracy", math.nan) + CONSTANT_MARGIN:
            return False
        for loss in self.constant.keys() & {"train_loss", "test_loss"}:
            if _end(self.probes[loss].to_numpy(dtype=float)) < (1 - CONSTANT_MARGIN) * self.constant[loss]:
                return False
        # The large early decrease would hide later progress, so this is relative to the final loss.
        return bool(self.even_losses[(len(self.even_losses) - 1) // 2] - self.end < CLEAR_DECREASE * self.end)

    def _has_collapsed(self) -> bool:
        largest = self.start - self.losses.min()
        peak_gain = self.accuracies.max() - self.accuracies[0]
        had_learned = largest > 2 * CLEAR_DECREASE * abs(self.start) or peak_gain > 2 * CLEAR_ACCURACY_GAIN
        keeps_accuracy = self.gains_accuracy and _end(self.accuracies) - self.accuracies[0] > peak_gain / 2
        has_returned = self.end >= self.losses.min() + COLLAPSE_SHARE * largest
        return bool(had_learned and has_returned and not keeps_accuracy)

    def _is_falling(self) -> bool:
        first, middle, last = np.array_split(self.even_losses[1:], 3)
        if not last.size:
            return self.end < self.start
        later = np.concatenate([middle, last])
        changes = np.diff(later)
        if self.end >= self.start:  # it may be recovering from an early overshoot
            return bool((changes < 0).all())
        decrease = self.start - self.end
        if min(self.start, first.min()) - later.mean() > RECENT_SHARE * decrease:  # it is leaving a plateau
            return True
        if decrease < changes.max():  # the whole decrease is within the noise
            return False
        return bool(np.median(middle) - self.end > RECENT_SHARE * decrease)

    def collapse(self) -> Symptom:
        """Describe the peak by the lowest loss or, if that is the first, by the highest accuracy."""
        best = int(self.losses.argmin())
        peak = {"lowest": float(self.losses[best])}
        if best == 0:
            best = int(self.accuracies.argmax())
            peak = {"best_accuracy": float(self.accuracies[best])}
        time_s = float(self.probes["time_s"].iloc[best])
        return Symptom("collapsed", "collapsed", {"course": self._course(), "time_s": time_s, **peak})

    def lack_of_progress(self) -> Symptom:
        facts = {
            "course": self._course(),
            "gains_accuracy": bool(self.gains_accuracy),
            "is_constant": self._fell_only_to_constant(),
        }
        return Symptom("learned_nothing", "learned_nothing", facts)

    def _course(self) -> Course:
        return Course(self.column, self.start, self.end, _end(self.accuracies))
