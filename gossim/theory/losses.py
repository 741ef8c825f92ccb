"""Formulas for processes that switch between two states: bursty stragglers, message loss and worker churn."""

from __future__ import annotations

import math


def slow_share(mean_between_s: float, mean_length_s: float) -> float:
    """Return the long-run fraction of time that a bursty straggler is slow: L/(L + B).

    Args:
        mean_between_s: B, mean time between two slow intervals.
        mean_length_s: L, mean length of a slow interval.

    Source: alternating renewal processes, Cox 1962, Renewal Theory.
    """
    return mean_length_s / (mean_length_s + mean_between_s)


def slow_share_deviation(mean_between_s: float, mean_length_s: float, time_s: float) -> float:
    """Return the standard deviation of the fraction of a long time T spent slow: √(2 B² L² / ((B + L)³ T)).

    It follows from integrating the autocovariance of the state, π(1 − π) exp(−t(1/B + 1/L)), twice.

    Args:
        mean_between_s: B, mean time between two slow intervals.
        mean_length_s: L, mean length of a slow interval.
        time_s: T, which must be much longer than B and L.

    Source: Cox 1962, Renewal Theory.
    """
    between = mean_between_s
    length = mean_length_s
    return math.sqrt(2 * between**2 * length**2 / ((between + length) ** 3 * time_s))


def down_share(mean_up_s: float, mean_down_s: float) -> float:
    """Return the long-run fraction of time that a worker under churn is down: D/(U + D), as in `slow_share`.

    Args:
        mean_up_s: U, mean uptime.
        mean_down_s: D, mean downtime.
    """
    return slow_share(mean_up_s, mean_down_s)


def gilbert_elliott_loss(good_to_bad: float, bad_to_good: float, loss_good: float, loss_bad: float) -> float:
    """Return the long-run fraction of lost messages: π_B h_B + (1 − π_B) h_G with π_B = g/(g + b).

    Args:
        good_to_bad: g, probability per message of going from the good state to the bad one.
        bad_to_good: b, probability per message of going from the bad state to the good one.
        loss_good: h_G, probability of a loss in the good state.
        loss_bad: h_B, probability of a loss in the bad state.

    Source: Elliott 1963, "Estimates of error rates for codes on burst-noise channels".
    """
    bad = good_to_bad / (good_to_bad + bad_to_good)
    return bad * loss_bad + (1 - bad) * loss_good


def gilbert_elliott_loss_spread(good_to_bad: float, bad_to_good: float, loss_good: float, loss_bad: float) -> float:
    """Return σ², where σ²/n is the variance of the lost fraction of n messages, for large n.

    σ² is the variance p(1 − p) of a single loss indicator, plus twice the sum over k ≥ 1 of the autocovariances π_B π_G
    (h_B − h_G)² λ^k, where λ = 1 − g − b is the second eigenvalue of the Markov chain. The arguments are the same as
    for `gilbert_elliott_loss`.

    Source: Kemeny, Snell 1960, Finite Markov Chains, for the variance.
    """
    share = gilbert_elliott_loss(good_to_bad, bad_to_good, loss_good, loss_bad)
    bad = good_to_bad / (good_to_bad + bad_to_good)
    eigenvalue = 1 - good_to_bad - bad_to_good
    covariance = bad * (1 - bad) * (loss_bad - loss_good) ** 2 * eigenvalue / (1 - eigenvalue)
    return share * (1 - share) + 2 * covariance
