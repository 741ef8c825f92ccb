"""Which workers the advice leaves out of synchronous SGD."""

from __future__ import annotations

import pytest

from gossim.decide.advice.candidates import steps_per_s
from gossim.decide.advice.selection import WITHOUT_SLOWEST, CandidateSelector


@pytest.mark.parametrize(
    ("factor", "workers", "step_s"),
    [(1.1, 5, 0.11), pytest.param(4, 3, 0.1, marks=pytest.mark.slow)],  # 5 / 1.1 > 3 > 5 / 4
)
def test_drawn_stragglers_are_left_out_with_a_slow_machine_only_if_that_is_faster(tmp_path, factor, workers, step_s):
    stragglers = [{"workers": [3], "factor": 10}, {"fraction": 0.4, "factor": factor}]
    sections = {
        "workers": 6,
        "problem": "none",
        "compute": {"time_s": 0.1, "stragglers": stragglers},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": 1e12, "sharing": "fair", "message_bytes": 3},
    }
    arm = CandidateSelector(sections).candidates(sections, tmp_path, trains=False)[WITHOUT_SLOWEST].arm
    assert arm["workers"] == workers
    assert steps_per_s(sections, {"arm": arm})["arm"] == pytest.approx(workers / step_s, rel=1e-6)
