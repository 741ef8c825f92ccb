"""The recovery and the values of single workers, from samples and entries that are written out."""

import numpy as np
import pytest

from gossim.analysis.measures.recovery import Samples, over_seeds, recovery_from, spans_of
from gossim.analysis.measures.singled_out import singled_out_in


def samples_of(levels):
    """Return four samples per second of a distance that has one level in each second, which is also one step."""
    distance = np.repeat(np.array(levels, float), 4)
    time_s = np.arange(len(distance)) / 4
    return Samples(time_s, time_s, distance)


def test_the_range_comes_from_the_time_since_the_previous_disturbance():
    """The steady time is from 10 s to 14 s, so the range ends at 1.2. With the first disturbance, it would exceed 3."""
    samples = samples_of([1] * 4 + [9] * 6 + [1] * 4 + [8] * 2 + [3] * 3 + [1] * 3)
    _, second = spans_of([(4, 10), (14, 16)], 22)
    assert recovery_from(samples, second, 22, is_averaging=False).outcome == 3


def test_a_sudden_drop_is_not_anticipated():
    """The mean over the step from 6.75 s is 0.45, and so in the range, although the distance is still 1.5."""
    samples = samples_of([1] * 4 + [8] * 2 + [1.5] + [0.1] * 3)
    (span,) = spans_of([(4, 6)], 10)
    assert recovery_from(samples, span, 10, is_averaging=False).outcome == 1


def test_undisturbed_seeds_count_only_beside_more_disturbed_ones():
    assert over_seeds([1, np.nan, 2]) == [1, 0, 2]
    assert over_seeds([1, np.nan, 2, np.nan]) == []


def test_the_values_of_single_workers_are_medians_over_the_seeds():
    entries = [
        {"status": "complete", "singled_out": {"role": "slow", "workers": [3], "values": {"alpha": pair}}}
        for pair in ([0.1, 0.3], [0.2, 0.05], [0.9, 0.02])
    ]
    *_, medians = singled_out_in(entries)
    assert medians["alpha"] == pytest.approx((0.2, 0.05))
