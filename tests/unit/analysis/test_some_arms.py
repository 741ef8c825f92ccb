"""Arms that are chosen for a figure keep their colours, and may have commas in their names."""

from __future__ import annotations

from typing import Any

import pytest
import yaml

import gossim
from gossim import InputError, Results
from gossim.analysis.measures.some_arms import SomeArms
from gossim.scenario.arm_choice import chosen_arms
from support.drawing import colours_of
from support.learning import LEARNING
from support.scenarios import scenario


@pytest.fixture(scope="module")
def results():
    return gossim.run(scenario(arms=LEARNING["arms"]))


def test_arms_keep_their_colours_when_some_are_left_out(results: Results) -> None:
    some = SomeArms.of(results, ["alone", "push"])
    assert list(some.scenario.arms) == ["push", "alone"]
    assert set(some.probes["arm"]) == {"push", "alone"}
    assert {arm: colours_of(some)[arm] for arm in ("push", "alone")} == {
        arm: colours_of(results)[arm] for arm in ("push", "alone")
    }


def test_arm_names_may_contain_commas() -> None:
    arms = ["a", "b (x=1, y=2)", "b (x=1", "in step, all"]
    assert chosen_arms(["a,b (x=1, y=2)"], arms) == ["a", "b (x=1, y=2)"]
    assert chosen_arms(["in step, all", "a"], arms) == ["in step, all", "a"]
    with pytest.raises(InputError, match="there is no arm 'c'; valid: a, b"):
        chosen_arms(["a,c"], arms)


def test_scenarios_stay_as_they_are(results: Results) -> None:
    before: Any = yaml.safe_load(results.scenario.to_yaml())
    SomeArms.of(results, ["push"])
    assert yaml.safe_load(results.scenario.to_yaml()) == before
