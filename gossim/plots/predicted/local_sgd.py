"""The predicted consensus distance of `local_sgd`, averaged over time.

Workers communicate only through collectives, so the topology has no effect.

The distance grows during a round and is 0 after it. With constant compute times, rounds also have a constant length. If
the probe interval is commensurate with that length, the probes always sample the same phases of a round and do not
converge to the time average, however long the run is.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np

from ... import theory
from ...algorithms.local_sgd import LocalSGD
from ...cluster.durations import ScipyDistribution
from ...cluster.scipy_distributions import continuous_distributions
from ...scenario.arm import Arm
from ...scenario.derived import message_bytes
from .base import Formula, link, mean_compute_s, nonuniform_links


class LocalSGDFormula(Formula):
    """The formula for local SGD, averaged over a round: the slowest worker's local steps plus the collective."""

    average = "r.m.s., mean over time"

    def why_inapplicable(self, arm: Arm) -> str | None:
        assert isinstance(arm.algorithm, LocalSGD)
        if arm.algorithm.proximal_mu:
            return "the loss has a proximal term"
        compute_time = arm.compute.time_s
        if isinstance(compute_time, ScipyDistribution) and (
            compute_time.distribution not in ("expon", "gamma") or compute_time.__pydantic_extra__.get("loc")
        ):
            return f"the distribution of a sum of '{compute_time.distribution}' times is not known"
        return nonuniform_links(arm)

    def squared(self, arm: Arm, time_s: np.ndarray, seeds: Sequence[int]) -> np.ndarray:
        assert isinstance(arm.algorithm, LocalSGD)
        compute_time = arm.compute.time_s
        period = arm.algorithm.period
        longest_s = period * mean_compute_s(arm)
        if isinstance(compute_time, ScipyDistribution):
            longest_s, _ = theory.maximum_moments(sum_of(compute_time, period), arm.workers)
        collective_s = arm.algorithm.collective.cost(arm.workers, message_bytes(arm), link(arm)).seconds
        mean = theory.local_sgd_consensus(arm.workers, period, 1.0, mean_compute_s(arm), longest_s, collective_s)
        return np.full(len(time_s), mean)

    def assumed(self, arm: Arm) -> list[str]:
        return [] if isinstance(arm.compute.time_s, ScipyDistribution) else ["probes out of step with rounds"]


def sum_of(compute_time: ScipyDistribution, count: int) -> Any:
    """Return the distribution of the sum of `count` exponential or gamma durations, which is a gamma distribution."""
    parameters = compute_time.__pydantic_extra__
    shape = parameters["a"] if compute_time.distribution == "gamma" else 1.0
    return continuous_distributions()["gamma"](a=shape * count, scale=parameters.get("scale", 1.0))
