"""Inputs that are easy to get wrong are read as they are meant, or get an error that helps."""

from __future__ import annotations

import networkx as nx
import pytest

import gossim

AVERAGING = {"workers": 4, "until": {"steps": 3}, "problem": "average", "arms": ["dpsgd"]}


class Lazy(gossim.Algorithm):
    def worker(self, w):
        for _ in range(2100):
            w.x = yield from w.gossip(w.x)


def test_a_directed_file_with_every_link_in_both_directions_is_undirected(folder):
    nx.write_gml(nx.path_graph(4).to_directed(), "chain.gml")
    from_file = gossim.run(AVERAGING | {"topology": {"name": "edge_list", "file": "chain.gml"}}, quiet=True)
    assert from_file.probes.equals(gossim.run(AVERAGING | {"topology": "chain"}, quiet=True).probes)


def test_a_rule_that_does_not_preserve_the_mean_names_the_way_to_run_it():
    with pytest.raises(gossim.ScenarioError, match="must_average: false"):
        gossim.load(AVERAGING | {"topology": {"name": "star", "mixing": "uniform"}})


def test_a_long_unknown_metric_is_shortened():
    with pytest.raises(gossim.InputError) as raised:
        gossim.run(AVERAGING | {"metric": "x" * 500_000}, quiet=True)
    assert len(str(raised.value)) < 1000


def test_gossip_without_steps_warns_although_no_time_passes(caplog):
    gossim.run(AVERAGING | {"workers": 10, "topology": "ring", "arms": [Lazy]}, jobs=1)
    assert "has not computed a gradient in over 2,000 rounds" in caplog.text
