"""Arms that are evaluated on different samples of a split are not compared on that split."""

from __future__ import annotations

import pytest

from gossim.scenario.sweep import Sweep
from support.scenarios import DIGITS, scenario

PROBLEM = {"model": {"name": "logistic"}, "data": DIGITS | {"validation": 0.2}, "batch_size": 4}
ARM = {"algorithm": {"name": "allreduce"}}
SPLITS = ("train", "test", "validation")


@pytest.mark.parametrize("split", SPLITS)
def test_only_the_split_that_differs_is_not_compared(split):
    few = ARM | {"problem": {"evaluate": {f"{split}_samples": 10}}}
    described = scenario(problem=PROBLEM, arms={"all": ARM, "few": few}, target={"test_accuracy": 0.9})
    mismatch = f"arm all: all {split} samples; arm few: evaluate.{split}_samples = 10"
    assert {each: described.unlike(f"{each}_loss") for each in SPLITS} == dict.fromkeys(SPLITS, "") | {split: mismatch}
    assert bool(described.unlike("own_test_accuracy")) == (split == "test")
    assert any(mismatch in warning for warning in described.warnings)


def test_a_sweep_over_the_evaluated_samples_warns():
    data = scenario(problem=PROBLEM).written() | {"sweep": {"problem.evaluate.test_samples": [10, 20]}}
    assert any("evaluate.test_samples = 20" in warning for warning in Sweep.parse(data).warnings)
