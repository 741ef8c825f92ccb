"""The memory estimate counts a dense graph even if the algorithm sends to one neighbour at a time."""

from __future__ import annotations

import pytest

from gossim.scenario.estimates.limits import ScenarioRejected, require_feasible
from support.scenarios import scenario


@pytest.fixture(autouse=True)
def four_gigabytes(monkeypatch):
    monkeypatch.setattr("gossim.scenario.estimates.limits.machine_bytes", lambda: 4e9)


@pytest.mark.parametrize(
    "topology",
    [
        {"name": "k_regular", "degree": 5000},
        {"name": "k_out", "degree": 5000},
        {"name": "redrawn_regular", "degree": 5000},
        {"name": "erdos_renyi", "edge_probability": 0.1},
        {"name": "small_world", "neighbours": 5000, "rewiring_probability": 0.1},
        {"name": "matchings", "base": "complete", "activation_probability": 0.001},
    ],
    ids=lambda topology: topology["name"],
)
def test_a_graph_that_does_not_fit_is_rejected(topology):
    with pytest.raises(ScenarioRejected, match="for workers and links"):
        require_feasible(scenario(workers=50_000, topology=topology))


@pytest.mark.parametrize("topology", ["complete", {"name": "k_regular", "degree": 50}])
def test_an_implicit_or_sparse_graph_fits(topology):
    require_feasible(scenario(workers=50_000, topology=topology))
