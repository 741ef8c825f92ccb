"""A worker's mean weight covers only the time in which it is up."""

from types import SimpleNamespace

import pytest

from gossim.timing.network.weight_ledger import WeightLedger


def test_every_outage_is_left_out():
    clock = SimpleNamespace(now=0)
    ledger = WeightLedger(clock, 2, lambda: 0.0)
    ledger.hold(0, 0.75)
    ledger.hold(1, 0.25)
    for down, up in [(10, 30), (50, 60)]:
        clock.now = down
        ledger.went_down(0)
        clock.now = up
        ledger.came_up(0)

    clock.now = 100
    means = ledger.means()
    assert (means.largest, means.smallest) == pytest.approx((0.75, 0.25))
