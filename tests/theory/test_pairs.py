"""`adpsgd` and `acid` average a pair once, however requests cross, and whenever replies arrive."""

from __future__ import annotations

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import gossim
from support.scenarios import scenario

pytestmark = pytest.mark.system

QUANTIZED = {"compression": {"name": "quantize", "bits": 12}}


@pytest.mark.parametrize("options", [{}, {"timeout_s": 0.01}, QUANTIZED], ids=["plain", "late", "quantized"])
@pytest.mark.parametrize("offset", [1.0, 1.1], ids=["together", "staggered"])
def test_two_workers_that_ask_each_other_end_at_their_mean(offset, options):
    """The requests leave at 1 s and at `offset`, and both replies are applied before 2.5 s."""
    results = gossim.average(
        [0, 10],
        "complete",
        3,
        {"name": "adpsgd", **options},
        compute={"stragglers": [{"workers": [1], "factor": offset}]},
        network={"latency_s": 0.3},
        probe={"every_s": 0.05},
    )
    values = results.values()[:, :, 0]
    tolerance = 0.01 if options is QUANTIZED else 1e-12
    np.testing.assert_allclose(values[results.probes["time_s"] >= 2.5], 5, atol=tolerance)


@settings(max_examples=10)
@given(
    workers=st.integers(2, 6),
    graph=st.sampled_from(["ring", "star", "complete"]),
    latency_s=st.sampled_from([0, 0.2, 1, 2.5]),
    jitter_s=st.sampled_from([None, {"distribution": "expon", "scale": 1}]),
    timeout_s=st.sampled_from([None, 0.1, 2]),
    seed=st.integers(0, 99),
)
def test_averaging_is_doubly_stochastic(workers, graph, latency_s, jitter_s, timeout_s, seed):
    """Each worker starts at a unit vector, so its value lists the shares of all starts."""
    network = {"latency_s": latency_s, "jitter_s": jitter_s}
    algorithm = {"name": "adpsgd", "timeout_s": timeout_s}
    values = gossim.average(np.eye(workers), graph, 300, algorithm, network=network, seed=seed).values()
    assert values.min() >= -1e-12
    np.testing.assert_allclose(values.sum(axis=2), 1, atol=1e-12)
    np.testing.assert_allclose(values[-1], 1 / workers, atol=1e-3)


@pytest.mark.parametrize("timeout_s", [None, 0.01])
@pytest.mark.parametrize("name", ["adpsgd", "acid"])
def test_a_pair_with_a_long_round_trip_keeps_its_mean_and_trains(name, timeout_s):
    algorithm = {"name": name, "timeout_s": timeout_s}
    values = gossim.average([0, 10], "complete", 300, algorithm, network={"latency_s": 1.5}).values()
    np.testing.assert_allclose(values[-1], 5, atol=1e-6)
    problem = {"model": {"name": "quadratic", "spectrum": [1, 2], "start": [4, 4]}}
    network = {"latency_s": 0.15, "bandwidth_bytes_per_s": None}
    settings = scenario(algorithm=algorithm, workers=2, problem=problem, network=network, until={"gradient_steps": 600})
    last = gossim.run(settings, executor="numpy").probes.iloc[-1]
    assert max(last["train_loss"], last["consensus_distance"]) < 1e-3
