"""Records of the timing plane in situations that ordinary runs do not reach."""

import pytest

import gossim
from gossim.timing.core.clock import Clock
from gossim.timing.network.weight_ledger import WeightLedger
from gossim.timing.nodes import stagnation
from gossim.timing.nodes.planned_steps import OneStep
from gossim.timing.state.useful_time import NO_WORK, UsefulTime, Work
from gossim.timing.world import World
from support.scenarios import only_arm, world_of


def test_the_weight_in_flight_counts_when_nearly_all_weight_is_lost():
    """Two workers hold 1 and 2 millionths, and 5 are in flight."""
    clock = Clock()
    ledger = WeightLedger(clock, 2, lambda: 5e-6)
    ledger.hold(0, 1e-6)
    ledger.hold(1, 2e-6)
    ledger.lose(1 - 8e-6)
    clock.run(until=1000)

    means = ledger.means()
    assert (means.smallest, means.largest, means.in_flight) == pytest.approx((1 / 8, 2 / 8, 5 / 8))


class GossipsFirst(gossim.Algorithm):
    computes_first: bool

    def worker(self, w):
        if self.computes_first:
            yield from w.compute_gradient(counts=False)
        for _ in range(300):
            w.x = yield from w.gossip(w.x)
        yield from w.local_steps()


@pytest.mark.parametrize("computes_first", [True, False])
def test_only_workers_without_any_gradient_are_said_to_compute_none(computes_first, monkeypatch, caplog):
    monkeypatch.setattr(stagnation, "ROUNDS_WITHOUT_STEP", 100)
    monkeypatch.setattr(stagnation, "WORK_WITHOUT_STEP", 100)
    scenario = {
        "workers": 2,
        "until": {"steps": 1},
        "problem": {"model": {"name": "quadratic", "dim": 2}},
        "optimizer": {"learning_rate": 0.1},
        "arms": {"arm": GossipsFirst(computes_first=computes_first)},
    }
    gossim.run(scenario, jobs=1)
    assert ("has not computed a gradient" in caplog.text) is not computes_first


def test_sending_earlier_steps_leaves_the_later_ones_unsent():
    useful = UsefulTime()
    useful.add(Work(steps=3, ticks=30))
    useful.keep(Work(steps=2, ticks=20))
    assert useful.unsent(now=0) == Work(steps=1, ticks=10)
    useful.keep(Work(steps=2, ticks=20))
    assert useful.unsent(now=0) == NO_WORK


def test_only_the_last_of_several_single_steps_is_marked(monkeypatch):
    """A real worker starts its next gradient without a command, unless the step has this mark."""
    marks = []
    begin = OneStep.__init__

    def recording(self, worker, tick, gradient, is_last):
        if worker.index == 0:
            marks.append(is_last)
        begin(self, worker, tick, gradient, is_last)

    monkeypatch.setattr(OneStep, "__init__", recording)
    arm = only_arm(algorithm={"name": "local_sgd", "period": 3}, workers=2)
    world = World(arm, arm.algorithm, seed=0, message_bytes=8, gradient_steps=12, stepwise=True)
    list(world.event_loop(gradients=100, freed_rows=100))
    assert marks[:6] == [False, False, True] * 2


class HearsOnce(gossim.Algorithm):
    def worker(self, w):
        news = w.news()
        assert w.awaits_news
        w.send(1 - w.index, w.x)
        yield news
        assert not w.awaits_news
        yield from w.local_steps(1)


def test_a_worker_that_has_got_its_message_no_longer_waits_for_one():
    world = world_of(only_arm(algorithm=HearsOnce(), workers=2, network={"latency_s": 0.1}))
    list(world.event_loop(gradients=100, freed_rows=100))
    assert world.gradient_steps == 2


def test_compressing_a_gradient_is_no_change_of_a_workers_own_parameters():
    compression = {"name": "top_k", "fraction": 0.5}
    world = world_of(only_arm(algorithm={"name": "allreduce", "compression": compression, "error_feedback": 1}))
    list(world.event_loop(gradients=100, freed_rows=100))
    assert world.context.observed.stepped_with_mean
    assert world.context.observed.own_update_s is None
