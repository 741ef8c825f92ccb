"""`collective: direct` is timed by groups of workers, with the same results as message by message."""

from __future__ import annotations

from unittest.mock import patch

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gossim.cluster.collectives.standard import Direct
from gossim.tables.utilisation import overload_warnings
from support.scenarios import only_arm, world_of

pytestmark = pytest.mark.system

DIRECT = {"name": "allreduce", "collective": "direct"}


def simulate(arm):
    world = world_of(arm, message_bytes=10**7 + 1, with_gradients=False)
    list(world.event_loop(10**9, 10**9))
    return world


def outcome(arm):
    world = simulate(arm)
    summary = world.summary()
    return summary._replace(other_links=overload_warnings(summary)), world.network.bytes_between_regions


def drawn_network(random, workers):
    def regions():
        labels = random.integers(3, size=workers)
        return [np.flatnonzero(labels == label).tolist() for label in np.unique(labels)]

    def one_of(*choices):
        return choices[random.integers(len(choices))]

    listed, drawn = random.choice([1e6, 7e7], workers).tolist(), {"distribution": "expon", "scale": 1e8}
    limits = {key: one_of("fastest", None, 3e6, listed, drawn) for key in ("up", "down")}
    if random.random() < 0.5:
        counts = random.multinomial(workers, [0.25] * 4).tolist()
        places = dict(zip(("us", "europe", "asia", "australia"), counts, strict=True))
        return {"places": places, "bandwidth_bytes_per_s": limits, "efficiency": 0.9}
    by_region = {"regions": regions(), "within_s": 0.3, "between_s": 0.07}
    bandwidth = {"regions": regions(), "within": 1e8, "between": 3e6, "uplink": one_of(None, 7e6)}
    return {
        "latency_s": one_of(0.01, by_region, {"distribution": "expon"}),
        "bandwidth_bytes_per_s": bandwidth | limits,
        "message_overhead_s": 0.003,
        "sharing": "fair",
    }


@settings(max_examples=20)
@given(st.integers(0, 10**6), st.integers(2, 11), st.sampled_from([0, 1.3e-9]))
def test_groups_give_the_results_of_single_messages(seed, workers, reduction_s_per_byte):
    arm = only_arm(
        workers=workers,
        network=drawn_network(np.random.default_rng(seed), workers),
        algorithm=DIRECT | {"reduction_s_per_byte": reduction_s_per_byte},
        until={"gradient_steps": 2 * workers},
        probe={"every_s": 1e6},
        prices={"worker_per_hour": 1, "between_regions_per_gb": 0.1},
    )
    with patch("gossim.timing.collectives.timing.Direct"), patch("gossim.timing.network.link_load.Direct"):
        by_message = outcome(arm)
    assert outcome(arm) == by_message


def between_places(workers):
    network = {"places": {"us": workers // 2, "asia": workers // 2}}
    prices = {"worker_per_hour": 1, "between_regions_per_gb": 0.1}
    until = {"gradient_steps": 2 * workers}
    return only_arm(workers=workers, network=network, algorithm=DIRECT, until=until, prices=prices)


def test_the_messages_between_places_are_never_listed():
    with patch.object(Direct, "rounds", side_effect=AssertionError):
        assert simulate(between_places(200)).summary().other_links == []


@pytest.mark.parametrize("by_formula", [False, True])
def test_an_overloaded_pair_is_still_reported(by_formula):
    world = simulate(between_places(4))
    assert world.summary().other_links == []
    if by_formula:
        world.network.by_formula[Direct(), (0, 2), 10**8] += 1
    else:
        world.network.transfer(0, 2, 10**8, lambda: None)
    summary = world.summary()._replace(may_be_overloaded=True)  # as if its queue had grown
    assert any("from 0 to 2" in warning for warning in overload_warnings(summary))
