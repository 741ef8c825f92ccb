"""Runs whose gradients are recorded, so that published pseudo-code can be computed again with them."""

from __future__ import annotations

import heapq
import math
from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np

from gossim.base.rng import Purpose, stream
from support.several import Several, observed

M, K, ETA = 5, 25, 0.05
SAME: dict[str, Any] = {"rtol": 1e-10, "atol": 1e-11}
UNEVEN: dict[str, Any] = {"compute": {"time_s": {"distribution": "lognorm", "s": 0.4, "scale": 0.1}}, "workers": M}
IMMEDIATE = {"latency_s": 0.0, "bandwidth_bytes_per_s": None}
BRIEF = {"latency_s": 1e-6, "bandwidth_bytes_per_s": None}
"""A network on which a message counts as soon as it arrives, since it has taken time."""
Vectors = np.ndarray

CYCLE = np.roll(np.eye(M), 1, axis=0)
RING = (np.eye(M) + CYCLE + CYCLE.T) / 3


TOP: dict[str, Any] = {"compression": {"name": "top_k", "fraction": 0.4}, "error_feedback": 1.0}


class Rate(NamedTuple):
    """A learning rate of ETA. With a `start` factor, it warms up for 5 steps, and drops tenfold at step 10."""

    start: float | None = None
    progress: str = "run"

    def section(self, rate: float = ETA) -> dict[str, Any]:
        """Return the `optimizer` of a scenario."""
        if self.start is None:
            return {"learning_rate": rate}
        drop = {"name": "milestones", "at_steps": [10]}
        schedule = {"name": "warmup", "over_steps": 5, "start_factor": self.start, "then": drop}
        return {"learning_rate": rate, "schedule": schedule, "progress": self.progress}

    def factor(self, step: float) -> float:
        if self.start is None:
            return 1.0
        if step < 5:
            return self.start + (1 - self.start) * step / 5
        return 1.0 if step < 10 else 0.1

    def __call__(self, step: float) -> float:
        return ETA * self.factor(step)


def largest(v: Vectors, fraction: float = 0.4) -> Vectors:
    """Return the rows of v with all but the largest numbers set to 0."""
    kept = np.zeros_like(v)
    for row, out in zip(np.atleast_2d(v), np.atleast_2d(kept), strict=True):
        places = np.argsort(abs(row))[len(row) - math.ceil(fraction * len(row)) :]
        out[places] = row[places]
    return kept


class Memory:
    """What each worker still owes, if it sends the largest numbers with all of the error fed back (TOP)."""

    def __init__(self, compresses: bool, dim: int):
        self.compresses, self.owed = compresses, np.zeros((M, dim))

    def sent(self, m: int, gradient: Vectors, counts: bool) -> Vectors:
        """Return what worker m sends instead of a gradient. The memory only changes if that `counts`."""
        if not self.compresses:
            return gradient
        whole = self.owed[m] + gradient
        if counts:
            self.owed[m] = whole - largest(whole)
        return largest(whole)


class Run:
    """A run of at least K gradients per worker. `gradients(k, x)` checks that worker m took its k-th one at x_m."""

    def __init__(self, algorithm: dict[str, Any], eta: Rate | None = None, **sections: Any):
        if eta is not None:
            sections["optimizer"] = eta.section()
        sections = {**UNEVEN, "until": {"gradient_steps": (K + 5) * M}, "topology": "ring", **sections}
        self.problem, self.world, self.rows = observed(seed=7, algorithm=algorithm, **sections)
        self.start = np.tile(self.problem.initial().numpy(), (M, 1))

    def checked_gradients(self, k: int, x: Vectors) -> Vectors:
        """Assert that the workers took their k-th gradients at `x`, and return these gradients."""
        np.testing.assert_allclose(self.problem.points(k).numpy(), x, **SAME)
        return self.problem.slopes(k).numpy()


def ends(seed: int) -> Iterator[int]:
    """Yield workers in the order in which they finish gradients, from the streams of compute times."""
    seconds = [iter(0.1 * np.exp(0.4 * stream(seed, Purpose.COMPUTE, m).standard_normal(256))) for m in range(M)]
    queue = [(next(seconds[m]), m) for m in range(M)]
    heapq.heapify(queue)
    while True:
        now, m = heapq.heappop(queue)
        yield m
        heapq.heappush(queue, (now + next(seconds[m]), m))


def taken(problem: Several, m: int, k: int, x: Vectors) -> Vectors:
    point, gradient = problem.seen[m, k]
    np.testing.assert_allclose(point.numpy(), x, **SAME)
    return gradient.numpy()


class Cluster:
    """The order in which workers finish gradients, from the streams of compute times. A worker does nothing until it is
    started again.
    """

    def __init__(self) -> None:
        drawn = [stream(7, Purpose.COMPUTE, m).standard_normal(512) for m in range(M)]
        self.seconds: list[Iterator[float]] = [iter(0.1 * np.exp(0.4 * own)) for own in drawn]
        self.queue: list[tuple[float, int, int]] = []
        self.now, self.begun = 0.0, [0] * M

    def begin(self, m: int) -> int:
        """Start the next gradient of worker m, and discard its present one. Returns the number of the gradient."""
        heapq.heappush(self.queue, (self.now + next(self.seconds[m]), m, self.begun[m]))
        self.begun[m] += 1
        return self.begun[m] - 1

    def ends(self) -> Iterator[tuple[int, int]]:
        while True:
            self.now, m, number = heapq.heappop(self.queue)
            if number == self.begun[m] - 1:
                yield m, number
