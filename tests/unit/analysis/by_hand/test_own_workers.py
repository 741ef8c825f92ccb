"""The recovery and the values of single workers, from samples and entries that are written out."""

import numpy as np
import pytest

from gossim.analysis.measures.recovery import Samples, calm_distances, over_seeds, recovery_from, spans_of
from gossim.analysis.measures.singled_out import singled_out_in
from gossim.scenario.disturbances import Disturbance


def samples_of(levels, calm=None):
    """Return four samples per second of a distance that has one level in each second, which is also one step."""
    distance = np.repeat(np.array(levels, float), 4)
    time_s = np.arange(len(distance)) / 4
    return Samples(time_s, time_s, distance, np.repeat(calm or [1.0] * len(levels), 4))


def span_of(start_s, end_s, task_end_s):
    (span,) = spans_of([Disturbance(start_s, end_s, "crash", 1)], task_end_s)
    return span


def test_the_range_follows_the_calm_twin():
    """The distance of 2.2 is above the range at 8 s, and within it at 9 s. It was higher before the disturbance."""
    samples = samples_of([9] * 4 + [8] * 2 + [3, 3] + [2.2] * 4, calm=[9] * 4 + [1] * 5 + [2] * 3)
    assert recovery_from(samples, span_of(4, 6, 12), is_averaging=False).outcome == 3


def test_only_the_last_quarter_of_a_disturbance_shows_whether_it_disturbed():
    early, late = [1] * 8 + [9, 9, 9, 1.1] + [1] * 3, [1] * 8 + [1, 1, 1, 1.3] + [1] * 3
    assert recovery_from(samples_of(early), span_of(8, 12, 15), is_averaging=False).outcome == "not disturbed"
    assert recovery_from(samples_of(late), span_of(8, 12, 15), is_averaging=False).outcome == 0


def test_a_sudden_drop_is_not_anticipated():
    """The mean over the step from 6.75 s is 0.45, and so in the range, although the distance is still 1.5."""
    samples = samples_of([1] * 4 + [8] * 2 + [1.5] + [0.1] * 3)
    assert recovery_from(samples, span_of(4, 6, 10), is_averaging=False).outcome == 1


def test_the_calm_distance_is_the_mean_within_five_steps():
    """At position 20, the window has the distances 15² to 25². At the start, it has 0² to 5²."""
    positions = np.arange(40.0)
    calm = calm_distances(positions / 7, positions, positions**2, at=np.array([20.0, 0.0]))
    assert calm == pytest.approx([410, 55 / 6])


def test_a_disturbance_has_not_ended_inside_a_partition():
    crash, partition = Disturbance(1, 4, "crash", 1), Disturbance(3, 6, "partition", 2)
    assert [span.has_ended for span in spans_of([crash, partition], 10)] == [False, True]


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
