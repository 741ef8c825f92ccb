"""SWIFT, RelaySGD, EL-Oracle and Shatter, computed again from their published rules."""

from __future__ import annotations

import itertools

import networkx as nx
import numpy as np
import pytest

from gossim import ScenarioError
from support.published import IMMEDIATE, RING, K, M, Run, ends, taken
from support.registry import TOPOLOGIES
from support.scenarios import only_arm

HALVES = slice(0, 2), slice(2, 5)


def redrawn(nodes, degree):
    return TOPOLOGIES["redrawn_regular"].model_validate({"degree": degree}).build(nodes, 7)


@pytest.mark.parametrize("period", [1, 3])
def test_swift_averages_with_the_last_received_parameters(period, eta):
    run = Run({"name": "swift", "local_steps": period}, eta, network=IMMEDIATE)
    x, public, count = run.start.copy(), run.start.copy(), [0] * M
    for n, m in enumerate(itertools.islice(ends(7), K * M)):
        gradient = taken(run.problem, m, count[m], x[m])
        count[m] += 1
        if count[m] % period == 0:
            public[m] = x[m]
            x[m] = RING[m] @ public
        x[m] -= eta(n // M) * gradient


def test_swift_can_send_before_its_gradient(eta):
    run = Run({"name": "swift", "order": "send_first"}, eta, network=IMMEDIATE)
    x, count = run.start.copy(), [0] * M
    for n, m in enumerate(itertools.islice(ends(7), K * M)):
        x[m] = RING[m] @ x - eta(n // M) * taken(run.problem, m, count[m], x[m])  # every neighbour has sent its x
        count[m] += 1


TREES = {
    "ring": [[(0, 1), (1, 2), (0, 4), (4, 3)]] * 2,
    "complete": [[(0, 1), (1, 2), (1, 3), (2, 4)], [(4, 3), (3, 2), (3, 1), (2, 0)]],
}


@pytest.mark.parametrize(("topology", "period"), [("ring", 1), ("complete", 1), ("complete", 2)])
def test_relay_sgd_is_the_mean_of_delayed_parameters(topology, period, eta):
    """Without any messages: each link beyond the first delays by a round."""
    run = Run({"name": "relay_sgd", "local_steps": period}, eta, topology=topology)
    x, past = run.start, []
    for k in range(K):
        x = x - eta(k) * run.checked_gradients(k, x)
        if (k + 1) % period:
            continue
        past.append(x.copy())
        for half, links in zip(HALVES, TREES[topology], strict=True):
            for i, away in nx.all_pairs_shortest_path_length(nx.Graph(links)):
                x[i, half] = np.mean([past[-max(1, d)][j, half] for j, d in away.items() if d <= len(past)], axis=0)


@pytest.mark.parametrize(
    "algorithm",
    [
        {"name": "el_oracle", "degree": 2},
        {"name": "shatter", "degree": 2, "virtual_nodes": 1},
        {"name": "dpsgd", "order": "adapt_then_combine"},
    ],
)
def test_el_oracle_averages_on_a_new_graph_in_each_round(algorithm, eta):
    topology = {"name": "redrawn_regular", "degree": 2} if algorithm["name"] == "dpsgd" else "complete"
    run, graphs = Run({**algorithm, "local_steps": 2}, eta, topology=topology), redrawn(M, 2)
    x = run.start
    for k in range(K):
        x = x - eta(k) * run.checked_gradients(k, x)
        if k % 2:
            x = np.array([x[[m, *graphs.neighbours(m, k // 2)]].sum(axis=0) / 3 for m in range(M)])


def test_redrawn_graphs_shrink_disagreement_as_their_gap_says():
    graphs, x = redrawn(10, 3), np.arange(10) - 4.5
    left = [sum(x[[m, *graphs.neighbours(m, r)]].mean() ** 2 for m in range(10)) / (x @ x) for r in range(400)]
    assert np.mean(left) == pytest.approx((1 - graphs.spectral_gap()) ** 2, abs=5 * np.std(left) / 20)


def test_shatter_averages_each_coordinate_over_its_copies(eta):
    run, graphs = Run({"name": "shatter", "degree": 3}, eta), redrawn(2 * M, 3)
    x = run.start
    for k in range(K):
        x = x - eta(k) * run.checked_gradients(k, x)
        total, copies = x.copy(), np.ones_like(x)
        for sender, receiver in graphs.graph(k).to_directed().edges:
            half = HALVES[sender % 2]
            total[receiver // 2, half] += x[sender // 2, half]
            copies[receiver // 2, half] += 1
        x = total / copies


@pytest.mark.parametrize(
    ("algorithm", "rule"),
    [
        ({"name": "el_oracle", "degree": 3}, "5 workers of degree 3 are impossible"),
        ({"name": "shatter", "degree": 10}, "10 virtual nodes cannot have degree 10"),
    ],
)
def test_a_redrawn_graph_that_does_not_exist_is_rejected(algorithm, rule):
    with pytest.raises(ScenarioError, match=rule):
        only_arm(algorithm=algorithm, workers=5)
