"""Spectral properties of mixing matrices, which determine how fast workers reach consensus."""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import lru_cache
from typing import Protocol

import numpy as np

from ...base.errors import RunError
from ...base.limits import SPECTRUM_WORKERS
from ...readers.matrices.entries import AnyMatrix, SparseMatrix
from .mixing import symmetric

DENSE = SPECTRUM_WORKERS.maximum
"""Up to this number of workers, a dense solver computes all eigenvalues, which is exact and takes about a second. For
more workers, ARPACK computes only the eigenvalues that are needed.
"""


class HasNeighbours(Protocol):
    """The part of the `Topology` interface that lists each worker's neighbours."""

    workers: int

    def neighbours(self, worker: int, round: int = 0) -> Sequence[int]: ...

    def __hash__(self) -> int: ...


def second_modulus(matrix: AnyMatrix) -> float:
    """Return |λ₂|, the largest modulus among the eigenvalues other than the eigenvalue 1 of consensus.

    With negative weights, it may be above 1.

    Raises:
        RunError: If ARPACK does not converge, as on large graphs with a very small gap, such as rings.
    """
    matrix = SparseMatrix.of(matrix)
    workers = matrix.size
    is_symmetric = symmetric(matrix)
    if workers == 1:
        return 0.0
    if workers <= DENSE:
        dense = matrix.toarray()
        eigenvalues = np.linalg.eigvalsh(dense) if is_symmetric else np.linalg.eigvals(dense)
    else:
        from scipy.sparse.linalg import ArpackNoConvergence, eigs, eigsh

        # By default, ARPACK starts from a random vector of a global generator.
        start = np.cos(np.arange(workers) ** 2)
        try:
            eigenvalues = (eigsh if is_symmetric else eigs)(
                matrix.sparse(), k=2, which="LM", v0=start, return_eigenvectors=False
            )
        except ArpackNoConvergence:
            raise RunError(
                f"the second eigenvalue of the mixing matrix of {workers} workers is too close to the first to compute"
            ) from None
    return float(np.abs(np.delete(eigenvalues, np.abs(eigenvalues - 1).argmin())).max())


def smallest_eigenvalue(matrix: SparseMatrix) -> float:
    """Return λ_min of a symmetric mixing matrix."""
    workers = matrix.size
    if workers <= DENSE:
        return float(np.linalg.eigvalsh(matrix.toarray())[0])
    from scipy.sparse.linalg import ArpackNoConvergence, eigsh

    start = np.cos(np.arange(workers) ** 2)  # the default start vector is random
    try:
        return float(eigsh(matrix.sparse(), k=1, which="SA", v0=start, return_eigenvectors=False)[0])
    except ArpackNoConvergence:
        raise RunError(
            f"the smallest eigenvalue of the mixing matrix of {workers} workers could not be computed"
        ) from None


@lru_cache(maxsize=16)
def acceleration(topology: HasNeighbours, exchanges: float) -> tuple[float, float]:
    """Return η = 1/(2√(χ₁χ₂)) and α̃ = ½√(χ₁/χ₂) for A²CiD². Dense, O(M³).

    χ₁ = 1/λ₂(L), and χ₂ is half the largest effective resistance of an edge. In the Laplacian L, edge (i, j) has the
    weight e(1/d_i + 1/d_j), which is the rate of exchanges on that edge.
    Source: Nabli et al. 2023, arXiv:2306.08289, and its public code.

    Args:
        topology: An undirected graph, the same in every round.
        exchanges: e, the number of exchanges that each worker initiates per unit of time.
    """
    adjacency = [topology.neighbours(worker) for worker in range(topology.workers)]
    laplacian = np.zeros((len(adjacency), len(adjacency)))
    for i, others in enumerate(adjacency):
        for j in others:
            rate = exchanges * (1 / len(others) + 1 / len(adjacency[j]))
            laplacian[i, j] -= rate
            laplacian[i, i] += rate
    inverse = np.linalg.pinv(laplacian, hermitian=True)
    resistances = [
        inverse[i, i] + inverse[j, j] - 2 * inverse[i, j] for i, others in enumerate(adjacency) for j in others
    ]
    chi_1 = 1 / float(np.linalg.eigvalsh(laplacian)[1])
    chi_2 = max(resistances) / 2
    return 1 / (2 * math.sqrt(chi_1 * chi_2)), math.sqrt(chi_1 / chi_2) / 2


def spectrum(matrix: AnyMatrix) -> np.ndarray:
    """Return the M eigenvalues of a symmetric mixing matrix in ascending order; the last is 1. Dense, O(M³)."""
    if not symmetric(matrix):
        raise ValueError("the mixing matrix is not symmetric")
    return np.linalg.eigvalsh(SparseMatrix.of(matrix).toarray())


def worst_deviation(matrices: Sequence[SparseMatrix]) -> float:
    """Return ‖W(τ−1)···W(0) − (1/M) 11ᵀ‖₂, the worst-case factor by which these rounds shrink the consensus distance.

    Dense, O(M³).
    """
    product = matrices[0].toarray()
    for matrix in matrices[1:]:
        product = matrix.times(product)
    return float(np.linalg.norm(product - 1 / len(product), 2))
