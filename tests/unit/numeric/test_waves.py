"""A wave of steps gives the same rows in whatever pieces it is taken."""

from __future__ import annotations

import numpy as np
import pytest
import torch

from gossim.numeric.batched import Batched
from gossim.program import LocalSteps
from support.engine import gradients_of
from support.problems import PROBLEMS
from support.scenarios import DIGITS, only_arm


@pytest.mark.sample("quadratic-0.9", "noise-1.0", "logistic-1.0", "mlp-1.0", "conv-0.9")
@pytest.mark.parametrize("keep", [1.0, 0.9])
@pytest.mark.parametrize("name", [*PROBLEMS, "by hand"])
def test_splitting_a_wave_does_not_change_results(name: str, keep: float) -> None:
    """One row at a time or all, and as the gradients alone would have it."""
    by_hand = {"model": {"name": "mlp", "hidden": [6, 5]}, "data": DIGITS, "batch_size": 5}
    problem = gradients_of(only_arm(problem={**PROBLEMS, "by hand": by_hand}[name], workers=12))
    generator = torch.Generator().manual_seed(0)
    buffer = problem.initial() + 0.3 * torch.randn(20, problem.dim, generator=generator, dtype=problem.dtype)
    rows = np.array([0, 1, 2, 3, 6, 8, 9, 10, 11, 12, 13, 19])
    workers, steps = np.arange(12)[::-1].copy(), np.arange(12) * 7
    expected = buffer.clone()
    expected[rows] = keep * buffer[rows] - 0.1 * problem.gradients(buffer[rows], workers, steps)
    for at_once in (1, 2, 3, 7, 12, 100):
        problem.piece_bytes = at_once * problem.dim * 8
        executor = Batched(problem, None)
        executor.restore(range(20), buffer)
        executor.run([LocalSteps(*each, 1, keep, 0.1) for each in zip(rows, workers, steps, strict=True)])
        moved = executor.values(range(20))
        torch.testing.assert_close(moved, expected, rtol=1e-10, atol=1e-12)
