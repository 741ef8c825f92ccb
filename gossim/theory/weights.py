"""Formulas for the mixing weights α of GoSGD and push-sum."""

from __future__ import annotations

import numpy as np


def push_weights(mean_compute_s: np.ndarray) -> np.ndarray:
    """Return the long-run share of the weight α that each worker holds under `gosgd_push`: τ_m/Σ τ.

    Slower workers hold more weight. In the long run, each worker sends as much weight as it receives. It sends half of
    its weight at its push rate p/τ_m, and each of the other M − 1 workers is equally likely to receive it: p
    E[α_m]/(2τ_m) = Σ_{n≠m} p E[α_n]/(2τ_n)/(M − 1). Hence E[α_m]/τ_m is the same for all workers.

    The result is exact for independent compute times with any distribution, if no message is lost and the topology is
    complete. This is because α_m changes only between gradients: it is independent of the duration of the current
    gradient, so its time average equals its average over steps.

    Args:
        mean_compute_s: τ_m, mean compute times in seconds, `(M,)`.

    Returns:
        Shares, `(M,)`, that sum to 1.

    Source: the rate conservation law, Miyazawa 1994, "Rate conservation laws: a survey".
    """
    times = np.asarray(mean_compute_s, dtype=float)
    return times / times.sum()


def pull_weights(mean_compute_s: np.ndarray) -> np.ndarray:
    """Return the long-run share of the weight α that each worker holds under `gosgd_pull`: r_m/Σ r, with r_m = 1/τ_m.

    Faster workers hold more weight. Worker m pulls at the rate p r_m, and gains half the weight of a random peer, which
    is (1 − α_m)/(2(M − 1)) on average. The others pull from it at the rate p (R − r_m)/(M − 1), where R = Σ r, and it
    then loses α_m/2. Gains and losses balance at E[α_m] = r_m/R.

    A gradient enters the final model in proportion to its worker's α. Worker m also computes r_m gradients per second,
    so its share of the total gradient weight is r_m²/Σ r². Under push, α is proportional to 1/r_m, so all workers have
    equal shares.

    The result is exact for exponential compute times, instantaneous messages and the complete topology.

    Args:
        mean_compute_s: τ_m, mean compute times in seconds, `(M,)`.

    Returns:
        Shares, `(M,)`, that sum to 1.

    Source: the balance above, for the algorithm in the slides of Blot, Picard, Cord and Thome, March 2017.
    """
    rates = 1 / np.asarray(mean_compute_s, dtype=float)
    return rates / rates.sum()
