"""Delayed averaging and the one-hop collective follow their formulas, and serve as controls on slow links."""

import numpy as np
import pytest

import gossim

pytestmark = pytest.mark.system

CURVATURES = np.array([[1, 0.2], [0.1, 2], [0.5, 0.5]])
OPTIMA = np.array([[1, 0], [-2, 3], [0, 1]])
MODEL = {"name": "quadratic", "spectrum": CURVATURES.tolist(), "optimum": OPTIMA.tolist(), "start": [4, 4]}
RATE = 0.1


def run(algorithm, latency_s, steps=12, **options):
    scenario = {
        "workers": 3,
        "until": {"steps": steps},
        "dtype": "float64",
        "problem": {"model": MODEL | {"gradient_noise": 0}},
        "optimizer": {"learning_rate": RATE},
        "compute": {"time_s": 1},
        "network": {"latency_s": latency_s, "bandwidth_bytes_per_s": None},
        "arms": {"arm": {"algorithm": algorithm}},
    }
    return gossim.run(scenario, **options)


@pytest.mark.parametrize("latency_s", [0, 2.5, 5])
def test_each_average_is_applied_one_period_late_and_overlaps(latency_s):
    results = run({"name": "local_sgd", "period": 3, "delayed_average": True, "collective": "one_hop"}, latency_s)
    x = np.full((3, 2), 4.0)
    for _ in range(4):
        sent = x
        for _ in range(3):
            x = x - RATE * CURVATURES * (x - OPTIMA)
        x = x + sent.mean(axis=0) - sent
    np.testing.assert_allclose(results.values("arm")[-1], x, rtol=1e-12)
    assert results.probes["time_s"].max() == pytest.approx(4 * max(3, latency_s))


@pytest.mark.parametrize("workers", [2, 5])
def test_one_hop_pays_the_latency_once_and_sends_whole_vectors(workers):
    network = {"latency_s": 0.3, "bandwidth_bytes_per_s": 1000, "sharing": "fair"}
    scenario = {"workers": workers, "until": {"steps": 1}, "compute": {"time_s": 1}, "network": network}
    scenario |= {"problem": {"model": {"name": "quadratic", "dim": 100}}, "optimizer": {"learning_rate": RATE}}
    arms = {"arm": {"algorithm": {"name": "allreduce", "collective": "one_hop"}}}
    last = gossim.run(scenario | {"arms": arms}).probes.iloc[-1]
    assert last["time_s"] == pytest.approx(1 + 0.3 + (workers - 1) * 400 / 1000)
    assert last["bytes_sent"] == workers * (workers - 1) * 400


def test_the_controls_overlap_only_on_slow_links(pretend):
    pretend.limits(steps_to_choose_controls=32)
    arms = run("allreduce", 2.5, controls=True, gradients=False).scenario.arms
    assert arms["sync_best"].algorithm.collective.name == "one_hop"
    assert arms["local_delayed"].algorithm.period == 3
    assert "local_delayed" not in run("allreduce", 0.01, controls=True, gradients=False).scenario.arms
