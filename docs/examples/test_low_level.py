"""Tests of clipped.py and growing.py. They need ring.yaml from the tutorial on algorithms."""

from clipped import Clipped
from growing import GrowingPeriod

import gossim
from gossim.testing import check_algorithm


def test_invariants():
    check_algorithm(Clipped(norm=0.5), clusters=2, alone_is_sgd=False)
    # ring_events simulates each message, so it also works on networks with jitter or loss.
    check_algorithm(GrowingPeriod(period=2, collective="ring_events"), clusters=2)


def test_without_growth_it_is_local_sgd():
    arms = {
        "custom": {"algorithm": {"name": "growing:GrowingPeriod", "period": 5, "growth": 0}},
        "built_in": {"algorithm": {"name": "local_sgd", "period": 5}},
    }
    probes = gossim.run(gossim.load("ring.yaml").override({"arms": arms})).probes
    loss = probes.pivot(index="time_s", columns="arm", values="test_loss")
    assert (loss["custom"] - loss["built_in"]).abs().max() < 1e-5
