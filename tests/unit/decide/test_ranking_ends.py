"""In a ranking, a miss is certain only until the run has ended."""

from __future__ import annotations

import math

import numpy as np
import pytest

from gossim.decide.study.score import AT_TARGET, Score, order

SEEDS = 12


def score(until, times_s, end_s):
    scenario = {"probe": {"every_s": 0.01}, "until": until, "target": {"train_loss": 1}}
    curves = [[[0.0, end_s], [3.0, 2.0]]] * SEEDS
    return Score(scenario, {key: list(times_s) for key in AT_TARGET}, curves, [])


@pytest.mark.parametrize(
    ("until", "end_s", "outcome"),
    [
        ({"time_s": 100}, 100.0, "higher"),
        ({"time_s": 100}, 5.0, "higher"),  # only a divergence ends these runs early
        ({"time_s": 100, "gradient_steps": 50}, 20.0, "higher"),
        ({"time_s": 100, "gradient_steps": 50}, 5.0, "unresolved"),
    ],
)
def test_an_entrant_that_runs_out_of_steps_before_the_leader_arrives_is_not_shown_to_be_later(until, end_s, outcome):
    scores = {
        "leader": score(until, np.linspace(9, 11, SEEDS), 11.0),
        "missed": score(until, [math.nan] * SEEDS, end_s),
    }
    _, second = order(scores)
    assert (second.arm, second.verdict.outcome) == ("missed", outcome)


def test_the_resolution_of_a_late_arrival_is_the_longest_interval_between_probes():
    late = score({"time_s": 1000}, [900.0] * SEEDS, 1000.0)
    late.scenario["probe"] = {"every_s": 1, "thin_after": 4, "max_every_s": 8}
    assert late.times().resolution_s == 8
