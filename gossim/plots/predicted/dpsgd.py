"""The consensus distance of `dpsgd`: averaging in rounds by a symmetric mixing matrix that does not change.

All workers are assumed to be in the same round. This is true if compute times are constant and links are alike. If
times are random, a worker waits only for its neighbours, and workers are in different rounds at the same time, which
the formula ignores.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from ... import theory
from ...algorithms.dpsgd import DPSGD
from ...cluster.durations import ScipyDistribution
from ...cluster.topology.spectral import DENSE, spectrum
from ...scenario.arm import Arm
from .base import Formula, mean_compute_s, message_s, unlike_links
from .graphs import mixing, over_seeds

ROUNDING = 1e-9
"""A time this close to the end of a round, as a share of the round, counts as its end."""


class DPSGDFormula(Formula):
    """The formula for D-PSGD after the rounds that have ended at each time, with all workers in the same round."""

    def unfit(self, arm: Arm) -> str | None:
        topology = arm.topology
        if topology.is_directed or not topology.is_static:
            name = topology.name
            return f"the mixing matrix of the topology '{name}' is not symmetric, or not the same in each round"
        if arm.workers > DENSE:
            return f"all eigenvalues of the mixing matrix are computed for at most {DENSE} workers"
        return unlike_links(arm)

    def squared(self, arm: Arm, time_s: np.ndarray, seeds: Sequence[int]) -> np.ndarray:
        """Return the mean over a round of the squared distance.

        From a step until the messages arrive, the step has been taken but the average has not.
        """
        assert isinstance(arm.algorithm, DPSGD)
        step_first = arm.algorithm.order == "adapt_then_combine"
        sent_s = message_s(arm)
        round_s = mean_compute_s(arm) + sent_s if step_first else max(mean_compute_s(arm), sent_s)
        rounds = np.floor(time_s / round_s + ROUNDING)

        def value(matrix: np.ndarray) -> np.ndarray:
            return theory.mixing_consensus_after(spectrum(matrix), 1.0, rounds, step_first)

        not_averaged = (1 - 1 / arm.workers) * sent_s / round_s if step_first else 0.0
        return over_seeds(arm, seeds, mixing, value) + not_averaged

    def assumed(self, arm: Arm) -> list[str]:
        return ["constant times"] * isinstance(arm.compute.time_s, ScipyDistribution)
