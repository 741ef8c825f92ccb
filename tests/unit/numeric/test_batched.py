"""The batched executor computes any program as the reference does, in few calls."""

from __future__ import annotations

from typing import Any
from unittest.mock import patch

import numpy as np
import pytest
import torch
from hypothesis import HealthCheck, given, settings

from gossim.numeric.batched import Batched
from gossim.numeric.functions import FUNCTIONS, adam_step
from gossim.numeric.reference import Reference
from gossim.optimizers.adam import AdamStep
from gossim.problems.threads import threads_for_torch
from gossim.problems.thresholds import THRESHOLDS
from gossim.program import Program
from gossim.testing import trajectory
from support.engine import gradients_of
from support.optimizers import OPTIMIZERS
from support.programs import OTHER_FUNCTIONS, Curved, programs
from support.scenarios import only_arm, world_of

pytestmark = pytest.mark.system


def test_workers_at_different_steps_share_the_calls_of_adam(monkeypatch) -> None:
    """Their bias corrections then differ."""
    arm = only_arm(until={"gradient_steps": 400}, workers=8, optimizer=OPTIMIZERS["adamw"])
    sizes: list[int] = []
    mixed: list[bool] = []

    def counting(functions, *rows):
        sizes.append(len(functions))
        mixed.append(len(set(functions)) > 1)
        return adam_step(functions, *rows)

    monkeypatch.setitem(FUNCTIONS, AdamStep, counting)
    trajectory(arm, window=10**9)
    assert sum(sizes) >= 400
    assert sum(sizes) / len(sizes) > 4
    assert any(mixed)


@pytest.mark.parametrize("stepwise", [True, False])
def test_gradients_are_batched_in_waves(stepwise: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    """Whatever merges come between: a window of the slowest worker's few gradients is not cut into tiny batches."""
    arm = only_arm(until={"gradient_steps": 400}, workers=8, compute={"time_s": 0.1}, probe={"every_s": 1000.0})
    sizes: list[int] = []
    problem = gradients_of(arm)
    counted = problem.gradients

    def counting(x: torch.Tensor, *which: Any) -> torch.Tensor:
        sizes.append(len(x))
        return counted(x, *which)

    monkeypatch.setattr(problem, "gradients", counting)
    trajectory(arm, window=10**9, problem=problem, stepwise=stepwise)
    assert sum(sizes) >= 400
    assert sum(sizes) / len(sizes) > 7


@pytest.mark.parametrize("executor", [Reference, Batched])
def test_combinations_of_any_length_are_computed(executor: type) -> None:
    program = Program()
    rows = [0]
    for number in range(1, 9):
        row = program.rows.allocate()
        program.combine(row, [(number + other, rows[other]) for other in range(number)])
        rows.append(row)
    empty = program.rows.allocate()
    program.combine(empty, [])
    program.combine(rows[3], [(2.0, rows[3]), (1.0, rows[2])])
    program.probe([*rows, empty], None)
    seen: list[torch.Tensor] = []

    class OneProblem:
        def initial(self) -> torch.Tensor:
            return torch.tensor([1.0, -3.0], dtype=torch.float64)

    executor(OneProblem(), lambda probed, _: seen.append(probed)).run(program.take())
    expected = [1.0]
    for number in range(1, 9):
        expected.append(sum((number + other) * expected[other] for other in range(number)))
    expected[3] = 2 * expected[3] + expected[2]
    expected.append(0.0)
    assert seen[0][:, 0].tolist() == expected
    assert seen[0][:, 1].tolist() == [-3 * value for value in expected]


@pytest.fixture
def functions(monkeypatch: pytest.MonkeyPatch) -> None:
    """Add another function, which needs only these few lines."""
    for kind, computes in OTHER_FUNCTIONS.items():
        monkeypatch.setitem(FUNCTIONS, kind, computes)


@pytest.mark.usefixtures("functions")
@settings(max_examples=100, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(windows=programs())
def test_any_program_in_any_windows_gives_the_same_rows(windows: list[list[Any]]) -> None:
    seen: dict[type, list[Any]] = {}
    for executor in (Reference, Batched):
        kept = seen[executor] = []

        def measure(rows: torch.Tensor, stats: Any, kept: list[Any] = kept) -> None:
            kept.append((stats, rows.clone()))

        curved: Any = Curved()
        numeric = executor(curved, measure)
        for ops in windows:
            numeric.run(ops)
    assert [stats for stats, _ in seen[Batched]] == [stats for stats, _ in seen[Reference]]
    for (_, fast), (_, plain) in zip(seen[Batched], seen[Reference], strict=True):
        torch.testing.assert_close(fast, plain, rtol=1e-12, atol=1e-12)


@pytest.mark.usefixtures("functions")
@settings(max_examples=40, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(windows=programs())
def test_combining_in_turn_gives_the_same_bytes_for_any_program(windows):
    def probes(in_turn_bytes):
        seen = []
        with patch.dict(THRESHOLDS, cpu=THRESHOLDS["cpu"]._replace(in_turn_bytes=in_turn_bytes)):
            numeric = Batched(Curved(), lambda rows, _: seen.append(rows.clone()))
        for ops in windows:
            numeric.run(ops)
        return seen

    torch.testing.assert_close(probes(0), probes(2**60), rtol=0, atol=0, equal_nan=True)


@pytest.mark.parametrize("threads", [1, 3])
def test_combining_long_rows_in_turn_gives_the_same_bytes(threads):
    """The length is no multiple of a vector register's, and long enough for threads to divide a row."""
    problem = {"model": {"name": "quadratic", "dim": 70_001, "gradient_noise": 0.3}}
    sections = {"algorithm": {"name": "dpsgd"}, "topology": "ring", "until": {"gradient_steps": 12}, "dtype": "float32"}
    arm = only_arm(problem=problem, optimizer=OPTIMIZERS["nesterov"], **sections)
    with threads_for_torch(threads):
        in_turn = trajectory(arm)[2]
        with patch.dict(THRESHOLDS, cpu=THRESHOLDS["cpu"]._replace(in_turn_bytes=2**60)):
            torch.testing.assert_close(in_turn, trajectory(arm)[2], rtol=0, atol=0)


def test_the_parameter_buffer_holds_only_live_rows():
    arm = only_arm(algorithm={"name": "dpsgd"}, topology="ring", until={"gradient_steps": 400})
    world, executor = world_of(arm), Batched(gradients_of(arm), lambda *_: None)
    for window in world.event_loop(200, 10**9):
        executor.run(window, np.flatnonzero(world.program.rows.written).tolist())
    assert executor.buffer.used < 8 * arm.workers < len(world.program.rows) / 10


@pytest.mark.parametrize("limit", [50, 10**6])
@pytest.mark.parametrize("time_s", [0.01, {"distribution": "expon", "scale": 0.01}])
def test_planned_steps_have_the_same_timeline_as_single_steps(time_s, limit):
    crash = {"name": "crash", "workers": [1], "at_s": 0.05, "back_after_s": 0.03, "parameters": "kept"}
    arm = only_arm(
        algorithm={"name": "gosgd_push", "push_probability": 0.1},
        compute={"time_s": time_s},
        until={"time_s": 0.6},
        faults=[crash],
        network={"latency_s": 0.01, "bandwidth_bytes_per_s": None},
    )
    planned, single = (
        trajectory(arm, timeline_limit=limit, stepwise=each)[0].timeline.intervals for each in (False, True)
    )
    assert planned == single
