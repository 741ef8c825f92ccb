"""No link carries more than its capacity, whatever times the collectives. A lone all-reduce keeps its formula."""

from __future__ import annotations

import pytest

import gossim
from gossim.algorithms import AnyCollective

UPLINK_BYTES_PER_S = 1e8
REGIONS = {"regions": [[0, 1, 2, 3], [4, 5, 6, 7]], "within": 1e11, "between": 1e11, "uplink": UPLINK_BYTES_PER_S}
CLUSTER = {
    "workers": 8,
    "until": {"time_s": 40},
    "problem": "none",
    "compute": {"time_s": 0.1},
    "network": {"latency_s": 0.001, "message_bytes": 1e8, "bandwidth_bytes_per_s": REGIONS},
}


class Pairs(gossim.Algorithm):
    """Each worker averages with one in the other region, so four all-reduces need the uplink at once."""

    collective: AnyCollective

    def worker(self, w):
        group = yield from w.group(members=[w.index % 4, w.index % 4 + 4], collective=self.collective)
        while True:
            yield from w.local_steps(1)
            w.x = yield from w.all_mean(w.x, group=group)


def steps_per_s(scenario, **arms):
    arms = {name: {"algorithm": algorithm} for name, algorithm in arms.items()}
    return gossim.run(scenario | {"arms": arms}, quiet=True, jobs=1).summary()["steps_per_s"]


@pytest.mark.parametrize("collective", ["ring", "nccl", "gloo"])
def test_concurrent_groups_share_an_uplink(collective, caplog):
    """A pair sends one model through the uplink in each direction, so a round of four pairs takes four seconds."""
    rates = steps_per_s(CLUSTER, pairs=Pairs(collective={"name": collective}))
    assert rates["pairs"] == pytest.approx(8 / 4.1, rel=0.1)
    assert "can carry only" not in caplog.text


def test_random_groups_take_the_time_of_their_messages():
    prague = {"name": "prague", "group_size": 2}
    rates = steps_per_s(CLUSTER, default=prague, messages=prague | {"collective": {"name": "ring", "events": True}})
    assert rates["default"] == pytest.approx(rates["messages"], rel=0.05)


def test_a_lone_all_reduce_keeps_its_formula():
    scenario = CLUSTER | {"network": {"latency_s": 0.001, "message_bytes": 1e8, "bandwidth_bytes_per_s": 1e9}}
    scenario |= {"until": {"steps": 10}, "arms": ["allreduce"]}
    ring_s = 2 * 7 * (0.001 + 1e8 / 8 / 1e9)
    assert gossim.run(scenario, quiet=True).summary()["time_s"].item() == pytest.approx(10 * (0.1 + ring_s))
