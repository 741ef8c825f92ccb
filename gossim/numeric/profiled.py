"""Executors that report the time spent on gradients, scheduling and probes to a stopwatch. Results are unchanged.

An executor's remaining time is charged to the caller's category. On a GPU, the stopwatch synchronizes the device
whenever the category changes, so that times are attributed correctly. This makes a profiled run slower.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

import torch

from ..problems.problem import Factor, Losses, Numbers, Problem, Tensors
from ..profiling import Stopwatch
from ..program.expressions import Selection
from .arrays import OnProbe, Rows
from .batched import batched_executor
from .executor import Executor
from .reference import Reference


class TimedGradients(Problem):
    """Wraps a problem, and times its gradients."""

    def __init__(self, stopwatch: Stopwatch, problem: Problem):
        self.stopwatch = stopwatch
        self.problem = problem
        self.dim = problem.dim
        self.dtype = problem.dtype
        self.device = problem.device
        self.large_operations = problem.large_operations
        self.piece_bytes = problem.piece_bytes
        self.needs_autograd = problem.needs_autograd
        self.large_rows = problem.large_rows
        self.activation_bytes = problem.activation_bytes

    @property
    def layers(self) -> dict[str, int]:
        return self.problem.layers

    def fixed_batches(self) -> list[range]:
        return self.problem.fixed_batches()

    def initial(self) -> torch.Tensor:
        return self.problem.initial()

    def gradient(self, x: torch.Tensor, worker: int, step: int) -> torch.Tensor:
        with self.stopwatch.share("gradients"):
            return self.problem.gradient(x, worker, step)

    def gradients(self, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        with self.stopwatch.share("gradients"):
            return self.problem.gradients(x, workers, steps)

    def write_gradients(self, x: Tensors, workers: Numbers, steps: Numbers, out: Tensors) -> None:
        with self.stopwatch.share("gradients"):
            self.problem.write_gradients(x, workers, steps, out)

    def descend(self, x: torch.Tensor, workers: Numbers, steps: Numbers, keep: Factor, rate: Factor) -> None:
        with self.stopwatch.share("gradients"):
            self.problem.descend(x, workers, steps, keep, rate)

    def selected_gradients(self, x: torch.Tensor, selections: Sequence[tuple[int, Selection]]) -> torch.Tensor:
        with self.stopwatch.share("gradients"):
            return self.problem.selected_gradients(x, selections)

    def selected_loss(self, x: torch.Tensor, worker: int, selection: Selection) -> float:
        with self.stopwatch.share("gradients"):
            return self.problem.selected_loss(x, worker, selection)

    def losses(self, x: torch.Tensor) -> Losses:
        return self.problem.losses(x)


def profiled(executor: str, stopwatch: Stopwatch, problem: Problem, measure: OnProbe, reads: bool = False) -> Executor:
    """Return the executor with this name, `batched` or `reference`, timed by a stopwatch."""
    timed_problem = TimedGradients(synchronize_stopwatch(stopwatch, problem.device), problem)
    timed_measure = _timed(stopwatch, measure)
    if executor == "batched":
        return batched_executor(timed_problem, timed_measure, stopwatch, reads)
    return Reference(timed_problem, timed_measure)


def _timed(stopwatch: Stopwatch, measure: OnProbe) -> OnProbe:
    def timed(rows: Rows, stats: Any) -> None:
        with stopwatch.share("probes"):
            measure(rows, stats)

    return timed


def synchronize_stopwatch(stopwatch: Stopwatch, device: torch.device) -> Stopwatch:
    """Make a stopwatch synchronize the device before each reading, and return it."""
    if device.type == "cuda":
        stopwatch.settle = partial(torch.cuda.synchronize, device)
    return stopwatch
