"""Every function that takes a scenario accepts the forms that `gossim.run` accepts, or says what it expects."""

import copy
from pathlib import Path

import pytest
import yaml

import gossim
from gossim import InputError
from gossim.analysis import load_dataset
from gossim.testing import events, trajectory
from support.scenarios import BASE

PUSH = {"algorithm": {"name": "gosgd_push", "push_probability": 0.5}}
DATA = {**BASE, "until": {"time_s": 0.5}, "arms": {"push": PUSH}}


@pytest.fixture
def forms(folder):
    Path("a.yaml").write_text(yaml.safe_dump(DATA, sort_keys=False))
    return ["a.yaml", Path("a.yaml"), copy.deepcopy(DATA), gossim.load(DATA)]


def test_a_scenario_with_one_arm_stands_for_that_arm(forms):
    arm = gossim.load(DATA).arms["push"]
    expected = trajectory(arm)[2][-1]
    count = sum(1 for _ in events(arm))
    for form in forms:
        assert trajectory(form)[2][-1].equal(expected)
        assert sum(1 for _ in events(form)) == count


def test_advise_reads_each_form_alike_and_leaves_it_unchanged(forms):
    facts = [gossim.advise(form, latency="7ms", dry_run=True, quiet=True).facts for form in forms]
    assert [fact.pop("scenario") for fact in facts] == [["a.yaml"]] * 2 + [["given in Python"]] * 2
    assert facts == [facts[0]] * 4
    assert facts[0]["latency"] == ["7 ms one way"]
    assert forms[2] == forms[3].written() == DATA


@pytest.mark.parametrize(
    ("function", "arguments", "words"),
    [
        (trajectory, [DATA | {"arms": {"a": PUSH, "b": PUSH}}], r"2 arms.*scenario.arms\['a'\]"),
        (trajectory, [[DATA]], "type list, but must be a Scenario, a dictionary"),
        (gossim.run, [5], "type int, but must be a Scenario"),
        (gossim.sweep, [5], "type int, but must be a Scenario"),
        (gossim.tune, [5], "type int, but must be a Scenario"),
        (load_dataset, [DATA], "has no data set"),
        (gossim.advise, [["a.log", "b.log"]], "type list, but each must be the path of a file"),
        (gossim.advise, [DATA, "straggler"], "at most one scenario"),
    ],
)
def test_other_arguments_are_rejected_with_what_is_expected(function, arguments, words):
    with pytest.raises(InputError, match=words):
        function(*arguments)
