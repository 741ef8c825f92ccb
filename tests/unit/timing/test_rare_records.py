"""Records of the timing plane in situations that ordinary runs do not reach."""

import pytest

import gossim
from gossim.timing.core.clock import Clock
from gossim.timing.network.weight_ledger import WeightLedger
from gossim.timing.nodes import stagnation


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
