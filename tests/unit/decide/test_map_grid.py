"""The cells of a map have the stated clusters, and every family may make the same moves in tuning."""

from __future__ import annotations

import numpy as np
import pytest

from gossim import Scenario
from gossim.analysis.measures.censored import Times
from gossim.decide.map.decision import decided_row
from gossim.decide.map.entrants import GOSSIP, LOCAL, SYNC, entrants_of
from gossim.decide.map.grid import cell_scenario, default_grid, grid_over
from gossim.decide.map.words import place_words
from gossim.scenario.controls.arms import with_controls
from support.scenarios import BASE

pytestmark = [pytest.mark.system, pytest.mark.usefixtures("short_samples")]

SCENARIO = Scenario.parse(BASE | {"target": {"train_loss": 0.1}, "compute": {"time_s": 0.1}})


def clusters(grid):
    return [cell_scenario(SCENARIO, cell) for cell in grid.cells]


def test_an_eighth_of_the_workers_of_each_cell_are_slow():
    found = clusters(grid_over(SCENARIO, {"workers": [2, 8, 64], "slowdown": [5]}))
    assert [cluster.compute.stragglers[0].workers for cluster in found] == [(1,), (7,), tuple(range(56, 64))]


def test_the_default_grid_is_a_grid_over_three_keys():
    keys = {"network.bandwidth_bytes_per_s": ["1kB/s", "8 Mbit/s"], "slowdown": [1, 3]}
    general = grid_over(SCENARIO, keys | {"stragglers": ["persistent", "random"]})
    assert clusters(general) == clusters(default_grid(SCENARIO, [3, 1], [1e6, 1e3]))
    assert len({cell.name for cell in general.cells}) == 6  # without a slowdown, the kind makes no difference


def test_the_name_of_a_cell_is_safe_and_does_not_depend_on_the_rest_of_the_grid():
    step = {"distribution": "lognorm", "s": 1, "scale": 0.1}
    (alone,) = grid_over(SCENARIO, {"compute.time_s": [step], "workers": [4]}).cells
    larger = grid_over(SCENARIO, {"workers": [2, 4], "compute.time_s": ["1 ms", step]})
    assert larger.cells[-1].name == alone.name
    assert not set(alone.name) & set('/\\:*?"<>| ')
    assert place_words(larger.cells[0].values) == "workers: 2; time per gradient: 1 ms"


@pytest.mark.parametrize(
    ("latency_s", "bandwidth", "probability", "local_steps"), [(0.5, None, 1, 10), (0, 80, 1 / 6, 8)]
)
def test_latency_spaces_out_only_the_exchanges_that_wait(latency_s, bandwidth, probability, local_steps):
    """An average of 40 bytes among four takes two latencies and 60 bytes per link, and a step 0.1 s."""
    network = {"latency_s": latency_s, "bandwidth_bytes_per_s": bandwidth} | ({"sharing": "fair"} if bandwidth else {})
    (cluster,) = clusters(grid_over(SCENARIO, {"network": [network]}))
    entrants = entrants_of(cluster)
    push, pull, pairwise, quasi_global, overlapping = (
        entrants.by_name[name].arm["algorithm"] for name in entrants.of(GOSSIP)
    )
    assert (push["push_probability"], pairwise["local_steps"]) == (probability, local_steps)
    assert pull["pull_probability"] == 1 / local_steps
    assert quasi_global["local_steps"] == 2 * overlapping["local_steps"] == local_steps


@pytest.mark.parametrize(("topology", "used"), [("complete", "one_peer_exponential"), ("ring", "ring")])
def test_gossip_for_non_iid_data_keeps_a_sparse_graph_and_has_its_own_momentum(topology, used):
    optimizer = {"learning_rate": 0.01, "momentum": 0.9, "nesterov": True}
    (cluster,) = clusters(grid_over(SCENARIO, {"topology": [topology]}))
    cluster = cluster.override({"optimizer": optimizer})
    entrant = entrants_of(cluster).by_name["qg_dsgdm"]
    arm = cluster.override({"arms": {"only": entrant.arm}}).arms["only"]
    assert (arm.topology.name, arm.optimizer.momentum) == (used, 0)
    assert entrant.grid.rate == pytest.approx(0.4 * 0.01 / (1 - 0.9))


def test_every_family_can_leave_out_the_slow_worker():
    (cluster,) = clusters(grid_over(SCENARIO, {"slowdown": [5]}))
    entrants = entrants_of(cluster)
    for family in (GOSSIP, LOCAL, SYNC):
        assert any(entrants.by_name[name].arm.get("workers") == 3 for name in entrants.of(family))


@pytest.mark.parametrize("stated", [None, 0.0, 0.5])
def test_all_entrants_have_the_same_momenta(stated):
    (cluster,) = clusters(grid_over(SCENARIO, {"workers": [2]}))
    if stated is not None:
        cluster = cluster.override({"optimizer.momentum": stated})
    entrants = entrants_of(cluster).by_name

    for name, entrant in entrants.items():
        key = "algorithm.beta" if name == "qg_dsgdm" else "optimizer.momentum"
        tried = [point[key] for axis in entrant.grid.others for point in axis.points]
        assert tried == ([0, 0.6, 0.9, 0.97, 0.99] if stated is None else [])
        assert entrant.grid.passes == 2
    assert entrants["qg_dsgdm"].arm["algorithm"].get("beta") == stated


def test_a_map_has_the_baselines_of_the_controls_and_survives_a_crash():
    (cluster,) = clusters(grid_over(SCENARIO, {"network.latency_s": [0.3]}))
    cluster = cluster.override({"faults": [{"name": "crash", "workers": [1], "at_s": 1}]})
    entrants = entrants_of(cluster)
    controls = with_controls(cluster)[0].written()["arms"]

    detector = {"heartbeat_timeout_s": controls["sync_best"]["algorithm"]["timeout_s"]}
    assert entrants.by_name["sync_best"].arm == controls["sync_best"] | detector
    assert controls["sync_best"]["algorithm"].items() >= {"collective": "one_hop", "stop": False}.items()
    assert entrants.by_name["local_delayed"].arm == controls["local_delayed"] | detector
    assert entrants.of(LOCAL) == ["local_sgd", "local_delayed"]
    assert entrants.by_name["gosgd_pull"].arm["algorithm"]["timeout_s"] > 2 * 0.3


@pytest.mark.parametrize(("lead", "rivals"), [(1.25, SYNC), (1.35, "")])
def test_a_small_lead_is_a_tie_although_it_holds_in_every_seed(lead, rivals):
    def times_of(family, seeds):
        return Times(np.linspace(10, 11, seeds) * {GOSSIP: 1, SYNC: lead, LOCAL: 2}[family])

    row = decided_row([GOSSIP, LOCAL, SYNC], [], times_of, 10)
    assert (row["soonest"], row["rivals"], row["resolved"]) == (GOSSIP, rivals, not rivals)
    assert row["lead"] == pytest.approx(lead)
