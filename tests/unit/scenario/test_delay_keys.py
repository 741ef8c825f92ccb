"""Every key that delays a message counts as a delay, in the network and in a scenario that describes no cluster."""

from __future__ import annotations

import pytest

from gossim.cluster.network.section import NetworkSettings
from gossim.scenario.assumed import STEP_TIME, inherited_from_no_cluster

INSTANT = {"latency_s": 0.0, "bandwidth_bytes_per_s": None}


@pytest.mark.parametrize("key", ["latency_s", "message_overhead_s", "after_idle_s", "bandwidth_bytes_per_s"])
def test_the_network_and_the_scenario_agree_on_what_is_a_delay(key: str) -> None:
    assert NetworkSettings.model_validate(INSTANT | {key: 0.5}).has_delays
    assert STEP_TIME in inherited_from_no_cluster({}, {"network": {key: 0.5}})


def test_instant_links_have_no_delay() -> None:
    assert not NetworkSettings.model_validate(INSTANT).has_delays
    assert not inherited_from_no_cluster({}, {"network": INSTANT})
