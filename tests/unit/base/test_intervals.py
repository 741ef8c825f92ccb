"""The index of intervals agrees with a scan, and so do the slowdowns that use it."""

from __future__ import annotations

import numpy as np
import pytest

from gossim.base.intervals import Intervals
from gossim.cluster.compute import compute_time


@pytest.mark.parametrize("seed", range(5))
def test_it_finds_what_a_scan_finds(seed):
    random = np.random.default_rng(seed)
    spans = [(start, start + length) for start, length in random.integers(1, 12, (3 * seed, 2)).tolist()]
    intervals = Intervals(spans)
    for first in range(25):
        assert intervals.at(first) == [n for n, (start, end) in enumerate(spans) if start <= first < end]
        assert intervals.between(first, first + 3) == {
            n for n, (a, b) in enumerate(spans) if a <= first + 3 and first < b
        }
        assert intervals.has_begun(first) == any(start <= first for start, _ in spans)


def test_many_slowdowns_give_the_times_of_a_scan(monkeypatch):
    random = np.random.default_rng(0)
    rules = [
        {"name": "temporary", "workers": [0], "from_s": from_s, "until_s": from_s + length_s, "factor": factor}
        for from_s, length_s, factor in random.uniform((0, 0.1, 0.5), (60, 2, 4), (40, 3)).tolist()
    ]
    rules.insert(20, {"workers": [0], "factor": 1.5})
    settings = compute_time.ComputeSettings.model_validate({"time_s": 0.3, "stragglers": rules})

    indexed = compute_time.first_step_times(settings.pace(0, 0, 1), 100)
    monkeypatch.setattr(compute_time, "FEW_RULES", 100)
    assert indexed == compute_time.first_step_times(settings.pace(0, 0, 1), 100)
    assert len(set(indexed)) > 20
