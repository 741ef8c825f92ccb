"""Ranks come from paired seeds, and ties are ties."""

from __future__ import annotations

import math

import numpy as np
import pytest
import scipy.stats

from gossim.decide.standings import estimate, ranks


def test_ranks():
    base = np.array([10.0, 20.0, 40.0, 80.0])
    values = {
        "slower": base * [1.5, 1.6, 1.5, 1.4],
        "tied": base * [0.9, 1.1, 1.05, 1],
        "best": base,
        "missed": [1, 1, 1, math.nan],
    }
    assert list(ranks(values).items()) == [("best", 1), ("tied", 1), ("slower", 3)]
    assert ranks({"silent": [0, 0], "a": [1, 2], "same": [1, 2]}) == {"silent": 1, "a": 2, "same": 2}


def test_the_interval_is_a_t_interval_of_the_logarithms():
    found = estimate([1, 2, 4])
    assert found == pytest.approx([2, *np.exp(scipy.stats.ttest_1samp(np.log([1, 2, 4]), 0).confidence_interval())])
