"""A subclass of a built-in algorithm is a plain Python subclass, and is checked as strictly as its base."""

from __future__ import annotations

import numpy as np
import pytest

import gossim
from gossim import ScenarioError
from gossim.algorithms.adpsgd import ADPSGD
from gossim.algorithms.choco import Choco
from gossim.algorithms.downpour import Downpour
from gossim.algorithms.dpsgd import DPSGD
from gossim.algorithms.local_sgd import LocalSGD
from support.scenarios import scenario

pytestmark = pytest.mark.system

CLUSTER = {
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.3, "scale": 1}},
    "network": {"latency_s": 0.05, "bandwidth_bytes_per_s": None},
    "until": {"time_s": 20},
    "probe": {"every_s": 5, "values": True},
}


def run(kind, **fields):
    name = kind if isinstance(kind, str) else f"{__name__}:{kind.__name__}"
    return gossim.run(scenario(algorithm={"name": name, **fields}, **CLUSTER))


def assert_same(mine, original):
    np.testing.assert_allclose(mine.values(), original.values(), atol=1e-12)
    assert mine.probes["gradient_steps"].equals(original.probes["gradient_steps"])


class OwnLoop(DPSGD):
    def worker(self, w):
        while True:
            yield from w.local_steps(self.local_steps)
            w.x = yield from self.average(w)


def test_a_replaced_worker_has_the_helpers_and_the_rules():
    assert_same(run(OwnLoop, local_steps=2), run("dpsgd", local_steps=2, order="adapt_then_combine"))
    with pytest.raises(ScenarioError, match="must have a timeout_s"):
        scenario(algorithm=f"{__name__}:OwnLoop", faults=[{"name": "crash", "workers": [0], "at_s": 1}])


class HalfSteps(Downpour):
    def step(self, server, message, reply):
        server.step(message.vectors[0], 0.5, [message.sender])
        server.answer(message.sender, reply)


def test_a_replaced_handler_counts_each_step_once():
    assert_same(run(HalfSteps), run("downpour", gradient_scale=0.5))


class LongerRounds(LocalSGD):
    def train(self, w, group=None):
        yield from w.local_steps(self.period + 1, group=group)


def test_a_helper_can_be_overridden():
    assert_same(run(LongerRounds, period=2), run("local_sgd", period=3))


class Uninvited(LocalSGD):
    def worker(self, w):
        while True:
            yield from w.local_steps(self.period)
            w.x = yield from w.all_mean(w.x)


def test_clients_per_round_needs_a_worker_that_waits_to_be_invited():
    assert_same(run(Uninvited, period=2), run("local_sgd", period=2))
    with pytest.raises(ScenarioError, match="clients_per_round = 2: .* without calling `w.invitation`"):
        run(Uninvited, period=2, clients_per_round=2)


class OwnHandler(ADPSGD):
    def average(self, other, message, reply):
        super().average(other, message, reply)


def test_a_request_handler_can_be_overridden():
    assert_same(run(OwnHandler), run("adpsgd"))


class SameChoco(Choco):
    pass


def test_a_subclass_accepts_the_compressions_of_its_algorithm():
    fields = {"compression": {"name": "top_k", "fraction": 0.5}, "consensus_step": 0.2}
    assert_same(run(SameChoco, **fields), run("choco", **fields))
