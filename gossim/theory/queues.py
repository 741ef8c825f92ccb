"""Waiting times in a queue with one server."""

from __future__ import annotations


def md1_waiting_s(arrivals_per_s: float, service_s: float) -> float:
    """Return the mean waiting time in an M/D/1 queue, excluding service: ρs/(2(1 − ρ)) with ρ = λs < 1.

    Args:
        arrivals_per_s: λ, the arrival rate.
        service_s: s, the constant service time.

    Source: Pollaczek and Khinchine; Kleinrock 1975, Queueing Systems 1, 5.6.
    """
    load = arrivals_per_s * service_s
    return load * service_s / (2 * (1 - load))
