"""A slow worker is found whatever happened to the others."""

from gossim.analysis.measures.slow_workers import slow_workers
from support.scenarios import only_arm


def test_a_worker_with_two_lucky_steps_does_not_hide_the_slow_one():
    compute = {"time_s": {"distribution": "expon", "scale": 0.1}, "stragglers": [{"workers": [3], "factor": 3}]}
    arm = only_arm(workers=4, compute=compute)
    assert slow_workers(arm, 0, steps=[2, 800, 800, 270], busy_s=[0.1, 80, 80, 80], end_s=80) == [3]
