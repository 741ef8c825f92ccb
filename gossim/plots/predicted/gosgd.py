"""The predicted consensus distance of `gosgd_push` and `gosgd_pull` on the complete graph.

There is no closed form, so the prediction is a Monte Carlo average over random event sequences (sample paths).
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass

import numpy as np

from ... import theory
from ...cluster.topology import Complete
from ...scenario.arm import Arm
from ...theory.moments import EventMatrix
from .base import Formula, expected_steps, violated_async_assumptions

TOTAL_PATH_WORKERS = 4096
MIN_PATHS = 16
"""The total number of workers over all sample paths, and the minimum number of paths.

Fewer workers therefore get more paths. The mean square is accurate to about two percent.
"""

MAX_WORKERS = 512
"""The maximum number of workers, at which the computation takes about ten seconds.

The number of messages needed to reach the stationary state grows with the number of workers.
"""

AVERAGE_FROM = 12.0
AVERAGE_UNTIL = 16.0
"""The interval over which the stationary value is averaged, in relaxation times of the second moments.

x is mixed only by convex combinations, so the effect of noise of that age has decayed to e^{-8} or less.
"""


@dataclass(frozen=True)
class GoSGDFormula(Formula):
    """The prediction for one variant of GoSGD, averaged over sample paths.

    It assumes that steps occur at independent random times and that messages take no time.

    Attributes:
        key: The algorithm's parameter for the probability of an exchange.
        event: The matrix of one event, which gives the relaxation time.
        consensus_paths: Samples the squared consensus distance.
    """

    key: str
    event: EventMatrix
    consensus_paths: Callable[..., np.ndarray]

    def why_inapplicable(self, arm: Arm) -> str | None:
        if not isinstance(arm.topology, Complete):
            return "the topology is not 'complete'"
        if arm.workers > MAX_WORKERS:
            return f"more than {MAX_WORKERS} workers: the Monte Carlo estimate would take too long"
        return None if getattr(arm.algorithm, self.key) else f"{self.key} is 0"

    def squared(self, arm: Arm, time_s: np.ndarray, seeds: Sequence[int]) -> np.ndarray:
        """Average over sample paths until the process is stationary, and use the stationary value after that."""
        steps = expected_steps(arm, time_s)
        probability = getattr(arm.algorithm, self.key)
        relaxation = relaxation_steps(arm.workers, probability, self.event)

        stationary = steps > AVERAGE_UNTIL * relaxation
        averaged_steps = relaxation * np.linspace(AVERAGE_FROM, AVERAGE_UNTIL, 9) if stationary.any() else np.array([])
        sampled_steps = np.union1d(steps[~stationary], averaged_steps)

        paths = max(MIN_PATHS, TOTAL_PATH_WORKERS // arm.workers)
        generator = np.random.default_rng(0)
        mean = self.consensus_paths(arm.workers, probability, sampled_steps, paths, generator).mean(axis=0)

        squared = np.interp(steps, sampled_steps, mean)
        if stationary.any():
            squared[stationary] = mean[np.isin(sampled_steps, averaged_steps)].mean()
        return squared

    def assumed(self, arm: Arm) -> list[str]:
        return violated_async_assumptions(arm)


def relaxation_steps(workers: int, probability: float, event: EventMatrix = theory.push_event) -> float:
    """Return the total number of steps over which the second moments of differences decay by a factor of e.

    For push, the result is 1.3 to 2.8 times (M − 1)/p.
    """
    decay = 1 - theory.spectral_radius(event, workers, probability)
    return 1 / decay if decay > 1e-10 else math.inf  # smaller numbers are rounding errors, and no run is that long
