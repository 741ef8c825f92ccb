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


@pytest.mark.parametrize(("batch_size", "epochs", "warning"), [(300, 10, "allowed 6 of 10"), (4, 21, None)])
def test_a_limit_in_epochs_warns_only_if_rounding_loses_periods(batch_size, epochs, warning, caplog):
    """A worker has 359 samples, so its epoch is rounded up from 1.2 to 2 steps, or from 89.8 to 90."""
    problem = {"model": "logistic", "data": "digits", "batch_size": batch_size}
    scenario = {"workers": 4, "until": {"epochs": epochs}, "problem": problem, "optimizer": {"learning_rate": 0.1}}
    gossim.run(scenario | {"arms": [{"name": "local_sgd", "period": "1 epoch"}]}, gradients=False, jobs=1)
    assert warning in caplog.text if warning else "until.epochs allowed" not in caplog.text
