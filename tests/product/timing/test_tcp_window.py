"""A TCP window limits each connection to its size per round trip, for messages and for collectives."""

import pytest

import gossim
from gossim import ScenarioError
from gossim.testing import check_executors
from support.algorithms import ALGORITHMS
from support.registry import COLLECTIVES
from support.scenarios import only_arm, scenario
from support.transfers import arrivals

LONG = {"latency_s": 0.05, "bandwidth_bytes_per_s": 1e4, "tcp_window_bytes": 100, "sharing": "fair"}
"""Links on which a connection carries 1,000 bytes per second."""
SHARINGS = ["none", "fifo", "fair"]
REGIONS = {"regions": [[0, 1], [2, 3]], "within_s": 0.001, "between_s": 0.05}
SCHEDULED = ["ring", "tree", "recursive_doubling", "rabenseifner", "direct", "one_hop", "parameter_server"]


@pytest.mark.parametrize("sharing", SHARINGS)
@pytest.mark.parametrize(
    ("changes", "rate"),
    [
        ({}, 1000),
        ({"bandwidth_bytes_per_s": None}, 1000),
        ({"bandwidth_bytes_per_s": 500}, 500),
        ({"efficiency": 0.5}, 1000),
        ({"tcp_window_bytes": 1e6}, 1e4),
        ({"bandwidth_bytes_per_s": {"regions": [[0], [1]], "within": 1e4, "between": 400}}, 400),
        ({"bandwidth_bytes_per_s": {"regions": [[0], [1]], "within": 1e4, "between": 4000, "uplink": 2000}}, 1000),
    ],
)
def test_a_message_has_the_lower_of_its_bandwidth_and_the_windows_rate(sharing, changes, rate):
    network = LONG | changes | {"sharing": sharing}
    assert arrivals(network, [(0, 1, 2000.0, 0.0)]) == pytest.approx([0.05 + 2000 / rate])


def test_connections_have_a_window_each_and_the_messages_of_one_share_it():
    flows = [(0, 1, 1000.0, 0.0), (0, 2, 1000.0, 0.0), (0, 1, 1000.0, 0.0)]
    assert arrivals(LONG, flows) == pytest.approx([1.05, 1.05, 2.05])


def test_the_round_trip_is_the_sum_of_both_directions(tmp_path):
    (tmp_path / "latency.csv").write_text("0,0.02,0\n0.08,0,0\n0,0,0\n")
    network = LONG | {"latency_s": {"matrix": str(tmp_path / "latency.csv"), "unit": "s"}}
    flows = [(0, 1, 1000.0, 0.0), (1, 0, 1000.0, 0.0), (2, 0, 1000.0, 5.0)]
    assert arrivals(network, flows) == pytest.approx([1.02, 1.08, 5.1])


@pytest.mark.parametrize("sharing", SHARINGS)
def test_a_changing_bandwidth_limits_only_while_it_is_below_the_windows_rate(sharing, tmp_path):
    """500 bytes pass in the first second, and the other 2,000 at the window's rate."""
    (tmp_path / "rates.csv").write_text("time_s,bytes_per_s\n0,500\n1,10000\n100,10000\n")
    rates = {"replay": str(tmp_path / "rates.csv"), "column": "bytes_per_s"}
    network = LONG | {"bandwidth_bytes_per_s": rates, "sharing": sharing}
    assert arrivals(network, [(0, 1, 2500.0, 0.0)]) == pytest.approx([3.05], rel=0.02)


def collective_s(collective, workers=4, **network):
    data = scenario(
        algorithm={"name": "allreduce", "collective": collective},
        workers=workers,
        compute={"time_s": 1.0},
        network=LONG | {"message_bytes": 4000} | network,
        until={"gradient_steps": 2 * workers},
        probe={"every_s": 1000.0},
    )
    return gossim.run(data, gradients=False, quiet=True).probes["time_s"].max() / 2 - 1.0


@pytest.mark.parametrize(
    ("name", "seconds"),
    [
        ("ring", 6 * 0.05 + 6 * 1000 / 1000),
        ("direct", 2 * 0.05 + 2 * 1000 / 1000),  # three connections at once
        ("parameter_server", 2 * 0.05 + 2 * 4000 / 1000),  # four connections at once
    ],
)
def test_collectives_agree_with_hand_arithmetic(name, seconds):
    assert collective_s(name) == pytest.approx(seconds)


@pytest.mark.parametrize("latency_s", [0.05, REGIONS | {"regions": [[0, 1], [2, 3, 4]]}], ids=["uniform", "regions"])
@pytest.mark.parametrize("name", SCHEDULED)
def test_formulas_agree_with_simulated_messages(name, latency_s):
    if name != "parameter_server" and latency_s != 0.05:
        latency_s = REGIONS
    by_messages = collective_s({"name": name, "events": True}, latency_s=latency_s, bandwidth_bytes_per_s=None)
    assert collective_s(name, latency_s=latency_s, bandwidth_bytes_per_s=None) == pytest.approx(by_messages, rel=0.02)


@pytest.mark.parametrize("name", sorted(set(COLLECTIVES) - {"hierarchical", "measured"}))
def test_a_large_window_changes_nothing_and_a_small_one_slows_every_collective(name):
    without = collective_s(name, 5, tcp_window_bytes=None)
    assert collective_s(name, 5, tcp_window_bytes="1 GB") == without
    assert collective_s(name, 5) > 1.5 * without


@pytest.mark.parametrize("name", ["gosgd_push", "dpsgd", "adpsgd"])
def test_both_executors_agree(name):
    check_executors(only_arm(algorithm=ALGORITHMS[name], network=LONG, until={"time_s": 2.0}))


def test_bad_windows_are_rejected(tmp_path):
    with pytest.raises(ScenarioError, match="tcp_window_bytes = 0: must be > 0"):
        scenario(network=LONG | {"tcp_window_bytes": 0})
    assert scenario(network={"latency_s": 0.05, "tcp_window_bytes": 100}).network.sharing == "fair"
    (tmp_path / "ping.csv").write_text("time_s,latency_s\n0,0.05\n1,0.1\n")
    with pytest.raises(ScenarioError, match="needs a latency that is constant over time"):
        scenario(network=LONG | {"latency_s": {"replay": str(tmp_path / "ping.csv"), "column": "latency_s"}})
