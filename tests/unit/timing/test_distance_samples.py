"""The parts of the time for which the samples of the consensus distance stand."""

import itertools

import pytest

from gossim.timing.state.distance_samples import SampleTimes, peak_events
from support.scenarios import scenario

STEP = 8000


def lengths_in_steps(events, end, step=STEP):
    """Return the lengths of the parts in the first interval, which has `end` steps."""
    times = SampleTimes(seed=3, workers=2, step=step, events=iter([round(event * STEP) for event in events]))
    ticks = times.between(0, end * STEP, 0)
    for _ in ticks:
        times.count_sample()
    lengths = [round(share * end, 6) for share in times.shares(end * STEP)]

    edges = [0, *itertools.accumulate(length * STEP for length in lengths)]
    assert all(left <= tick < right for tick, (left, right) in zip(ticks, itertools.pairwise(edges), strict=True))
    return lengths


def test_the_parts_double_with_the_time_since_the_start():
    assert lengths_in_steps([0], 32) == 16 * [1 / 8] + 8 * [1 / 4] + 8 * [1 / 2] + 8 * [1] + 8 * [2]


def test_an_event_ends_a_part_and_begins_short_ones():
    after = lengths_in_steps([0, 21], 32)[42:]
    assert after[:19] == [1, *16 * [1 / 8], 1 / 4, 1 / 4]


def test_frequent_events_cut_no_part_below_an_eighth_of_a_step():
    events = [0, 1, 2, 3, *(4 + number / 10 for number in range(300))]
    assert lengths_in_steps(events, 32) == 256 * [1 / 8]


def test_without_a_step_time_the_parts_are_equal():
    assert lengths_in_steps([0], 32, step=0) == 4 * [8]


def test_the_last_sample_stands_for_the_time_until_an_early_end():
    times = SampleTimes(seed=3, workers=2, step=0, events=iter([0]))
    times.between(0, 400, 0)
    times.count_sample()
    times.count_sample()
    assert times.shares(250) == pytest.approx([0.4, 0.6])


def test_only_the_intervals_with_shortened_parts_are_dense():
    second = 10**12
    times = SampleTimes(seed=3, workers=1, step=second // 10, events=iter([0, 13 * second]))
    for start in range(0, 24, 2):
        times.between(start * second, (start + 2) * second, 10 * start)
    assert times.dense_spans_s == [[0, 8], [12, 20]]  # parts of five steps are allowed from 64 steps after an event


def test_simultaneous_returns_are_one_event_and_a_permanent_crash_is_none():
    faults = [
        {"name": "crash", "workers": [0, 1], "at_s": 1, "back_after_s": 6, "parameters": "kept"},
        {"name": "crash", "workers": [2], "at_s": 2},
    ]
    split = {"from_s": 3, "until_s": 5, "groups": [[0], [1]]}
    network = {"latency_s": 0, "bandwidth_bytes_per_s": None, "partitions": [split]}
    arm = scenario(workers=4, faults=faults, network=network, arms={"a": {"algorithm": "sgd"}}).arms["a"]
    assert list(peak_events(arm, 0)) == [0, 5 * 10**12, 7 * 10**12]
