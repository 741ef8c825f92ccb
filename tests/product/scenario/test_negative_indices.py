"""A negative index of a worker counts from the end."""

from __future__ import annotations

import pytest

import gossim
from support.scenarios import only_arm


@pytest.mark.parametrize("workers", [2, 16])
def test_a_shared_rule_counts_from_the_shared_workers(workers):
    changes = {"workers": workers, "repeats": 1, "compute.time_s": 1, "until.time_s": 10}
    results = gossim.run(gossim.load("straggler").override(changes), gradients=False)
    steps = results.workers.groupby(["arm", "worker"])["steps"].max()
    assert list(steps["gosgd_push"]) == [10] * (workers - 1) + [2]
    assert list(steps["sgd"]) == [10]


def test_the_rules_of_an_arm_count_from_its_own_workers():
    rules = {"faults": [{"name": "crash", "workers": [-1], "at_s": 1}], "byzantine": {"name": "stuck", "workers": [-6]}}
    arm = only_arm(arms={"arm": {"algorithm": {"name": "gosgd_push", "push_probability": 1}, "workers": 6} | rules})
    assert arm.faults[0].workers == (5,)
    assert arm.byzantine[0].workers == (0,)


def test_an_index_before_the_first_worker_is_reported_once():
    with pytest.raises(gossim.ScenarioError, match=r"1 problem\n.*must be at least -8: -1 is the last of 8 workers"):
        gossim.load("straggler").override({"compute.stragglers": [{"workers": [-9], "factor": 2}]})
