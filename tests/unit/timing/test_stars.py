"""Flows that are stored in the arrays of a star arrive at the same ticks, and in the same order, as single flows."""

from __future__ import annotations

from functools import partial
from unittest.mock import patch

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gossim.timing.network import fair_links
from gossim.timing.network.flows import Star
from support.max_min import max_min_rates
from support.transfers import empty_network

WORKERS = 24


def drawn_traffic(seed, scale, workers=WORKERS):
    """Return network settings and transfers, most of them to or from a server. Small integers cause many ties."""
    random = np.random.default_rng(seed)
    rates = random.choice([0.5, 1.0, 7.0, 40.0], workers + 1).tolist() if random.random() < 0.5 else 7.0
    bandwidth = {"up": rates, "down": rates}
    if random.random() < 0.3:
        regions = [[*range(workers - 2)], [workers - 2, workers - 1, workers]]
        bandwidth |= {"regions": regions, "within": 9.0, "between": 3.0, "uplink": [None, 5.0][random.integers(2)]}
    network = {"bandwidth_bytes_per_s": bandwidth, "sharing": "fair", "latency_s": float(random.integers(2))}
    network |= {"loss": 0.1, "resend": True} if random.random() < 0.2 else {}
    starts = random.integers(25, size=100) + random.random(100) * random.integers(2)
    transfers = []
    for start_s in starts:
        one, other = random.permutation(workers)[:2].tolist()
        pair = [(one, workers), (workers, one), (one, other)][random.choice(3, p=[0.5, 0.47, 0.03])]
        transfers.append((*pair, int(random.integers(1, 5)) * 7 * scale, start_s * scale))
    return network, transfers


def arrivals(network_settings, transfers, star_factor, crash_s):
    """Return the number and the tick of each transfer, in the order of arrival."""
    clock, network = empty_network(**network_settings)
    arrived = []
    for number, (*transfer, start_s) in enumerate(transfers):
        clock.after(start_s, partial(network.transfer, *transfer, lambda n=number: arrived.append((n, clock.now))))
    clock.after(crash_s, partial(network.crashed, 3))
    with patch.multiple(fair_links, CROWD=3, STAR_FACTOR=star_factor):
        clock.run()
    return arrived


@settings(max_examples=20)
@given(st.integers(0, 10**6), st.sampled_from([1, 1, 1, 20_000, 10**6]))  # large scales exceed floats and int64
def test_stars_change_neither_ticks_nor_order(seed, scale):
    traffic = drawn_traffic(seed, scale)
    assert arrivals(*traffic, 1, 15 * scale) == arrivals(*traffic, WORKERS, 15 * scale)


def test_a_star_has_max_min_fair_rates_without_visiting_single_flows():
    workers, rates = 300, [*np.random.default_rng(0).uniform(0.1, 2, 300).tolist(), 200.0]
    clock, network = empty_network(bandwidth_bytes_per_s={"up": rates, "down": rates}, sharing="fair")
    for worker in range(workers):
        clock.after(worker / 1000, partial(network.transfer, worker, workers, 100, lambda: None))
    clock.run(until=10**12)
    (star,) = network.sharing._stars.values()
    paths = {flow: [("up", flow.transfer.sender), ("down", workers)] for flow in star.flows}
    assert {flow: flow.rate for flow in paths} == pytest.approx(max_min_rates(paths, network.links.capacity))
    with (
        patch.object(fair_links, "new_rates", side_effect=fair_links.new_rates) as new_rates,
        patch.object(Star, "form", side_effect=Star.form) as form,
    ):
        clock.run()
    assert not form.called
    assert sum(star.hub in call.args[0] for call in new_rates.call_args_list) <= fair_links.CROWD + 1
