"""A screen says why a server is ahead, what a rate sums, and never praises an arm without a result."""

from __future__ import annotations

import pytest

import gossim

QUADRATIC = {
    "workers": 4,
    "until": {"time_s": 5},
    "problem": {"model": {"name": "quadratic", "dim": 4, "gradient_noise": 0.2}},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 0.1},
}


def screen(results):
    return " ".join(str(results).split())


@pytest.mark.parametrize(
    ("server", "rival", "is_named"),
    [
        ({}, "allreduce", True),
        ({"gradient_scale": 0.25}, "allreduce", False),
        ({"staleness_aware": True}, "allreduce", False),
        ({}, {"name": "ssp", "staleness": 2}, False),
    ],
    ids=["full_rate", "scaled", "staleness_aware", "two_servers"],
)
def test_a_server_that_applies_each_gradient_in_full_is_named(server, rival, is_named):
    results = gossim.run(QUADRATIC | {"arms": [{"name": "downpour", **server}, rival]}, quiet=True)
    assert ("applies each gradient at the full rate; see gradient_scale" in screen(results)) == is_named


def test_a_rate_of_the_cluster_says_so():
    timing = {"workers": 4, "problem": "none", "until": {"time_s": 5}, "compute": {"time_s": 0.5}}
    network = {"latency_s": 0, "bandwidth_bytes_per_s": None, "message_bytes": 8}
    text = screen(gossim.run(timing | {"network": network, "arms": ["allreduce"]}, quiet=True))
    assert "8 gradient steps per second, summed over all workers" in text
    assert text.count("all workers") == 2


@pytest.mark.parametrize("order", [("timid", "bold"), ("bold", "timid")])
def test_no_sentence_lets_an_arm_reach_a_target_that_it_misses(order):
    rates = {"timid": 0.01, "bold": 0.1}
    arms = {name: {"algorithm": "allreduce", "optimizer": {"learning_rate": rates[name]}} for name in order}
    results = gossim.run(QUADRATIC | {"repeats": 5, "target": {"train_loss": 0.05}, "arms": arms}, quiet=True)
    assert results.summary().loc["timid", "reached"] == 0
    assert "timid reaches" not in " ".join(results.sentences())


def test_a_value_that_diverges_is_not_called_best():
    arms = {"allreduce": "allreduce", "gossip": {"algorithm": "dpsgd", "optimizer": {"learning_rate": 50}}}
    with pytest.raises(gossim.RunError) as raised:
        gossim.run(QUADRATIC | {"arms": arms}, vary={"arms.gossip.optimizer.learning_rate": [50, 100]}, quiet=True)
    assert screen(raised.value.results).startswith("With the settings that were tried")


def test_a_misplaced_key_gets_a_path_that_works():
    on_a_star = QUADRATIC | {"topology": "star"}
    scenario = on_a_star | {"arms": {"gossip": {"algorithm": {"name": "dpsgd", "weights": "lazy"}}}}
    with pytest.raises(gossim.InputError, match=r"'arms\.gossip\.topology\.mixing'"):
        gossim.load(scenario)
    gossim.load(on_a_star | {"arms": {"gossip": "dpsgd"}}).override({"arms.gossip.topology.mixing": "lazy"})

    one_arm = gossim.load(QUADRATIC | {"arms": [{"name": "local_sgd", "period": 4}]})
    with pytest.raises(gossim.InputError, match=r"'arms\.local_sgd\.algorithm\.period'"):
        gossim.run(one_arm, vary={"algorithm.period": [1, 2]}, quiet=True)
