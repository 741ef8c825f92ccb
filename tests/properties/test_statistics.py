"""Every statistic of an answer can be recomputed from the stored tables; see `support.drawn_races.py`."""

from __future__ import annotations

from collections import Counter

import pytest

from support.drawn_races import check_race

KINDS = {
    "significant",
    "not significant",
    "interval of a ratio",
    "interval of a difference",
    "geometric mean",
    "ranks",
    "missed seeds",
    "headline",
    "two factors",
    "share of time",
}


@pytest.mark.parametrize("seeds", [(19, 25, 31, 33), pytest.param(range(100), marks=pytest.mark.slow)], ids=str)
def test_the_statistics_of_drawn_races(seeds):
    assert set(sum(map(check_race, seeds), Counter())) == KINDS
