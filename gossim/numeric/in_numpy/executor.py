"""Execute one operation at a time on NumPy arrays, in program order."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from ...program import INITIAL_ROW, Apply, Combine, Grad, Op, Probe, expanded
from ...program.expressions import Request
from .functions import apply, evaluate
from .problems import ArrayProblem


class NumpyExecutor:
    """The counterpart of `Reference` without PyTorch. It raises NeedsTorch at an operation that it does not have.

    Args:
        problem: Computes the gradients.
        measure: Called at each probe with the probed rows, `(workers, dim)`, and the probe statistics.

    Attributes:
        rows: The array `(dim,)` of each row. An operation replaces an array, and never modifies it.
    """

    def __init__(self, problem: ArrayProblem, measure: Callable[[np.ndarray, Any], None] = lambda rows, stats: None):
        self.problem = problem
        self.measure = measure
        self.rows = {INITIAL_ROW: problem.initial()}
        self._zeros = np.zeros_like(problem.initial())

    def run(self, ops: Sequence[Op], live: Sequence[int] | None = None) -> None:
        """Execute a window."""
        if not ops:
            return
        rows = self.rows
        with np.errstate(all="ignore"):  # probes detect divergence
            for op in expanded(ops):
                match op:
                    case Combine(out, terms):
                        total = self._zeros
                        for coefficient, row in terms:
                            total = total + float(coefficient) * rows[row]
                        rows[out] = total
                    case Grad(out, at, worker, step):
                        rows[out] = self.problem.gradient(rows[at], worker, step)
                    case Apply(out, function, read):
                        rows[out] = apply(self.problem, function, [rows[row] for row in read])
                    case Probe(probed, stats):
                        self.measure(self.values(probed), stats)

    def values(self, rows: Sequence[int]) -> np.ndarray:
        """Return the contents of these rows, `(rows, dim)`."""
        return np.stack([self.rows[row] for row in rows])

    def restore(self, rows: Sequence[int], values: np.ndarray) -> None:
        """Set these rows to `values`, `(rows, dim)`."""
        self.rows |= zip(rows, values, strict=True)

    def read(self, requests: Sequence[Request]) -> list[Any]:
        """Return a float, or an array `(dim,)`, for each request of the timing plane."""
        values: list[Any] = []
        with np.errstate(all="ignore"):
            for expression, rows, is_vector in requests:
                value = evaluate(expression, [self.rows[row] for row in rows], self.problem.dtype)
                values.append(value.copy() if is_vector else float(value))
        return values
