"""How the variances and covariances of the workers' values evolve under random gossip.

At each event, a random matrix K multiplies the state y, so E[yyᵀ] ← E[K yyᵀ Kᵀ].

The state has 2M entries per dimension: the M values that the workers hold, and the M values in flight to them. Assume
that all compute times have the same exponential distribution and that latency is zero. Then each gradient step is an
event, all M workers are equally likely to take the next step, and the K of different events are independent. All
results in this module are exact under that assumption.

The columns of every K sum to 1, so the sum of y is constant, and only the zero-sum component of y decays.

Source: Boyd, Ghosh, Prabhakar, Shah 2006, "Randomized gossip algorithms", for second moments of gossip; Iutzeler,
Ciblat, Hachem 2013, "Analysis of sum-weight-like algorithms for averaging in wireless sensor networks", for E[K ⊗ K].
"""

from __future__ import annotations

from collections.abc import Callable

import numpy as np
import scipy.linalg
import scipy.sparse

EventMatrix = Callable[[int, int, int | None], np.ndarray]
"""Maps M, the worker that takes the step, and its peer (None if it sends nothing) to K, `(2M, 2M)`."""


def push_event(workers: int, sender: int, peer: int | None) -> np.ndarray:
    """Return the matrix K for one event of `gosgd_push`.

    K acts on α or αx. The first M entries are the values h that the workers hold, and the last M are the contents b of
    their mailboxes. The sender's value h_s is halved, and the other half goes to the peer's mailbox b_r. The sender
    then empties its mailbox: h_s ← h_s + b_s.

    Args:
        workers: M.
        sender: The worker that takes the step.
        peer: The worker that it sends to; None if it sends nothing.

    Returns:
        K, `(2M, 2M)`.
    """
    matrix = np.eye(2 * workers)
    if peer is not None:
        matrix[sender] /= 2
        matrix[workers + peer] += matrix[sender]
    matrix[sender] += matrix[workers + sender]
    matrix[workers + sender] = 0
    return matrix


def pull_event(workers: int, receiver: int, peer: int | None) -> np.ndarray:
    """Return K, `(2M, 2M)`, for one event of `gosgd_pull`: the worker instantly takes half of its peer's value.

    No message is ever in flight. The arguments correspond to those of `push_event`.
    """
    matrix = np.kron([[1.0, 1.0], [0.0, 0.0]], np.eye(workers))
    if peer is not None:
        matrix[peer] /= 2
        matrix[receiver] += matrix[peer]
    return matrix


def pairwise_event(workers: int, first: int, peer: int | None) -> np.ndarray:
    """Return K, `(2M, 2M)`, for an event in which both workers instantly adopt (x_i + x_j)/2.

    No message is ever in flight. The arguments correspond to those of `push_event`.
    """
    matrix = np.kron([[1.0, 1.0], [0.0, 0.0]], np.eye(workers))
    if peer is not None:
        matrix[[first, peer]] = (matrix[first] + matrix[peer]) / 2
    return matrix


def second_moment_map(kind: EventMatrix, workers: int, probability: float = 1.0) -> np.ndarray:
    """Return E[K ⊗ K], the linear map that one event applies to E[y ⊗ y].

    It has 16 M⁴ entries, which limits M to about 8. `spectral_radius` gives the decay rate for any M.

    Args:
        kind: `push_event`, `pull_event` or `pairwise_event`.
        workers: M ≥ 2.
        probability: Probability of sending after a step. The peer is chosen uniformly at random.

    Returns:
        An array of shape `(4M², 4M²)`.
    """
    total = np.zeros(((2 * workers) ** 2,) * 2)
    for sender in range(workers):
        silent = kind(workers, sender, None)
        total += (1 - probability) / workers * np.kron(silent, silent)
        for peer in set(range(workers)) - {sender}:
            matrix = kind(workers, sender, peer)
            total += probability / workers / (workers - 1) * np.kron(matrix, matrix)
    return total


def decaying_part(moment_map: np.ndarray) -> np.ndarray:
    """Restrict a `second_moment_map` to the zero-sum states, expressed in an orthonormal basis.

    Args:
        moment_map: The result of `second_moment_map`, `(4M², 4M²)`.

    Returns:
        An array of shape `((2M − 1)², (2M − 1)²)`.
    """
    states = round(len(moment_map) ** 0.5)
    basis = scipy.linalg.null_space(np.ones((1, states)))
    both = np.kron(basis, basis)
    return both.T @ moment_map @ both


def kinds_of_pairs(workers: int) -> np.ndarray:
    """Return the group, from 0 to 5, of the second moment of each pair of entries of y, `(2M, 2M)`.

    The groups are held × held, held × in flight, and in flight × in flight, first for the same worker (0, 1, 2) and
    then for two different workers (3, 4, 5).
    """
    in_flight = np.repeat([0, 1], workers)
    worker = np.tile(np.arange(workers), 2)
    return in_flight[:, None] + in_flight + 3 * (worker[:, None] != worker)


def symmetric_map(kind: EventMatrix, workers: int, probability: float = 1.0) -> np.ndarray:
    """Return the `(6, 6)` map that one event applies to the second moments, summed by group of `kinds_of_pairs`.

    Workers are exchangeable, so E[K ⊗ K] commutes with permutations of the workers, and the new sums depend only on the
    old sums. The map is therefore computed from moments that are constant within each group, using one event with a
    message and one without.

    Args:
        kind: `push_event`, `pull_event` or `pairwise_event`.
        workers: M ≥ 2.
        probability: Probability of sending after a step. The peer is chosen uniformly at random.
    """
    kinds = kinds_of_pairs(workers)
    columns = []
    for number in range(6):
        spread = (kinds == number) / np.count_nonzero(kinds == number)
        columns.append(
            (1 - probability) * _sums_by_pair_kind(kind(workers, 0, None), spread, kinds)
            + probability * _sums_by_pair_kind(kind(workers, 0, 1), spread, kinds)
        )
    return np.array(columns).T


def spectral_radius(kind: EventMatrix, workers: int, probability: float = 1.0) -> float:
    """Return the asymptotic factor by which one event shrinks the second moments of a zero-sum state, for any M ≥ 2.

    The map preserves positive semidefinite matrices, so its largest eigenvalue has such a matrix as an eigenvector
    (Krein, Rutman 1948). The mean of that matrix over all permutations of the workers has the same eigenvalue, which is
    therefore an eigenvalue of `symmetric_map`. A zero-sum state imposes two constraints on the moments. Its sum is
    uncorrelated with the total of the held values, and also with the total of the values in flight. The arguments are
    the same as for `symmetric_map`.
    """
    basis = scipy.linalg.null_space(np.array([[1, 0.5, 0, 1, 0.5, 0], [0, 0.5, 1, 0, 0.5, 1]]))
    return float(np.abs(scipy.linalg.eigvals(basis.T @ symmetric_map(kind, workers, probability) @ basis)).max())


def _sums_by_pair_kind(matrix: np.ndarray, moments: np.ndarray, kinds: np.ndarray) -> np.ndarray:
    """Return the sums of K · moments · Kᵀ over each kind of pair, `(6,)`, for symmetric moments."""
    sparse = scipy.sparse.csr_array(matrix)  # mostly zeros, and M may be a thousand
    return np.bincount(kinds.ravel(), (sparse @ (sparse @ moments).T).ravel(), minlength=6)
