"""Subclasses of built-in algorithms, as earlier releases allowed them, keep their results or fail with the cause."""

from __future__ import annotations

import numpy as np
import pytest

import gossim
from gossim import RunError, ScenarioError
from gossim.algorithms import InRounds, ParameterExchange
from gossim.algorithms.adpsgd import ADPSGD
from gossim.algorithms.allreduce import AllReduce
from gossim.algorithms.choco import Choco
from gossim.algorithms.downpour import Downpour
from gossim.algorithms.dpsgd import DPSGD
from gossim.algorithms.gosgd_push import GoSGDPush
from gossim.algorithms.local_sgd import LocalSGD
from support.scenarios import scenario

pytestmark = pytest.mark.system

CLUSTER = {
    "compute": {"time_s": {"distribution": "lognorm", "s": 0.3, "scale": 1}},
    "network": {"latency_s": 0.05, "bandwidth_bytes_per_s": None},
    "until": {"time_s": 20},
    "probe": {"every_s": 5, "values": True},
}


def run(kind, rate=0.05, **fields):
    name = kind if isinstance(kind, str) else f"{__name__}:{kind.__name__}"
    return gossim.run(scenario(algorithm={"name": name, **fields}, optimizer={"learning_rate": rate}, **CLUSTER))


def assert_same(mine, original):
    np.testing.assert_allclose(mine.values(), original.values(), atol=1e-12)
    assert mine.probes["gradient_steps"].equals(original.probes["gradient_steps"])


def halves_gradients(w):
    gradient = w.gradient

    def halved(at=None):
        row = gradient(at)
        w.combine(row, (0.5, row))
        return row

    w.gradient = halved
    return w


def halves_steps(w):
    step = w.step

    def halved(row, own=True, scale=1.0):
        w.combine(row, (0.5, row))
        step(row, own, scale)

    w.step = halved
    return w


class Proxy:
    def __init__(self, w):
        self.__dict__["w"] = w

    def gradient(self, at=None):
        row = self.w.gradient(at)
        self.w.combine(row, (0.5, row))
        return row

    def __getattr__(self, name):
        return getattr(self.w, name)


WRAPPERS = {"gradient": halves_gradients, "step": halves_steps, "proxy": Proxy}


class WrappedGossip(DPSGD):
    wrapper: str

    def worker(self, w):
        yield from super().worker(WRAPPERS[self.wrapper](w))


class WrappedAllReduce(AllReduce):
    wrapper: str

    def worker(self, w):
        yield from AllReduce.worker(self, WRAPPERS[self.wrapper](w))


class WrappedLocal(LocalSGD):
    wrapper: str

    def worker(self, w):
        yield from super().worker(WRAPPERS[self.wrapper](w))


@pytest.mark.parametrize("wrapper", WRAPPERS)
@pytest.mark.parametrize(
    ("kind", "name", "fields"),
    [
        (WrappedGossip, "dpsgd", {"local_steps": 2}),
        (WrappedAllReduce, "allreduce", {"backup": 1}),
        (WrappedLocal, "local_sgd", {"period": 3, "buckets": 2}),
    ],
)
def test_a_wrapper_sees_every_step(kind, name, fields, wrapper):
    assert_same(run(kind, wrapper=wrapper, **fields), run(name, rate=0.025, **fields))


class OnRows(DPSGD):
    def worker(self, w):
        exchange = ParameterExchange(w, self)
        while True:
            yield from w.local_steps(self.local_steps)
            assert self.exchanges_of(w) == w.round + 1
            exchange.tell(w.row)
            yield from exchange.mix_in(self.timeout_s)
            w.round += 1


def test_a_replaced_worker_has_the_former_bases_and_the_rules():
    assert issubclass(OnRows, InRounds)
    assert_same(run(OnRows, local_steps=2), run("dpsgd", local_steps=2, order="adapt_then_combine"))
    with pytest.raises(ScenarioError, match="must have a timeout_s"):
        scenario(algorithm=f"{__name__}:OnRows", faults=[{"name": "crash", "workers": [0], "at_s": 1}])


class RowHandler(Downpour):
    def step(self, server, message, reply):
        server.step_along(message, 0.5)
        server.answer(message.sender, reply)


def test_a_handler_on_rows_counts_each_step_once():
    assert_same(run(RowHandler), run("downpour", gradient_scale=0.5))


class OwnRounds(GoSGDPush):
    def exchanges_of(self, w):
        return 0


class OwnPush(GoSGDPush):
    def worker(self, w):
        w.push = lambda *arguments: None
        yield from super().worker(w)


@pytest.mark.parametrize(("kind", "name"), [(OwnRounds, "exchanges_of"), (OwnPush, "push")])
def test_an_override_that_would_be_bypassed_is_named(kind, name):
    with pytest.raises(RunError, match=f"overrides `{name}`, which 'gosgd_push' no longer calls"):
        run(kind, push_probability=0.5)


class OwnSteps(LocalSGD):
    def local_steps(self, w, group, count):
        yield from w.local_steps(1)


def test_a_helper_that_changed_its_meaning_is_named():
    with pytest.raises(RunError, match="overrides `local_steps`"):
        run(OwnSteps, period=2)


class SameNames(LocalSGD):
    def one_round(self):
        raise NotImplementedError

    def train(self, w, steps=3):
        yield from w.local_steps(steps)


@pytest.mark.parametrize("fields", [{}, {"clients_per_round": 2}])
def test_a_member_with_the_name_of_a_later_helper_keeps_the_results_and_warns(fields, caplog):
    assert_same(run(SameNames, period=2, **fields), run("local_sgd", period=2, **fields))
    assert "`one_round` of the algorithm" in caplog.text


class OwnHandler(ADPSGD):
    def average(self, other, message, reply):
        super().average(other, message, reply)


def test_a_request_handler_can_be_overridden(caplog):
    assert_same(run(OwnHandler), run("adpsgd"))
    assert "does not replace" not in caplog.text


class CallsFormerHelper(ADPSGD):
    def worker(self, w):
        yield from self.exchange_with(w, 0)


def test_a_call_of_a_former_helper_names_the_copy():
    with pytest.raises(AttributeError, match="no longer has the helper `exchange_with`; `gossim new adpsgd`"):
        run(CallsFormerHelper)


class SameChoco(Choco):
    pass


def test_a_subclass_accepts_the_compressions_of_its_algorithm():
    fields = {"compression": {"name": "top_k", "fraction": 0.5}, "consensus_step": 0.2}
    assert_same(run(SameChoco, **fields), run("choco", **fields))


class AlwaysFit(DPSGD):
    def unfit(self, settings):
        return None


def test_a_subclass_can_lift_a_rejection():
    crash = [{"name": "crash", "workers": [1], "at_s": 5}]
    lifted = scenario(algorithm={"name": f"{__name__}:AlwaysFit"}, faults=crash)
    assert any("must have a timeout_s" in warning for warning in lifted.warnings)
