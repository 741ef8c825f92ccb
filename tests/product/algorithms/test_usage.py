"""Every algorithm's entry has YAML that can be pasted into an arm, and a sentence on when to use it."""

from __future__ import annotations

import inspect

import pytest
import yaml

import gossim
from gossim.algorithms import ALGORITHMS, Algorithm
from support.commands import command


def pasted(name):
    """Return the first scenario with an arm `pasted` from the algorithm's docstring, and the sentence after it."""
    _, lines, sentence, *_ = inspect.getdoc(ALGORITHMS[name]).split("\n\n")
    return gossim.load("straggler").override({"arms": {"pasted": yaml.safe_load(lines), **BASELINE}}), sentence


BASELINE = {"baseline": {"algorithm": {"name": "allreduce"}}}


def test_the_yaml_of_every_algorithm_is_a_valid_arm_and_is_followed_by_its_use():
    for name in ALGORITHMS:
        scenario, sentence = pasted(name)
        assert scenario.arms["pasted"].algorithm.name == name
        assert scenario.warnings == []
        assert sentence.startswith("Use it ")
        assert ("needs a server" in " ".join(sentence.split())) == (ALGORITHMS[name].servers > 0), name
        if "sparse graph" in sentence:
            assert scenario.arms["pasted"].topology.name != "complete", name


@pytest.mark.slow
@pytest.mark.parametrize("name", ALGORITHMS)
def test_the_yaml_of_every_algorithm_lowers_the_loss(name):
    scenario = pasted(name)[0].override({"repeats": 1, "until.time_s": 8, "probe.every_s": 8})
    probes = gossim.run(scenario, quiet=True, jobs=1).probes
    losses = probes[probes.arm == "pasted"].train_loss
    assert losses.iloc[-1] < losses.iloc[0]


def test_list_shows_the_yaml_and_the_use():
    status, text = command("list", "gosgd_push")
    assert status == 0
    assert "  algorithm: {name: gosgd_push, push_probability: 0.05}\n\n  Use it when no worker should" in text


def test_an_algorithm_without_them_is_listed_too(monkeypatch):
    class Plain(Algorithm):
        """Do nothing."""

    monkeypatch.setattr("gossim.algorithms.NAMED_ALGORITHMS", {"plain": Plain})
    assert "Do nothing." in command("list", "plain")[1]
    assert "plain" in command("list", "algorithms")[1]
