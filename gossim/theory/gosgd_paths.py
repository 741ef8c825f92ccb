"""Monte Carlo estimate of GoSGD's consensus distance if the gradients are pure noise. No closed form is known.

x_m = s_m/α_m is a ratio, and the moments of s = αx and of α do not determine those of s/α. This module therefore
simulates many random event sequences (paths) in parallel. This is cheap, because a worker's n steps between two
messages are equivalent to one step with n times the variance.
"""

from __future__ import annotations

from typing import Any

import numpy as np


def push_consensus_paths(
    workers: int, probability: float, steps: np.ndarray, paths: int, generator: np.random.Generator, dim: int = 16
) -> np.ndarray:
    """Return (1/M) Σ ‖x_m − x̄‖² per dimension for `gosgd_push` with σ² = 1, on random paths from equal x and α.

    The mean over paths estimates E‖x_m − x̄‖². The paths are independent, so their spread gives the standard error.
    Each path is averaged over `dim` dimensions that share its event sequence. The model assumes exponential compute
    times and zero latency: events then form a Poisson process, all workers are equally likely to take the next step,
    and a step is followed by a push with `probability`.

    Args:
        workers: M ≥ 2.
        probability: Probability of a push after a step.
        steps: Expected step counts summed over all workers, `(n,)`, non-decreasing.
        paths: Number of paths to sample.
        generator: Source of the random numbers.
        dim: Dimensions of x.

    Returns:
        An array of shape `(paths, n)`.

    Source: Blot, Picard, Cord, Thome, arXiv:1804.01852, for the algorithm and the noise model.
    """
    return _Paths(workers, probability, paths, dim, generator).distances(steps)


def pull_consensus_paths(
    workers: int, probability: float, steps: np.ndarray, paths: int, generator: np.random.Generator, dim: int = 16
) -> np.ndarray:
    """Return (1/M) Σ ‖x_m − x̄‖² per dimension for `gosgd_pull` with σ² = 1, on random paths from equal x and α.

    The assumptions, the arguments and the result are those of `push_consensus_paths`. `probability` is that of a pull.

    Source: the slides of Blot, Picard, Cord and Thome, March 2017, for the algorithm.
    """
    return _PullPaths(workers, probability, paths, dim, generator).distances(steps)


class _Paths:
    """The state of all paths.

    `held` and `in_flight`, both `(paths, M, 1 + dim)`, contain α and αx of each worker and of the messages on their way
    to it. `updated_at`, `(paths, M)`, is the time up to which each worker's steps have been applied. The unit of time
    is the mean duration of one step.

    Steps without a message are applied lazily. They form a Poisson process of rate 1 − p, independent of the other
    workers, and the first of them merges the messages that are in flight to the worker.
    """

    def __init__(self, workers: int, probability: float, paths: int, dim: int, generator: np.random.Generator):
        self.workers = workers
        self.probability = probability
        self.generator = generator
        self.held = np.zeros((paths, workers, 1 + dim))
        self.held[..., 0] = 1 / workers
        self.in_flight = np.zeros_like(self.held)
        self.updated_at = np.zeros((paths, workers))
        self.now = 0.0

    def distances(self, steps: np.ndarray) -> np.ndarray:
        """Return the `consensus_distance` after each expected number of steps, `(paths, n)`."""
        distances = np.zeros((len(self.held), len(steps)))
        for index, time in enumerate(np.asarray(steps, dtype=float) / self.workers):
            self.advance(time)
            distances[:, index] = self.consensus_distance()
        return distances

    def advance(self, time: float) -> None:
        """Advance all paths to `time`, processing the k-th message of every path in one vectorized operation."""
        rate = self.workers * self.probability
        counts = self.generator.poisson(rate * (time - self.now), size=len(self.held))
        sent = self.generator.uniform(self.now, time, (len(counts), counts.max()))
        sent[np.arange(counts.max()) >= counts[:, None]] = np.inf
        for k, times in enumerate(np.sort(sent, axis=1).T):
            active = np.flatnonzero(counts > k)
            self._communicate(active, times[active])
        self._catch_up((slice(None), slice(None)), np.full(self.updated_at.shape, time))
        self.now = time

    def consensus_distance(self) -> np.ndarray:
        """Return (1/M) Σ ‖x_m − x̄‖² per dimension, `(paths,)`."""
        x = self.held[..., 1:] / self.held[..., :1]
        return x.var(axis=1).mean(axis=-1)

    def _communicate(self, active: np.ndarray, times: np.ndarray) -> None:
        """In each of these paths, let a random worker take a step, and then exchange with a random peer."""
        worker = self.generator.integers(self.workers, size=len(active))
        peer = (worker + self.generator.integers(1, self.workers, size=len(active))) % self.workers
        self._catch_up((active, worker), times)
        self._catch_up((active, peer), times)
        self.held[active, worker] = self._add_step_noise(self.held[active, worker], np.ones(len(active)))
        self._exchange(active, worker, peer)

    def _exchange(self, active: np.ndarray, sender: np.ndarray, peer: np.ndarray) -> None:
        """Push half of the sender's α and αx, and merge its mailbox."""
        half = self.held[active, sender] / 2
        self.in_flight[active, peer] += half
        self.held[active, sender] = half + self.in_flight[active, sender]
        self.in_flight[active, sender] = 0

    def _catch_up(self, index: tuple[Any, Any], times: np.ndarray) -> None:
        """Apply the steps without a message that these workers have taken up to `times`."""
        count = self.generator.poisson((1 - self.probability) * (times - self.updated_at[index]))
        first = np.minimum(count, 1)
        held = self._add_step_noise(self.held[index], first) + first[..., None] * self.in_flight[index]
        self.held[index] = self._add_step_noise(held, count - first)
        self.in_flight[index] *= 1 - first[..., None]
        self.updated_at[index] = times

    def _add_step_noise(self, held: np.ndarray, count: np.ndarray) -> np.ndarray:
        """Return `held` after `count` steps: αx moves by α times a normal vector with that variance."""
        noise = np.sqrt(count)[..., None] * self.generator.standard_normal((*count.shape, held.shape[-1] - 1))
        return np.concatenate([held[..., :1], held[..., 1:] + held[..., :1] * noise], axis=-1)


class _PullPaths(_Paths):
    """The paths of `gosgd_pull`, whose replies are merged at once."""

    def _exchange(self, active: np.ndarray, receiver: np.ndarray, peer: np.ndarray) -> None:
        self.held[active, peer] /= 2
        self.held[active, receiver] += self.held[active, peer]
