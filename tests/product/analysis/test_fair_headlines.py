"""A headline names no winner by chance, compares no blown-up loss, and gives the cause that was observed."""

from __future__ import annotations

import re

import pytest

import gossim
from support.sweeps import answer_text

DIGITS = {"model": "logistic", "data": "digits", "batch_size": 8}


def screen(scenario, **options):
    return " ".join(str(gossim.run(scenario, quiet=True, jobs=1, figures=False, **options)).split())


@pytest.mark.parametrize("vary", [None, {"network.latency_s": [0.01]}])
def test_a_few_more_misses_name_no_winner(vary):
    scenario = {
        "workers": 10,
        "repeats": 5,
        "until": {"time_s": 10},
        "problem": "average",
        "compute": {"time_s": 0.1, "stragglers": [{"workers": [9], "factor": 10}]},
        "network": {"latency_s": 0.01, "loss": 0.05},
        "arms": ["gosgd_push", {"name": "sgp", "timeout_s": 0.2}],
    }
    assert "in 3 against 2 of 5 seeds, and do not differ significantly" in screen(scenario, vary=vary)


@pytest.mark.parametrize("baseline", [None, "dpsgd", "allreduce"])
def test_the_loss_of_workers_that_blew_up_is_not_compared(baseline):
    scenario = {
        "workers": 8,
        "topology": "ring",
        "until": {"steps": 150},
        "problem": {"model": {"name": "quadratic", "dim": 5, "gradient_noise": 0.1}},
        "optimizer": {"learning_rate": 0.1},
        "baseline": baseline,
        "arms": [
            {"name": "dpsgd", "order": "combine_then_adapt"},
            "allreduce",
        ],  # the other order is stable
    }
    text = screen(scenario)
    assert "blew up" in text
    assert "against" not in text


@pytest.mark.parametrize(
    ("algorithm", "rate", "is_weight"),
    [({"name": "sgp", "timeout_s": 0.2}, 0.3, True), ({"name": "gosgd_push", "push_probability": 1}, 3000, False)],
)
def test_lost_weight_is_the_cause_only_if_it_lengthens_the_steps(algorithm, rate, is_weight):
    split = {"from_s": 2, "until_s": 6, "groups": [[0, 1, 2], [3, 4, 5]]}
    scenario = {
        "workers": 6,
        "until": {"time_s": 9},
        "problem": DIGITS,
        "optimizer": {"learning_rate": rate},
        "compute": {"time_s": 0.1},
        "network": {"latency_s": 0.005, "partitions": [split]},
        "probe": {"recovery": False},
        "arms": [algorithm],
    }
    text = screen(scenario)
    assert ("divides its steps by its mixing weight" in text) == is_weight
    assert ("`gossim tune` can try others" in text) != is_weight


@pytest.mark.parametrize(("timeouts_s", "is_said"), [([0.01], True), ([0.1, 0.5], True), ([0.1], False)])
def test_a_timeout_of_gossip_is_no_deadline(timeouts_s, is_said):
    scenario = {
        "workers": 3,
        "until": {"time_s": 1},
        "problem": {"model": {"name": "quadratic", "dim": 2}},
        "optimizer": {"learning_rate": 0.01},
        "compute": {"time_s": 0.05},
        "network": {"latency_s": 0.02, "loss": 0.1},
        "arms": [{"name": "dpsgd", "timeout_s": 1}],
    }
    assert ("is no deadline" in screen(scenario, vary={"arms.dpsgd.algorithm.timeout_s": timeouts_s})) == is_said


@pytest.mark.system
def test_a_narrow_table_keeps_the_accuracy():
    arms = {
        "a_long_name": "allreduce",
        "another_long_name": {"algorithm": {"name": "gosgd_pull", "pull_probability": 0.2}},
    }
    scenario = {"workers": 3, "repeats": 3, "until": {"time_s": 2}, "problem": DIGITS, "arms": arms}
    scenario |= {"optimizer": {"learning_rate": 0.3}, "compute": {"time_s": 0.1}, "network": {"latency_s": 0.05}}
    results = gossim.run(scenario, quiet=True, jobs=1, figures=False)

    wide, narrow = (answer_text(results, width=width) for width in (120, 76))
    assert all(word in wide for word in ("acc.", "own", "final"))
    assert "acc." in narrow
    assert " own " not in narrow


def test_a_title_does_not_say_where_the_data_are():
    changes = {"problem.data.directory": "elsewhere", "workers": 4}
    assert gossim.load("slides_experiment").override(changes).shown_title.endswith("(changed: workers=4)")


RING = {
    "workers": 4,
    "topology": "ring",
    "until": {"steps": 20},
    "problem": DIGITS,
    "optimizer": {"learning_rate": 0.1},
}
FREE_LINKS = {"latency_s": 0, "bandwidth_bytes_per_s": None, "message_bytes": 8}
TIMED = {"workers": 2, "until": {"steps": 10}, "problem": "none", "network": FREE_LINKS}


def test_momenta_that_differ_are_all_named():
    heavy = {"algorithm": "dpsgd", "optimizer": {"momentum": 0.8}}
    text = screen(RING | {"arms": {"heavy": heavy, "quasi_global": "qg_dsgdm"}})
    assert re.search(r"momentum \((0.8 vs 0|0 vs 0.8)\) and beta \((unset vs 0.9|0.9 vs unset)\)", text)


def test_a_second_momentum_is_hinted_at_and_warned_of():
    with pytest.raises(gossim.ScenarioError, match="beta"):
        gossim.load(RING | {"arms": [{"name": "qg_dsgdm", "momentum": 0.9}]})

    shared = RING | {"optimizer": {"learning_rate": 0.1, "momentum": 0.9}}
    warnings = gossim.load(shared | {"arms": ["qg_dsgdm", "dpsgd"]}).warnings
    assert len([warning for warning in warnings if "adds to the momentum beta of qg_dsgdm" in warning]) == 1


@pytest.mark.parametrize(("rates", "side"), [([0.01, 0.03], "highest"), ([0.01, 1, 1000], None)])
def test_the_headline_says_if_the_best_value_ends_the_list(rates, side):
    text = screen(RING | {"arms": ["dpsgd", "allreduce"]}, vary={"optimizer.learning_rate": rates})
    assert re.findall(r"The best learning rate of \S+ and \S+ is the (\w+) value tried", text) == [side] * bool(side)


def test_the_headline_of_a_timed_job_has_its_duration_and_cost():
    arms = {name: {"algorithm": "allreduce", "compute": {"time_s": time_s}} for name, time_s in (("a", 2), ("b", 6))}
    text = screen(
        TIMED | {"compute": {"time_s": 1}, "prices": {"worker_per_hour": 90, "currency": "CHF"}, "arms": arms}
    )
    assert 'For 10 steps per worker, "a" takes 20 s and costs 1 CHF; "b" takes 60 s and costs 3 CHF.' in text


def test_no_accuracy_is_a_fraction_beside_one_in_percent():
    problem = DIGITS | {"data": {"name": "digits", "validation": 0.2}}
    results = gossim.run(
        RING | {"problem": problem, "metric": "validation_accuracy", "arms": ["allreduce"]}, quiet=True
    )
    last = results.probes.iloc[-1]
    (row,) = (line.split() for line in str(results).splitlines() if line.startswith("allreduce  "))
    assert str(results).count("[%]") == 2
    assert {f"{100 * last[name]:.3g}" for name in ("validation_accuracy", "test_accuracy")} <= set(row)


def test_a_list_of_bandwidths_is_up_and_down():
    def network(bandwidth):
        section = {"latency_s": 0, "bandwidth_bytes_per_s": bandwidth, "message_bytes": 100, "sharing": "fair"}
        return gossim.load(TIMED | {"compute": {"time_s": 1}, "network": section, "arms": ["allreduce"]}).network

    assert network([10, "2 kB/s"]) == network({"up": [10, 2000], "down": [10, 2000]})
