"""PowerSGD: low-rank approximation of a model's matrices, by one step of subspace iteration per message.

For a matrix M of n × m elements, and Q of m × r from the previous message:

    P ← orthonormalize(MQ)
    Q ← MᵀP

The approximation is PQᵀ = PPᵀM. Both products are linear in M, so the mean of the workers' P, and then of their Q, are
those of their mean M. An all-reduce therefore needs one iteration, on the mean.

Source: Vogels, Karimireddy, Jaggi 2019, arXiv:1905.13727.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ..base.rng import Purpose, key
from ..program import Program
from ..timing.state.context import Context

Matrices = tuple[tuple[int, int, int], ...]
"""The compressed tensors of a vector, each as (index of its first element, n, m)."""


class PowerStepFunction(NamedTuple):
    """The factors P and Q of each matrix of v, from the previous factors: f(v, factors).

    The factors of a matrix are stored at its place in the vector, P before Q. A column of the previous Q that is zero
    is drawn from `seed`.
    """

    matrices: Matrices
    rank: int
    seed: int


class ProjectionFunction(NamedTuple):
    """Replace each matrix M of v by PPᵀM, and keep all other tensors: f(v, factors)."""

    matrices: Matrices
    rank: int


class Factorization(NamedTuple):
    """The tensors of a vector of `numbers` elements that are sent as factors of this `rank`."""

    matrices: Matrices
    rank: int
    numbers: int

    @classmethod
    def of(cls, shapes: Iterable[Sequence[int]], rank: int, min_compression_rate: float) -> Factorization:
        """Select the tensors that are more than `min_compression_rate` times as large as their factors."""
        matrices = []
        begin = 0
        for shape in shapes:
            height = math.prod(shape[:1])
            width = math.prod(shape[1:])
            if rank * (height + width) * min_compression_rate < height * width:
                matrices.append((begin, height, width))
            begin += height * width
        return cls(tuple(matrices), rank, begin)

    def sizes_bytes(self, whole_bytes: int) -> tuple[int, ...]:
        """Return the size of all P with the uncompressed tensors and, if a tensor is compressed, that of all Q.

        Args:
            whole_bytes: The size of the uncompressed vector, which determines the size of one element.
        """
        uncompressed = self.numbers - sum(height * width for _, height, width in self.matrices)
        left = self.rank * sum(height for _, height, _ in self.matrices)
        right = self.rank * sum(width for _, _, width in self.matrices)
        return tuple(-(-whole_bytes * count // self.numbers) for count in (left + uncompressed, right) if count)


class PowerIteration:
    """Approximates a sequence of vectors, each with a warm start from the previous one.

    Args:
        context: The context of the simulation.
        factorization: The matrices and their rank.
        factors: The row that keeps P and Q. It must be zero initially.
        stream: The index of the random stream of the first Q.
    """

    def __init__(self, context: Context, factorization: Factorization, factors: int, stream: int):
        self.program = context.program
        self.factors = factors
        seed = key(context.seed, Purpose.COMPRESSION, stream)
        self.step = PowerStepFunction(factorization.matrices, factorization.rank, seed)
        self.projection = ProjectionFunction(factorization.matrices, factorization.rank)

    def approximate(self, row: int) -> None:
        """Update P and Q, and replace the row by its approximation."""
        self.program.apply(self.factors, self.step, (row, self.factors))
        self.project(row, row)

    def project(self, out: int, row: int) -> None:
        """Set `out` to the projection of `row` on the current P."""
        self.program.apply(out, self.projection, (row, self.factors))


class LowRankMean:
    """The `decode` of an all-reduce that sums factors. It replaces each mean by its approximation.

    A worker's error is the part of its vector outside the span of P. The approximation depends only on the mean of
    these errors, so one row holds that mean, unless workers track their own errors.

    Args:
        context: The context of the simulation.
        factorization: The matrices and their rank.
        feedback: The factor β of the mean error. It is 0 if workers track their own errors.
        first: The index of the first member, which identifies the all-reduce.

    Attributes:
        memories: For each contributed row, the row of its worker's error, which holds a copy of it until the round
            closes. It is empty unless workers track their own errors.
    """

    def __init__(self, context: Context, factorization: Factorization, feedback: float, first: int):
        factors = _shared_row(context, ("factors", first))
        self.iteration = PowerIteration(context, factorization, factors, context.settings.workers + first)
        self.feedback = feedback
        self.error = _shared_row(context, ("error", first)) if feedback else None
        self.memories: dict[int, int] = {}

    def __call__(self, program: Program, mean: int, terms: Sequence[tuple[float, int]]) -> None:
        if self.error is not None:
            program.combine(mean, [(1.0, mean), (self.feedback, self.error)])
            program.combine(self.error, [(1.0, mean)])
        self.iteration.approximate(mean)
        if self.error is not None:
            program.combine(self.error, [(1.0, self.error), (-1.0, mean)])
        if self.memories:
            for _, row in terms:
                memory = self.memories[row]
                self.iteration.project(row, memory)
                program.combine(memory, [(1.0, memory), (-1.0, row)])


def _shared_row(context: Context, name: tuple[str, int]) -> int:
    """Return a row that belongs to no worker. It is zero, or has its saved value after the job has restarted."""
    if context.restarts:
        return context.restarts.shared_row(name)
    row = context.program.rows.allocate()
    context.program.combine(row, [])
    return row
