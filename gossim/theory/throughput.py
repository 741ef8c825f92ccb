"""Throughput: gradient steps per second, summed over all workers."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np

from .order_statistics import slowest_moments


def ring_allreduce_s(workers: int, size_bytes: float, latency_s: float, bandwidth_bytes_per_s: float) -> float:
    """Return the duration of a ring all-reduce in seconds: 2(M−1)·latency + 2(M−1)/M · bytes/bandwidth.

    Source: Patarasuk and Yuan 2009, "Bandwidth optimal all-reduce algorithms for clusters of workstations".
    """
    return 2 * (workers - 1) * (latency_s + size_bytes / workers / bandwidth_bytes_per_s)


def synchronous_steps_per_s(law: Any, factors: Sequence[float], collective_s: float) -> float:
    """Return the throughput of synchronous SGD: M/(E[max of M compute times] + `collective_s`).

    This is exact in the long run, because rounds are independent and identically distributed.

    Args:
        law: The distribution of compute times in seconds, as a frozen distribution of scipy.stats.
        factors: Factor by which each worker's times are multiplied, `(M,)`.
        collective_s: Duration of the collective.

    Source: the renewal theorem; `slowest_moments`.
    """
    slowest_s, _ = slowest_moments(law, factors)
    return len(factors) / (slowest_s + collective_s)


def push_steps_per_s(mean_compute_s: np.ndarray) -> float:
    """Return the throughput of workers that never wait, as in `gosgd_push`: Σ_m 1/E[T_m].

    This is exact in the long run, for any network.

    Args:
        mean_compute_s: E[T_m], mean compute times in seconds, `(M,)`.

    Source: the renewal theorem, Cox 1962, Renewal Theory.
    """
    return float(np.sum(1 / np.asarray(mean_compute_s, dtype=float)))


def pull_steps_per_s(mean_compute_s: np.ndarray, probability: float, latency_s: float, transfer_s: float) -> float:
    """Return the throughput of `gosgd_pull`: Σ_m 1/(E[T_m] + p (2 latency + transfer)).

    A pull consists of a request and a reply that carries the parameters. The result is exact in the long run if all
    links are identical, transfers do not share bandwidth, and no message is lost.

    Args:
        mean_compute_s: E[T_m], mean compute times in seconds, `(M,)`.
        probability: p, the probability of a pull before a step.
        latency_s: One-way latency of the request and of the reply.
        transfer_s: Time to transfer the reply.

    Source: the renewal theorem, Cox 1962, Renewal Theory.
    """
    times = np.asarray(mean_compute_s, dtype=float)
    return float(np.sum(1 / (times + probability * (2 * latency_s + transfer_s))))
