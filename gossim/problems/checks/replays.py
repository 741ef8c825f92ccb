"""Compare the gradients that a GPU replays with those of ordinary passes, bit for bit."""

from __future__ import annotations

from ..counter_random import normals
from ..device import numbers_on, repeatable
from ..problem import Problem
from ..tolerance import identical

COMPARED_WAVES = 3


def replays_are_exact(problem: Problem, workers: int) -> bool:
    """Return whether waves of gradients equal ordinary passes, before and after their capture.

    Each wave has new parameters, minibatches and random draws.
    """
    numbers = range(workers)
    with repeatable(problem.device, "float32"):
        for step in range(problem.warm_up_waves + COMPARED_WAVES):
            keys = numbers_on(problem.device, [step * workers + worker for worker in numbers])
            x = problem.initial() + 0.01 * normals(keys, problem.dim, problem.dtype)
            together = problem.gradients(x, numbers, [step] * workers)
            if not all(identical(together[worker], problem.gradient(x[worker], worker, step)) for worker in numbers):
                return False
    return True
