"""The reference executor: one operation at a time, in program order. The batched executor is tested against it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import torch

from ..problems.problem import Problem
from ..program import (
    INITIAL_ROW,
    Apply,
    Combine,
    Grad,
    Op,
    Probe,
    expanded,
)
from .executor import Executor
from .functions import apply_with_data


class Reference(Executor):
    """Executes one operation at a time.

    `measure` is called at each probe with the probed rows, `(workers, dim)`, and the probe statistics.
    """

    def __init__(self, problem: Problem, measure: Callable[[torch.Tensor, Any], None]):
        self.problem = problem
        self.measure = measure
        self.rows = {INITIAL_ROW: problem.initial()}

    def run(self, ops: Sequence[Op], live: Sequence[int] | None = None) -> None:
        rows = self.rows
        for op in expanded(ops):
            match op:
                case Grad(out, at, worker, step):
                    rows[out] = self.problem.gradient(rows[at], worker, step)
                case Combine(out, terms):
                    total = torch.zeros_like(rows[INITIAL_ROW])
                    for coefficient, row in terms:
                        total = total + coefficient * rows[row]
                    rows[out] = total
                case Apply(out, function, read):
                    rows[out] = apply_with_data(self.problem, [function], *[rows[row].unsqueeze(0) for row in read])[0]
                case Probe(probed, stats):
                    self.measure(torch.stack([rows[row] for row in probed]), stats)

    def values(self, rows: Sequence[int]) -> torch.Tensor:
        """Return the contents of these rows, `(rows, dim)`."""
        return torch.stack([self.rows[row] for row in rows])

    def restore(self, rows: Sequence[int], values: torch.Tensor) -> None:
        """Set these rows to `values`, `(rows, dim)`."""
        self.rows |= dict(zip(rows, values, strict=True))
