"""Plain averaging takes PyTorch only for many steps of many workers."""

import pytest

import gossim
from gossim.runner.executor_choice import is_faster_in_numpy


@pytest.mark.parametrize(
    ("arm", "workers", "dim", "steps", "is_numpy"),
    [
        ("gosgd_push", 255, 1000, 100_000, True),
        ("gosgd_push", 256, 1000, 230, True),
        ("gosgd_push", 256, 1000, 240, False),
        ("dpsgd", 256, 999, 100_000, True),
        ("dpsgd", 256, 1000, 240, False),
    ],
)
def test_the_choice(arm, workers, dim, steps, is_numpy):
    problem = {"model": {"name": "average", "dim": dim}}
    scenario = {"workers": workers, "repeats": 2, "until": {"steps": steps}, "problem": problem, "topology": "ring"}
    assert is_faster_in_numpy(gossim.load(scenario | {"arms": [arm]})) == is_numpy
