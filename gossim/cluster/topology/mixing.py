"""Mixing matrices: the sparse `(workers, workers)` weight matrices W of x_i ← Σ_j W_ij x_j.

W_ij is the weight that worker i gives to the parameters of worker j, which sends them along the edge j → i.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import numpy as np

if TYPE_CHECKING:
    import networkx as nx
    from scipy.sparse import csr_array

ROUNDING = 1e-9
"""The tolerance for checking that a matrix is stochastic or symmetric."""


def metropolis_hastings(graph: nx.Graph) -> csr_array:
    """Return the Metropolis–Hastings matrix: W_ij = 1/(1 + max(d_i, d_j)) for neighbours with degrees d_i and d_j.

    The diagonal is W_ii = 1 − Σ_{j≠i} W_ij. On any undirected graph, W is symmetric and doubly stochastic, with a
    positive diagonal. Besides its degree, a worker needs to know only the degrees of its neighbours.
    Source: Xiao, Boyd, Lall 2005, "A scheme for robust distributed sensor fusion based on average consensus".
    """
    receivers, senders = edge_indices(graph)
    degrees = np.bincount(receivers, minlength=len(graph))
    return with_diagonal(len(graph), receivers, senders, 1 / (1 + np.maximum(degrees[receivers], degrees[senders])))


def uniform(graph: nx.Graph) -> csr_array:
    """Return W_ij = 1/(d_i + 1) for i itself and the d_i workers that send to i. Each row sums to 1.

    It is doubly stochastic if every worker sends to d workers and receives from d.
    """
    receivers, senders = edge_indices(graph)
    degrees = np.bincount(receivers, minlength=len(graph))
    return with_diagonal(len(graph), receivers, senders, 1 / (1 + degrees[receivers]))


def lazy(graph: nx.Graph) -> csr_array:
    """Return (I + W)/2 with the Metropolis–Hastings W, which has no negative eigenvalue."""
    from scipy.sparse import csr_array, eye_array

    weights = metropolis_hastings(graph)
    return csr_array((eye_array(weights.shape[0]) + weights) / 2)


def push_sum(graph: nx.Graph) -> csr_array:
    """Return W_ij = 1/(d_j + 1) for j itself and the d_j workers to which j sends.

    Each column sums to 1, so mixing preserves the sum over workers. Each worker also holds a scalar weight that is
    mixed in the same way, and divides its parameters by that weight.
    Source: Kempe, Dobra, Gehrke 2003, "Gossip-based computation of aggregate information"; Assran et al. 2019,
    arXiv:1811.10792.
    """
    return uniform(graph.reverse() if graph.is_directed() else graph).T.tocsr()


def local_degree(graph: nx.Graph) -> csr_array:
    """Return W_ij = 1/max(d_i, d_j) for neighbours, which some sources call the Metropolis weights.

    On a regular graph, the diagonal is 0. If such a graph is bipartite, as a ring of even size is, workers oscillate.
    Source: the example `graph_laplacian` of CVX.
    """
    receivers, senders = edge_indices(graph)
    degrees = np.bincount(receivers, minlength=len(graph))
    return with_diagonal(len(graph), receivers, senders, 1 / np.maximum(degrees[receivers], degrees[senders]))


def max_degree(graph: nx.Graph) -> csr_array:
    """Return W_ij = 1/d for all links, where d is the largest degree.

    Source: the example `graph_laplacian` of CVX.
    """
    return constant(graph, 1 / max(1, *(degree for _, degree in graph.degree)))


def best_constant(graph: nx.Graph) -> csr_array:
    """Return W_ij = 2/(λ₂(L) + λ_M(L)) for all links, the fastest single weight. L is the Laplacian. Dense, O(M³).

    The diagonal may be negative.
    Source: the example `graph_laplacian` of CVX.
    """
    if len(graph) == 1:
        return constant(graph, 1)
    eigenvalues = np.linalg.eigvalsh(np.eye(len(graph)) - constant(graph, 1).toarray())
    return constant(graph, 2 / (eigenvalues[1] + eigenvalues[-1]))


def constant(graph: nx.Graph, weight: float) -> csr_array:
    """Return I − weight · L, in which all links have the same weight."""
    receivers, senders = edge_indices(graph)
    return with_diagonal(len(graph), receivers, senders, np.full(len(receivers), float(weight)))


CHOSEN_MIXING = ("local_degree", "max_degree", "best_constant")
"""The rules that count as given weights, as a number does: an algorithm that cannot use them is rejected."""
UNDIRECTED_MIXING = ("metropolis_hastings", "uniform", "lazy", "push_sum", *CHOSEN_MIXING)
DIRECTED_MIXING = ("uniform", "push_sum")

MIXING: dict[str, Callable[[Any], csr_array]] = {
    "metropolis_hastings": metropolis_hastings,
    "uniform": uniform,
    "lazy": lazy,
    "push_sum": push_sum,
    "local_degree": local_degree,
    "max_degree": max_degree,
    "best_constant": best_constant,
}


def graph_of(matrix: csr_array, directed: bool) -> nx.Graph:
    """Return the graph with an edge j → i for each weight W_ij that is not 0, except on the diagonal."""
    import networkx as nx

    graph = nx.empty_graph(matrix.shape[0], create_using=nx.DiGraph if directed else nx.Graph)
    receivers, senders = (indices.tolist() for indices in matrix.nonzero())
    graph.add_edges_from((j, i) for i, j in zip(receivers, senders, strict=True) if i != j)
    return graph


def edge_indices(graph: nx.Graph) -> tuple[np.ndarray, np.ndarray]:
    """Return the receivers i and the senders j of the edges j → i."""
    import networkx as nx

    links = nx.to_scipy_sparse_array(graph, nodelist=range(len(graph)), weight=None, format="coo")
    return links.col, links.row


def with_diagonal(workers: int, receivers: np.ndarray, senders: np.ndarray, weights: np.ndarray) -> csr_array:
    """Return the matrix with these off-diagonal weights, and a diagonal that makes each row sum to 1."""
    from scipy.sparse import csr_array

    everyone = np.arange(workers)
    diagonal = 1 - np.bincount(receivers, weights, minlength=workers)
    rows = np.concatenate([receivers, everyone])
    columns = np.concatenate([senders, everyone])
    return csr_array((np.concatenate([weights, diagonal]), (rows, columns)), shape=(workers, workers))


def row_stochastic(matrix: csr_array) -> bool:
    """Return whether no weight is negative and each row sums to 1, so that mixing preserves a consensus."""
    return bool(matrix.min() >= -ROUNDING and np.allclose(matrix.sum(axis=1), 1, rtol=0, atol=ROUNDING))


def column_stochastic(matrix: csr_array) -> bool:
    """Return whether no weight is negative and each column sums to 1, so that the sum over workers is constant."""
    return row_stochastic(matrix.T)


def doubly_stochastic(matrix: csr_array) -> bool:
    return row_stochastic(matrix) and column_stochastic(matrix)


def symmetric(matrix: csr_array) -> bool:
    return bool(abs(matrix - matrix.T).max() <= ROUNDING)
