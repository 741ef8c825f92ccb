"""Checks of the weights that a scenario states. Each names the property and the row that fails; none is dense."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np

from ...readers.matrices.entries import SparseMatrix
from .mixing import ROUNDING
from .spectral import DENSE, second_modulus

WeightUse = Literal["none", "average", "convex", "push_sum"]
"""What an algorithm does with a mixing matrix W.

- `none`: it uses only the links.
- `average`: x ← Wx, where rows sum to 1.
- `convex`: the same, but no weight may be negative.
- `push_sum`: worker j sends the share W_ij of its weight to i, so columns sum to 1.
"""

PRINTED = 1e-5
"""The tolerance for sums, which admits weights that were printed with six decimals, or computed in float32."""

ANYWAY = "to run it anyway, write `must_average: false` in its topology"
HOW_TO_SPLIT = (
    "to split the network, keep the graph connected and set network.partitions, "
    "such as `[{from_s: 0, until_s: 60, groups: [[0, 1], [2, 3]]}]`"
)


@dataclass
class GivenWeights:
    """The mixing matrices that a scenario states, one for each round in turn.

    Attributes:
        build: Returns the matrices. It is called only if a check needs them.
        workers: The number of workers.
        without: The setting with which the topology keeps its links but states no weights.
        by_rule: Whether the matrices are symmetric and their rows sum to 1 by construction.
        must_average: Whether x ← Wx must preserve the mean, and link all workers.
    """

    build: Callable[[], Sequence[SparseMatrix]]
    workers: int
    without: str
    by_rule: bool = False
    must_average: bool = True

    @functools.cached_property
    def matrices(self) -> Sequence[SparseMatrix]:
        return self.build()

    def unfit(self, use: WeightUse, undirected: bool) -> str | None:
        """Return the first property that an algorithm needs and the weights lack, or None."""
        if use == "average" and self.by_rule:
            return None
        for number, matrix in enumerate(self.matrices):
            if reason := next(filter(None, self._failures(matrix, use, undirected)), None):
                return reason + (f" (in matrix {number} of the sequence)" if len(self.matrices) > 1 else "")
        must_be_connected = not self.by_rule and (self.must_average or use == "push_sum")
        apart = unreached(self.matrices) if must_be_connected else None
        if apart:
            remedy = HOW_TO_SPLIT if use == "push_sum" else ANYWAY
            return f"needs a connected graph, but {apart}; {remedy}"
        return None

    def _failures(self, matrix: SparseMatrix, use: WeightUse, undirected: bool) -> Iterator[str | None]:
        if use == "none":
            entry = _first(matrix, lambda i, j, weight: i != j)
            yield (
                f"does not average by a mixing matrix, so it would ignore the given weights{entry and f' ({entry})'}; "
                f"for the links alone, write `{self.without}` in its topology"
            )

        rows = _wrong_sum(matrix, "row")
        columns = _wrong_sum(matrix.transposed(), "column")
        transpose = "; if the matrix has a row for each sender, transpose it" if bool(rows) != bool(columns) else ""
        if use == "push_sum":
            yield columns and f"needs columns that sum to 1 (column stochastic), but {columns}{transpose}"
            empty = np.flatnonzero(matrix.diagonal() <= ROUNDING)
            if empty.size:
                yield f"needs a positive diagonal, but row {empty[0]} has {matrix.diagonal()[empty[0]]:.3g} there"
        else:
            yield rows and f"needs rows that sum to 1 (row stochastic), but {rows}{transpose}"

        negative = None if use == "average" else _first(matrix, lambda i, j, weight: weight < -ROUNDING)
        if negative:
            yield f"needs weights that are not negative, but {negative}"
        pair = asymmetry(matrix) if undirected else None
        if pair:
            yield f"needs a symmetric matrix, but {pair}"

        if columns and self.must_average:
            yield (
                f"needs columns that sum to 1 too (doubly stochastic), but {columns}, so the workers would not agree "
                f"on their mean; {ANYWAY}"
            )

    def warnings(self) -> list[str]:
        """Return a warning if sums are only close to 1, and one if the workers will not agree."""
        if self.by_rule and self.workers > DENSE:
            return []

        warnings = []
        for matrix in self.matrices:
            kind, summed = ("column", matrix.transposed()) if _wrong_sum(matrix, "row") else ("row", matrix)
            if _wrong_sum(summed, kind):
                return []
            if close := _wrong_sum(summed, kind, ROUNDING):
                warnings = [f"{close}; the diagonal takes the difference from 1"]

        if self.workers > DENSE:
            return warnings
        second = second_modulus(product(self.matrices))
        if second > 1 - ROUNDING:
            of = "the mixing matrix" if len(self.matrices) == 1 else "the product of the matrices"
            result = "moves the workers apart" if second > 1 + PRINTED else "does not bring the workers together"
            warnings.append(f"{of} has |λ₂| = {second:.4g}, so x ← Wx {result}")
        return warnings


def product(matrices: Sequence[SparseMatrix]) -> SparseMatrix:
    """Return W(τ−1)···W(0), the effect of all matrices in turn."""
    if len(matrices) == 1:
        return matrices[0]
    return SparseMatrix.of(functools.reduce(lambda before, matrix: matrix @ before, map(SparseMatrix.sparse, matrices)))


def asymmetry(matrix: SparseMatrix) -> str | None:
    """Describe the first weight that differs from its mirror image, or return None if the matrix is symmetric."""
    differences = matrix.minus_transposed()
    is_one_way = matrix.with_values(matrix.values != 0).minus_transposed().values != 0
    for at in np.flatnonzero((np.abs(differences.values) > ROUNDING) | is_one_way)[:1]:
        i = differences.rows[at]
        j = differences.columns[at]
        return f"row {i}, column {j} is {matrix.at(i, j):.10g}, and row {j}, column {i} is {matrix.at(j, i):.10g}"
    return None


def unreached(matrices: Sequence[SparseMatrix]) -> str | None:
    """Describe a worker that never hears of another, even indirectly, or return None."""
    rows = np.concatenate([matrix.rows for matrix in matrices])
    columns = np.concatenate([matrix.columns for matrix in matrices])
    values = np.concatenate([np.abs(matrix.values) for matrix in matrices])
    links = SparseMatrix.summed(matrices[0].size, rows, columns, values).without_zeros()
    for graph, from_first in ((links.transposed(), True), (links, False)):
        for other in _not_reached_from_first(graph)[:1]:
            row, source = (other, 0) if from_first else (0, other)
            return f"row {row} never receives anything from worker {source}, even through others"
    return None


def _not_reached_from_first(graph: SparseMatrix) -> list[int]:
    """Return the nodes to which no path leads from node 0, where each entry is an edge from its row to its column."""
    starts = graph.row_starts()
    missing = set(range(1, graph.size))
    frontier = [0]
    while frontier and missing:
        node = frontier.pop()
        reached = missing.intersection(graph.columns[starts[node] : starts[node + 1]].tolist())
        missing -= reached
        frontier += reached
    return sorted(missing)


def _wrong_sum(matrix: SparseMatrix, noun: str, tolerance: float = PRINTED) -> str | None:
    """Describe the first row that does not sum to 1, calling it a `noun`, or return None."""
    sums = matrix.row_sums()
    for at in np.flatnonzero(np.abs(sums - 1) > tolerance)[:1]:
        description = f"{noun} {at} sums to {sums[at]:.10g}"
        if PRINTED < abs(sums[at] - 1) < 0.02:
            description += " (write more digits, or fractions such as 1/3)"
        return description
    return None


def _first(matrix: SparseMatrix, holds: Callable[[np.ndarray, np.ndarray, np.ndarray], np.ndarray]) -> str:
    """Describe the first stored entry for which `holds(row, column, weight)` is true, or return an empty string."""
    for at in np.flatnonzero(holds(matrix.rows, matrix.columns, matrix.values))[:1]:
        return f"row {matrix.rows[at]}, column {matrix.columns[at]} is {matrix.values[at]:.6g}"
    return ""
