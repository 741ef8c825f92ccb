"""Consensus distance E‖x_m − x̄‖², averaged over the M workers, where x̄ = (1/M) Σ x_m.

A step of the `noise` problem is x_m ← x_m − ηz, where z is standard normal in `dim` dimensions. It adds the variance
η² · dim, which the functions take as `step_variance`, in the unit of ‖x‖². The second moments are exact; by Jensen's
inequality, the mean distance is below their square root. "Exponential times" means that all compute times have the same
exponential distribution and latency is zero, so that every worker is equally likely to take the next step.
"""

from __future__ import annotations

import numpy as np

from .moments import push_event, symmetric_map


def pairwise_consensus(workers: int, probability: float, step_variance: float, step_first: bool = True) -> float:
    """Return the stationary E‖x_m − x̄‖² for instantaneous pairwise averaging with a uniformly random peer.

    A step adds σ²(1 − 1/M) to V = Σ ‖x_m − x̄‖². Averaging i and j removes ‖x_i − x_j‖²/2, whose mean is V/(M − 1),
    plus σ²/2 if i has just taken a step. Hence V/M = σ² (M − 1)(1 − 1/M − p/2)/(pM), or σ² (M − 1)²/(pM²) if averaging
    comes first. The result is exact for exponential times.

    Args:
        workers: M ≥ 2.
        probability: p > 0, the probability of averaging with a peer after a step.
        step_variance: σ², in the unit of ‖x‖².
        step_first: Whether a worker takes its step before it averages.

    Source: Boyd et al. 2006 for the factor 1 − 1/(M − 1) of V.
    """
    added = 1 - 1 / workers - (probability / 2 if step_first else 0.0)
    return step_variance * (workers - 1) * added / (probability * workers)


def pairwise_consensus_after(workers: int, probability: float, step_variance: float, steps: np.ndarray) -> np.ndarray:
    """Return E‖x_m − x̄‖² over time for the process of `pairwise_consensus` with `step_first`, starting from equal x.

    With probability 1, this process is `adpsgd` with zero latency.

    One step gives E V ← E V (1 − p/(M − 1)) + σ² (1 − 1/M − p/2), so after k steps V = V∞ (1 − a^k) with
    a = 1 − p/(M − 1). For exponential times, k has a Poisson distribution with mean n = `steps`, and the mean of a^k is
    e^{−n(1 − a)}. This gives V∞ (1 − e^{−pn/(M−1)}).

    Args:
        workers: M ≥ 2.
        probability: p > 0, the probability of averaging with a peer after a step.
        step_variance: σ², in the unit of ‖x‖².
        steps: Expected step counts summed over all workers, of any shape.

    Returns:
        An array with the same shape as `steps`.

    Source: Boyd et al. 2006 for the factor a.
    """
    return pairwise_consensus(workers, probability, step_variance) * -np.expm1(-probability * steps / (workers - 1))


def local_sgd_consensus(
    workers: int, period: int, step_variance: float, mean_step_s: float, longest_s: float, collective_s: float
) -> float:
    """Return the time average of E‖x_m − x̄‖² for `local_sgd`.

    It equals σ² (1 − 1/M) times the mean number of steps since the last averaging. A round lasts until the slowest of
    the M workers has taken its τ steps and the collective has finished, which takes R = `longest_s` + `collective_s` on
    average. The expected integral of a worker's step count over one round is μτ(τ − 1)/2 + τ(R − τμ). With equal
    constant compute times and an instantaneous collective, the mean step count is (τ − 1)/2. The result is exact for
    independent compute times with any distribution.

    Args:
        workers: M.
        period: τ, the number of local steps per round.
        step_variance: σ², in the unit of ‖x‖².
        mean_step_s: μ, mean time of a step.
        longest_s: Mean time that the slowest worker takes for τ steps.
        collective_s: Duration of the collective.

    Source: the renewal–reward theorem.
    """
    round_s = longest_s + collective_s
    integral = mean_step_s * period * (period - 1) / 2 + period * (round_s - period * mean_step_s)
    return step_variance * (1 - 1 / workers) * integral / round_s


def push_decay(workers: int, probability: float, steps: int) -> np.ndarray:
    """Return E Σ_m ‖α_m (x_m − X)‖² for `gosgd_push` without gradients, summed over the workers' parameters.

    X = Σ α x, including messages in flight, is constant. At each event, the same matrix K multiplies α_m x_m and α_m,
    both for workers and for messages in flight. Because X is constant, K also multiplies y_m = α_m (x_m − X). The sums
    of the second moments of y evolve by `symmetric_map`. Initially, y_m = (x_m − x̄)/M. The initial sum is then (M −
    1)/M² for products of a worker with itself, and −(M − 1)/M² for products of different workers. There is no such map
    for the expectation of ‖x_m − X‖², because x_m is a ratio. The result is exact for exponential times.

    Args:
        workers: M.
        probability: Probability of a push after a step.
        steps: Step count summed over all workers.

    Returns:
        The values after 0 … `steps` steps, `(steps + 1,)`, if the x_m start as M orthonormal vectors with α_m = 1/M.
            The values are proportional to the initial Σ ‖x_m − X‖². For other initial parameters, multiply the result
            by this initial sum, and divide it by M − 1.

    Source: Iutzeler, Ciblat, Hachem 2013, for E[K ⊗ K].
    """
    change = symmetric_map(push_event, workers, probability)
    moments = np.array([1, 0, 0, -1, 0, 0]) * (workers - 1) / workers**2
    values = []
    for _ in range(steps + 1):
        values.append(moments[0])
        moments = change @ moments
    return np.array(values)
