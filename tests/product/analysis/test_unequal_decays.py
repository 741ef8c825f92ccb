"""The answer says where each arm ends in a schedule, and advises only a unit that would make the ends equal."""

from __future__ import annotations

import pytest

import gossim

BASE = {
    "workers": 2,
    "problem": {"model": {"name": "quadratic", "dim": 4, "optimum": 3.0}},
    "arms": {
        "fast": {"algorithm": "allreduce"},
        "slow": {"algorithm": "allreduce", "compute": {"time_s": 0.2}, "prices": {"worker_per_hour": 1200}},
    },
    "prices": {"worker_per_hour": 1800},
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0},
}


def rising(step):
    return 0.1 * (step + 1)


@pytest.mark.parametrize(
    ("until", "schedule", "fast", "slow", "advice"),
    [
        ({"steps": 20}, {"name": "linear", "over_s": 5}, 60, 20, "the schedule in steps"),
        ({"time_s": 4.1}, {"name": "linear", "over_steps": 50}, 20, 62, "the schedule in seconds"),
        ({"time_s": 4.1}, {"name": "warmup", "over_steps": 100}, 40, 19, "the schedule in seconds"),
        ({"time_s": 4.05}, {"name": f"{__name__}:rising"}, 100, 50, "the schedule in seconds"),
        ({"cost": 4}, {"name": "linear", "over_s": 10}, 60, 40, "each arm a schedule that ends with its own run"),
    ],
)
def test_the_remark(until, schedule, fast, slow, advice):
    optimizer = {"learning_rate": 0.01, "schedule": schedule}
    text = " ".join(str(gossim.run(BASE | {"until": until, "optimizer": optimizer}, figures=False)).split())
    assert f'{fast}% in "fast"' in text
    assert f'{slow}% in "slow"' in text
    assert f"For a fair comparison, give {advice}." in text
