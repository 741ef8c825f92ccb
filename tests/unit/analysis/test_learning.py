"""The diagnosis of the loss reports failed training, but not training that is short, slow or noisy."""

from __future__ import annotations

import math

import numpy as np
import pandas as pd
import pytest

from gossim.analysis.measures.learning import target_not_held, untrained_seeds
from support.scenarios import scenario

FALLING = [2.3, 1.5, 1.0, 0.7, 0.5, 0.4]


def probes(losses, steps=1000, **columns):
    measures = {"train_loss": losses, "test_loss": losses, "test_accuracy": math.nan} | columns
    return pd.DataFrame({"time_s": range(len(losses)), "gradient_steps": np.linspace(0, steps, len(losses))} | measures)


CURVES = {
    "flat": (probes([2.3] * 9), ["learned_nothing"]),
    "guessing": (probes([2.32] + [2.3] * 8, test_accuracy=0.1), ["learned_nothing"]),
    "noise": (probes([2.33, 2.32, 2.34, 2.31, 2.33, 2.35, 2.33, 2.32, 2.32], test_accuracy=0.1), ["learned_nothing"]),
    "unstable": (probes([2.3, 4, 3, 5, 3, 4, 3, 4, 3, 4, 2.1, 2.1], test_accuracy=0.15), ["learned_nothing"]),
    "short but exploded": (probes([2.3, 9], steps=8), ["learned_nothing"]),
    "collapsed": (probes([*FALLING, 2.3, 2.3, 2.3]), ["collapsed"]),
    "short": (probes([2.3, 2.4], steps=8), []),
    "slow": (probes(np.linspace(2.3, 2.29, 9), test_accuracy=0.1), []),
    "leaving a plateau": (probes([2.3, 2.29, 2.29, 2.28, 2.24, 2.28, 2.29, 2.24], test_accuracy=0.1), []),
    "late ripples of 3%": (probes([10] * 10 + [10.1, 10.3, 9, 9, 9], test_accuracy=0.1), []),
    "one spike": (probes([*FALLING, 0.3, 0.3, 2.3]), []),
    "recovering": (probes([2.3, 9, 7, 5, 4, 3, 2.5]), []),
    "overfitting": (probes(FALLING, test_loss=[2.3, 1, 1, 2, 3, 4]), []),
    "starts at the optimum": (probes([0, 0.1, 0.1]), []),
}


@pytest.mark.parametrize(("curve", "kinds"), CURVES.values(), ids=CURVES)
def test_a_curve_is_classified(curve, kinds):
    assert [trouble.kind for trouble in untrained_seeds(scenario(), "arm", {0: curve}).values()] == kinds


def test_a_rate_of_zero_is_reported_only_with_a_target():
    frozen = scenario(optimizer={"learning_rate": 0})
    flat = {0: probes([2.3] * 9)}
    assert not untrained_seeds(frozen, "arm", flat)
    assert untrained_seeds(frozen.override({"target": {"test_loss": 1}}), "arm", flat)


def test_a_target_is_not_held_if_over_a_third_of_the_later_probes_of_all_seeds_miss_it():
    task = scenario(target={"test_loss": 1})
    unsteady = probes([3, 1, 2, 2, 2, 1])
    assert target_not_held(task, {0: unsteady, 1: probes([3] + [1] * 6)}) is None  # 3 of 9
    seeds, trouble = target_not_held(task, {0: unsteady, 1: probes([3] + [1] * 5)})
    assert seeds == [0]
    assert (trouble.kind, trouble.facts) == ("target_not_held", {"missed": 3, "later": 8})
    assert target_not_held(task, {0: probes([3, 1, 2, 2])}) is None  # too few misses


@pytest.mark.parametrize(("slope", "kind"), [(0, "target_not_held"), (0.005, "too_short")])
def test_a_score_that_still_improves_through_the_target_shows_a_short_run(slope, kind):
    steps = np.arange(60)
    losses = 1 + slope * (55 - steps) + 0.03 * (-1) ** steps
    losses[0] = 3
    assert target_not_held(scenario(target={"test_loss": 1}), {0: probes(losses)})[1].kind == kind


@pytest.mark.parametrize(
    ("curve", "is_reported"),
    [
        (probes([30] + [0.66] * 8, test_accuracy=0.63), True),
        (probes([30] + [0.66] * 8, test_accuracy=0.9), False),
        (probes([30] + [0.1] * 8, test_loss=2), False),
        (probes([30, *np.linspace(2, 1, 8)]), False),
    ],
    ids=["constant", "accurate", "overfitting", "still falling"],
)
def test_a_loss_that_has_fallen_must_beat_a_constant_prediction(curve, is_reported):
    constant = {"train_loss": 0.66, "test_loss": 0.66, "test_accuracy": 0.63}
    assert bool(untrained_seeds(scenario(), "arm", {0: curve}, constant)) == is_reported


def test_dense_early_probes_do_not_hide_that_a_loss_has_stopped_falling():
    times_s = np.array([0, 1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64])
    curve = probes(0.66 + 30 * np.exp(-times_s / 3), time_s=times_s)
    assert untrained_seeds(scenario(), "arm", {0: curve}, {"train_loss": 0.66})
