"""The arm that several benchmarks simulate."""

from __future__ import annotations

from typing import Any

from gossim.scenario.arm import Arm
from gossim.scenario.scenario import Scenario

RATE = 0.1
STEP_S = 0.1


def arm_of(problem: dict[str, Any], workers: int, until: dict[str, Any], **arm: Any) -> Arm:
    """Return an arm of GoSGD push with p = 0.02, lognormal times, and a probe every 100 steps of a worker.

    Sections in `arm` replace these.
    """
    scenario = {
        "until": until,
        "workers": workers,
        "problem": problem,
        "optimizer": {"learning_rate": RATE},
        "compute": {"time_s": {"distribution": "lognorm", "s": 0.25, "scale": STEP_S}},
        "network": {"latency_s": 0.005, "bandwidth_bytes_per_s": 1.25e8, "sharing": "none"},
        "probe": {"every_s": 100 * STEP_S},
        "arms": {"gossip": {"algorithm": {"name": "gosgd_push", "push_probability": 0.02}, **arm}},
    }
    return Scenario.parse(scenario, "benchmark").arms["gossip"]
