"""Equivalent descriptions of a cluster get the same treatment, and common guesses get the right hint."""

import re

import pytest
import yaml

import gossim
from support.commands import gossim_command

CLUSTER = {
    "workers": 4,
    "until": {"time_s": 30},
    "problem": {"model": "quadratic"},
    "optimizer": {"learning_rate": 0.1},
    "compute": {"time_s": 0.1},
    "arms": ["dpsgd"],
}


def error_of(**changes):
    with pytest.raises(gossim.ScenarioError) as raised:
        gossim.load(CLUSTER | changes)
    return " ".join(raised.value.problems)


@pytest.mark.parametrize(
    ("changes", "hint"),
    [
        ({"compute": {"time_s": {"distribution": "exponential"}}}, "'expon'"),
        ({"failures": []}, "'faults'"),
        ({"churn": {}}, "'faults'"),
        ({"problem": {"model": {"name": "quadratic", "noise": 1}}}, "'gradient_noise'"),
        ({"problem": {"model": {"name": "quadratic", "dimension": 3}}}, "'dim'"),
    ],
)
def test_a_common_guess_leads_to_the_right_name(changes, hint):
    assert f"did you mean {hint}" in error_of(**changes)


def test_a_list_of_step_times_leads_to_the_rule_that_has_them():
    times_s = [0.1, 0.2, 0.1, 0.5]
    section = yaml.safe_load(re.search("write `(.*?)`", error_of(compute={"time_s": times_s}))[1])
    (arm,) = gossim.load(CLUSTER | section).arms.values()
    assert [arm.gradient_s(0, worker)(0.0) for worker in range(4)] == pytest.approx(times_s)


@pytest.mark.parametrize(
    ("stated", "expected"),
    [
        ({}, "^$"),
        ({"latency_s": 0}, r"^defaults .*bandwidth_bytes_per_s = as measured .*latency_s is as stated"),
        ({"bandwidth_bytes_per_s": None}, r"^defaults .*latency_s = as measured .*bandwidth_bytes_per_s is as stated"),
        ({"latency_s": 0, "bandwidth_bytes_per_s": None}, r"^network.places: .*remove network.latency_s and network.b"),
    ],
)
def test_links_that_replace_those_of_places_are_named(stated, expected):
    scenario = gossim.load(CLUSTER | {"network": {"places": {"us": 2, "asia": 2}, **stated}})
    assert re.search(expected, " ".join(scenario.warnings))


@pytest.mark.parametrize(("name", "key"), [("random_slowdown", "probability"), ("churn", "mean_up_s")])
def test_the_list_has_stragglers_and_faults(name, key, folder):
    assert name in gossim_command("list", cwd=folder).stdout
    assert key in gossim_command("list", name, cwd=folder).stdout
