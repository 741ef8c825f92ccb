"""A headline names no winner by chance, compares no blown-up loss, and gives the cause that was observed."""

from __future__ import annotations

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
        "arms": ["dpsgd", "allreduce"],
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
