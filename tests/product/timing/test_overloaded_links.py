"""An overload is found on the link of a node, a region or a pair, and a diagnosis of poor training names that link."""

from __future__ import annotations

import pytest

import gossim

SITES = [list(range(16)), list(range(16, 32))]
CLUSTER = {
    "workers": 32,
    "problem": "none",
    "until": {"time_s": 30},
    "compute": {"time_s": 0.1},
    "arms": [{"name": "gosgd_push", "push_probability": 0.1}],
}


def overloads(bandwidth, **sections):
    network = {"latency_s": 0.001, "message_bytes": 1e7, "bandwidth_bytes_per_s": bandwidth}
    found = gossim.run(CLUSTER | {"network": network} | sections, quiet=True).diagnosis()
    return list(found.query("kind == 'overloaded_link'")["text"])


@pytest.mark.parametrize(("uplink", "count"), [(5e7, 1), (2e8, 0)])
def test_the_uplink_of_a_region(uplink, count):
    """Each site offers its uplink 16 · 16/31 messages of 10 MB per second, which are 83 MB/s."""
    found = overloads({"regions": SITES, "within": 1e9, "between": 1e9, "uplink": uplink})
    assert len(found) == count
    assert all(" region " in text for text in found)


@pytest.mark.parametrize(("rate", "count"), [(1e7, 1), (1e8, 0)])
def test_the_link_of_a_pair(rate, count):
    """Worker 0 offers each of its four peers 2.5 messages of 10 MB per second."""
    matrix = [[1e9] * 5 for _ in range(5)]
    matrix[0][1] = rate
    found = overloads(
        {"matrix": matrix, "unit": "B/s"}, workers=5, arms=[{"name": "gosgd_push", "push_probability": 1}]
    )
    assert len(found) == count
    assert all("from node 0 to node 1" in text for text in found)


@pytest.mark.system
def test_poor_training_on_a_strained_link_is_not_blamed_on_the_learning_rate():
    scenario = {
        "workers": 8,
        "repeats": 3,
        "until": {"time_s": 40},
        "problem": {"model": "logistic", "data": "digits", "batch_size": 8},
        "optimizer": {"learning_rate": 0.3},
        "compute": {"time_s": 0.1},
        "network": {"latency_s": "1ms", "bandwidth_bytes_per_s": "100kbit/s"},
        "target": {"test_accuracy": 0.9},
        "arms": ["gosgd_push"],
    }
    (text,) = gossim.run(scenario, quiet=True, jobs=1).diagnosis().query("kind == 'target_not_held'")["text"]
    assert "link of worker" in text
    assert "learning rate" not in text
