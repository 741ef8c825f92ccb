"""The predicted consensus distance of `dpsgd`: rounds of averaging with a static, symmetric mixing matrix.

The formula assumes that all workers are in the same round, which holds if compute times are constant and links are
identical. With random compute times, a worker waits only for its neighbours, so workers can be in different rounds at
the same time. The formula ignores this.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from ...algorithms.dpsgd import DPSGD
from ...cluster.durations import ScipyDistribution
from ...cluster.topology.spectral import DENSE, spectrum
from ...scenario.arm import Arm
from ...theory import mixing_consensus_after
from .base import Formula, mean_compute_s, message_s, nonuniform_links
from .graphs import mixing, over_seeds

ROUNDING = 1e-9
"""A time within this fraction of a step from the step's end counts as its end."""


class DPSGDFormula(Formula):
    """The formula for D-PSGD, evaluated at the number of steps completed by each time."""

    def why_inapplicable(self, arm: Arm) -> str | None:
        assert isinstance(arm.algorithm, DPSGD)
        if arm.algorithm.aggregate.is_robust:
            return "the aggregation is not linear"
        topology = arm.topology
        if topology.is_directed or not topology.is_static:
            name = topology.name
            return f"the mixing matrix of the topology '{name}' is not symmetric, or not the same in each round"
        if arm.workers > DENSE:
            return f"the full spectrum of the mixing matrix is computed only for up to {DENSE} workers"
        if topology.gives_weights and not topology.is_random and topology.build(arm.workers, 0).spectral_gap() < 1e-9:
            return "the given weights do not bring the workers together"
        return nonuniform_links(arm)

    def squared(self, arm: Arm, time_s: np.ndarray, seeds: Sequence[int]) -> np.ndarray:
        """Return the squared distance, averaged over the duration of a step with its gossip rounds.

        While the messages of a round are in flight, only the earlier rounds have been applied.
        """
        assert isinstance(arm.algorithm, DPSGD)
        step_first = arm.algorithm.order == "adapt_then_combine"
        sent_s = message_s(arm)
        rounds = arm.gossip_rounds
        first_s = mean_compute_s(arm) + sent_s if step_first else max(mean_compute_s(arm), sent_s)
        step_s = first_s + (rounds - 1) * sent_s
        steps = np.floor(time_s / step_s + ROUNDING)

        def squared_distance(matrix: np.ndarray) -> np.ndarray:
            eigenvalues = spectrum(matrix)
            settled = mixing_consensus_after(eigenvalues, 1.0, steps, step_first, rounds)
            partial = (
                mixing_consensus_after(eigenvalues, 1.0, steps, step_first, rounds, done) for done in range(rounds)
            )
            return settled + sum(each - settled for each in partial) * sent_s / step_s

        return over_seeds(arm, seeds, mixing, squared_distance)

    def assumed(self, arm: Arm) -> list[str]:
        return ["constant times"] if isinstance(arm.compute.time_s, ScipyDistribution) else []
