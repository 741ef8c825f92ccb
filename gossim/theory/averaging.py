"""Predict how far apart workers stay if they average with their neighbours on a graph. The result is E‖x_m − x̄‖², the
mean squared distance from the mean model.

As in `consensus`, every step adds independent noise of variance σ² (`step_variance`) to the worker's parameters x, and
all workers start from the same x. P = I − J with J = (1/M) 11ᵀ projects onto the deviations from the mean.
"""

from __future__ import annotations

import numpy as np


def mixing_consensus(eigenvalues: np.ndarray, step_variance: float, step_first: bool = False) -> float:
    """Return the stationary E‖x_m − x̄‖² for synchronous rounds of x ← Wx − ηz.

    With D = Px and Cov(D) = C, one round gives C ← WCW + σ²P. The variance along each eigenvector i ≥ 2 of W follows
    c_i ← λ_i² c_i + σ², so (1/M) Σ_{i≥2} c_i = (σ²/M) Σ_{i≥2} 1/(1 − λ_i²). If the gradient step comes first,
    c_i ← λ_i² (c_i + σ²), which multiplies every term by λ_i².

    Args:
        eigenvalues: All M eigenvalues of a symmetric W, `(M,)`. The rows of W sum to 1, so λ₁ = 1 corresponds to the
            mean. The modulus of the others is below 1 if the graph is connected and W has a positive diagonal.
        step_variance: σ², in the unit of ‖x‖².
        step_first: Whether the round is x ← W(x − ηz).

    Source: Xiao, Boyd, Kim 2007, "Distributed average consensus with least-mean-square deviation".
    """
    return float(mixing_consensus_after(eigenvalues, step_variance, np.array([np.inf]), step_first)[0])


def mixing_consensus_after(
    eigenvalues: np.ndarray,
    step_variance: float,
    rounds: np.ndarray,
    step_first: bool = False,
    gossip_rounds: int = 1,
    mixed: int | None = None,
) -> np.ndarray:
    """Return E‖x_m − x̄‖² for the process of `mixing_consensus` after t rounds, starting from equal x.

    The variance along eigenvector i is then c_i = σ² (1 − λ_i^{2t})/(1 − λ_i²).

    Args:
        eigenvalues: All M eigenvalues of a symmetric W, `(M,)`.
        step_variance: σ², in the unit of ‖x‖².
        rounds: Numbers of rounds t, of any shape; `np.inf` is the stationary state.
        step_first: Whether the round is x ← W(x − ηz).
        gossip_rounds: The number k of averages in each round, so that Wᵏ takes the place of W.
        mixed: For a moment within the next round, the number of its averages that are done.

    Returns:
        An array with the same shape as `rounds`.
    """
    squares = np.sort(eigenvalues)[:-1] ** 2  # without λ₁
    per_round = squares**gossip_rounds
    added = step_variance * (per_round if step_first else np.ones_like(squares))
    grown = 1 - per_round ** np.asarray(rounds, dtype=float)[..., None]
    variances = added * grown / (1 - per_round)

    if mixed is not None:
        variances = squares**mixed * (variances + step_variance if step_first else variances)
    return variances.sum(axis=-1) / len(eigenvalues)


def noisy_link_consensus(mixing: np.ndarray, link_variance: float) -> float:
    """Return the stationary E‖x_m − x̄‖² for rounds of averaging in which every received value has noise.

    A round is x_i ← W_ii x_i + Σ_{j≠i} W_ij (x_j + z_ij), with independent z_ij of variance σ². It adds noise with
    the diagonal covariance Q_ii = σ² Σ_{j≠i} W_ij², so C = Cov(Px) solves C = (PW) C (PW)ᵀ + PQP. If W is symmetric
    and all Q_ii are equal, this is `mixing_consensus` with Q_ii as the step variance. The mean x̄ does not settle: it
    is a random walk.

    Args:
        mixing: W, `(M, M)`. Its rows sum to 1, and the modulus of all its eigenvalues but one is below 1.
        link_variance: σ², in the unit of ‖x‖²: the square of `network.noise`, times the number of parameters.

    Source: derived above, in the same way as `mixing_consensus`.
    """
    from scipy.linalg import solve_discrete_lyapunov

    workers = len(mixing)
    centred = np.eye(workers) - 1 / workers
    added = link_variance * np.diag(np.square(mixing).sum(axis=1) - np.square(np.diag(mixing)))
    return float(np.trace(solve_discrete_lyapunov(centred @ mixing, centred @ added @ centred))) / workers


def contact_consensus_after(contact: np.ndarray, step_variance: float, steps: np.ndarray) -> np.ndarray:
    """Return E‖x_m − x̄‖² for pairwise averaging on a graph, starting from equal x.

    Let W_ij be the matrix that averages workers i and j. One step maps C = Cov(Px) to E[W_ij (C + σ² P e_i e_iᵀ P)
    W_ij], where i is uniform over the M workers. This is a linear map A applied to C, plus a constant σ² B. Steps form
    a Poisson process, so dC/dn = (A − I) C + σ² B. Like every W_ij, A is symmetric, and the equation is solved in its
    eigenbasis. A has M⁴ entries, which limits M to about 32. The result is exact for exponential compute times and zero
    latency.

    Args:
        contact: P_ij, `(M, M)`: the probability that i chooses j after a step. Both then instantly hold (x_i + x_j)/2.
        step_variance: σ², in the unit of ‖x‖².
        steps: Expected step counts summed over all workers, of any shape; `np.inf` is the stationary state.

    Returns:
        An array with the same shape as `steps`.

    Source: Boyd, Ghosh, Prabhakar, Shah 2006, "Randomized gossip algorithms", for E[W ⊗ W].
    """
    workers = len(contact)
    change = np.zeros((workers**2, workers**2))
    noise = np.zeros(workers**2)
    centred = np.eye(workers) - 1 / workers
    for i, j in np.argwhere(contact):
        mixing = np.eye(workers)
        mixing[np.ix_([i, j], [i, j])] = 0.5
        both = np.kron(mixing, mixing)
        change += contact[i, j] / workers * both
        noise += contact[i, j] / workers * both @ np.kron(centred[i], centred[i])
    lost, modes = np.linalg.eigh(np.eye(workers**2) - change)
    decaying = lost > 1e-12  # the other modes involve the mean, which the noise B does not affect
    lost = lost[decaying]
    modes = modes[:, decaying]
    grown = -np.expm1(-np.multiply.outer(np.asarray(steps, dtype=float), lost)) / lost
    return step_variance * grown @ ((modes.T @ noise) * (modes.T @ np.eye(workers).ravel())) / workers
