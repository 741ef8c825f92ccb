"""Plain averaging takes PyTorch only for many steps of many workers, and equal workers run in lockstep."""

import pytest

import gossim
from gossim.profiling import Stopwatch
from gossim.runner.executor_choice import is_faster_in_numpy
from gossim.runner.lockstep import LOCKSTEP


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


@pytest.mark.parametrize(("step_s", "is_in_lockstep"), [(1, True), ({"distribution": "expon"}, False)])
def test_equal_workers_with_free_messages_run_in_lockstep(step_s, is_in_lockstep):
    scenario = {
        "workers": 4,
        "until": {"steps": 5},
        "problem": {"model": "quadratic"},
        "optimizer": {"learning_rate": 0.1},
        "compute": {"time_s": step_s},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
        "arms": ["dpsgd"],
    }
    stopwatch = Stopwatch()
    gossim.run(scenario, device="cpu", stopwatch=stopwatch, quiet=True)
    assert (LOCKSTEP in stopwatch.paths) == is_in_lockstep
