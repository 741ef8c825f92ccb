"""Dotted keys reach arms whose names contain dots, as `p_0.1` does in the shipped scenarios."""

from __future__ import annotations

import pytest

import gossim
from support.present import present
from support.scenarios import BASE, scenario
from support.sweeps import sweep_of

ARMS = {name: {"algorithm": {"name": "sgd"}} for name in ("p_0", "p_0.1", "p_0.01")}


def rates(described: gossim.Scenario) -> list[object]:
    return [present(arm.optimizer).learning_rate for arm in described.arms.values()]


@pytest.mark.parametrize("name", ARMS)
def test_a_key_changes_only_the_arm_that_it_names(name: str) -> None:
    key, before = f"arms.{name}.optimizer.learning_rate", scenario(arms=ARMS)
    expected = [0.125 if arm == name else rate for arm, rate in zip(ARMS, rates(before), strict=True)]
    assert rates(before.override({key: 0.125})) == expected
    assert rates(sweep_of({**BASE, "arms": ARMS, "sweep": {key: [0.125, 0.25]}}).points[0].scenario) == expected


@pytest.mark.slow
def test_each_arm_is_tuned_over_its_own_values() -> None:
    over = {"arms.p_0.optimizer.learning_rate": [0.01, 0.02], "arms.p_0.1.optimizer.learning_rate": [0.03, 0.04]}
    tuned = gossim.tune(scenario(arms=ARMS), over, seeds=1, quiet=True)
    assert [*tuned.chosen] == ["p_0", "p_0.1"]
    assert [key for values in tuned.chosen.values() for key in values] == [*over]
    assert len(tuned.trials) == 4
