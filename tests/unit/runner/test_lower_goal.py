"""The goal that replaces a target which no trial reaches."""

import math

import pandas as pd

from gossim.runner.tuning.lower_goal import ScoreCurve, lower_goal


def curve(*scores, hold_probes=1):
    return ScoreCurve.of(pd.Series(range(len(scores)), dtype=float), pd.Series(scores, dtype=float), hold_probes)


def test_more_than_half_of_the_values_reach_it_in_all_their_seeds():
    variants = [[curve(0, 9), curve(0, 3)], [curve(0, 5), curve(0, 6)], [curve(0, 7)], [curve(0, 8)]]
    assert lower_goal(variants) == 5


def test_a_score_must_be_held():
    held = curve(0, 9, 2, 5, 6, 8, hold_probes=2)
    assert lower_goal([[held]]) == 6
    assert (held.time_to(5), math.isnan(held.time_to(7))) == (3, True)


def test_a_score_of_the_untrained_model_is_no_goal():
    assert lower_goal([[curve(4, 3)], [curve(4, 2)], [curve(4, 5)]]) is None
