"""Arms whose gradients are pure noise, and the distance between their workers."""

from __future__ import annotations

import math
from typing import Any

import numpy as np
import torch

from gossim import Algorithm
from gossim.base.validation.fields import Probability
from gossim.numeric.batched import Batched
from gossim.numeric.reference import Reference
from gossim.program import INITIAL_ROW, Combine
from gossim.testing import trajectory
from support.scenarios import only_arm

EXPONENTIAL = {"time_s": {"distribution": "expon", "scale": 1.0}}


FREE = {"latency_s": 0.0, "bandwidth_bytes_per_s": None}


DIM = 64
"""The dimension of the noise problem. Each dimension is an independent run, and costs almost nothing."""


class Averaging(Algorithm):
    """After a step, with the given probability, two workers i and j both take (x_i + x_j)/2 at once."""

    chance: Probability

    def worker(self, w: Any) -> Any:
        while True:
            w.step((yield from w.compute_gradient()))
            if w.rng.random() < self.chance:
                other = w.peers.workers[w.random_peer()]
                mean = w.x / 2 + other.x / 2
                w.x = mean
                other.x = mean


class Apart(Reference):
    """Worker m starts at the m-th unit vector instead of x⁰."""

    begun = 0

    def run(self, ops: Any) -> None:
        for op in ops:
            super().run([op])
            if isinstance(op, Combine) and op.terms == ((1.0, INITIAL_ROW),):
                self.rows[op.out] = torch.eye(len(self.rows[INITIAL_ROW]), dtype=torch.float64)[self.begun]
                self.begun += 1


def noise_arm(algorithm: dict[str, Any], workers: int, dim: int = DIM, rate: float = 1.0, **more: Any) -> Any:
    sections: dict[str, Any] = {
        "compute": EXPONENTIAL,
        "network": FREE,
        "problem": {"model": {"name": "noise", "dim": dim}},
        "optimizer": {"learning_rate": rate},
        "probe": {"every_s": 1e6},
    }
    return only_arm(algorithm=algorithm, workers=workers, **(sections | more))


def apart(rows: torch.Tensor) -> float:
    """Return (1/M) Σ ‖x_m − x̄‖²."""
    return float((rows - rows.mean(0)).square().sum(1).mean())


def mean_and_error(values: Any) -> tuple[float, float]:
    return float(np.mean(values)), float(np.std(values, ddof=1) / math.sqrt(len(values)))


def over_time(arm: Any, seeds: int, begin_s: float) -> tuple[float, float]:
    """Return E (1/M) Σ ‖x_m − x̄‖² per dimension after `begin_s`, and its standard error over the seeds."""
    found = []
    for seed in range(seeds):
        _, stats, rows = trajectory(arm, Batched, seed, window=4000)
        seen = [apart(at) for fact, at in zip(stats, rows, strict=True) if fact.time_s >= begin_s]
        found.append(np.mean(seen) / arm.problem.model.dim)
    return mean_and_error(found)
