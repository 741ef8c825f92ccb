"""The interface of consensus-distance formulas, and the compute and link times that they depend on."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Any, ClassVar

import numpy as np

from ...cluster.collectives.standard import Link
from ...cluster.durations import ScipyDistribution
from ...cluster.scipy_distributions import continuous_distributions
from ...scenario.arm import Arm
from ...scenario.derived import message_bytes


class Formula(ABC):
    """The theoretical E‖x_m − x̄‖² of one algorithm when each step adds noise of variance 1.

    Attributes:
        average: A legend label for the plotted quantity, the square root of the formula.
    """

    average: ClassVar[str] = "r.m.s."

    @abstractmethod
    def why_inapplicable(self, arm: Arm) -> str | None:
        """Return the reason why the formula does not apply to an arm of its algorithm, or None if it applies."""

    @abstractmethod
    def squared(self, arm: Arm, time_s: np.ndarray, seeds: Sequence[int]) -> np.ndarray:
        """Compute E‖x_m − x̄‖².

        Args:
            arm: An arm to which the formula applies.
            time_s: Simulated times, in seconds.
            seeds: For a random topology, the result is averaged over the graphs of these seeds.

        Returns:
            An array with the shape of `time_s`.
        """

    @abstractmethod
    def assumed(self, arm: Arm) -> list[str]:
        """Return the assumptions of the formula that the arm violates."""


def mean_compute_s(arm: Arm) -> float:
    """Return the mean compute time in seconds."""
    compute_time = arm.compute.time_s
    if isinstance(compute_time, ScipyDistribution):
        return float(frozen_distribution(compute_time).mean())
    return float(compute_time)  # type: ignore[arg-type]


def frozen_distribution(compute_time: ScipyDistribution) -> Any:
    return continuous_distributions()[compute_time.distribution](**compute_time.__pydantic_extra__)


def expected_steps(arm: Arm, time_s: np.ndarray) -> np.ndarray:
    """Return the expected total number of steps of all workers, assuming that none of them waits."""
    return arm.workers * time_s / mean_compute_s(arm)


def violated_async_assumptions(arm: Arm) -> list[str]:
    """Return which of two assumptions the arm violates: exponential step times, and instantaneous messages."""
    compute_time = arm.compute.time_s
    network = arm.network
    exponential = (
        isinstance(compute_time, ScipyDistribution)
        and compute_time.distribution == "expon"
        and not compute_time.__pydantic_extra__.get("loc")
    )
    instantaneous = network is not None and not network.has_delays

    violated = []
    if not exponential:
        violated.append("exponential times")
    if not instantaneous:
        violated.append("no latency")
    return violated


def nonuniform_links(arm: Arm) -> str | None:
    """Return the reason why messages do not all take the same time, or None if they do."""
    network = arm.network
    if network is None or not isinstance(network.latency_s, float | int):
        return "the network is not uniform"
    uniform = network.sharing_mode == "none" and not network.after_idle_s and network.tcp_window_bytes is None
    if uniform and isinstance(network.bandwidth_bytes_per_s, float | int | None):
        return None
    return "the network is not uniform"


def link(arm: Arm) -> Link:
    """Return the link between any two workers, assuming that all links are identical."""
    network = arm.network
    assert network is not None
    bandwidth = network.bandwidth_bytes_per_s
    latency_s = network.message_delay_s(float(network.latency_s))  # type: ignore[arg-type]
    s_per_byte = 1 / (float(bandwidth) * network.efficiency) if bandwidth else 0.0  # type: ignore[arg-type]
    return Link(latency_s, s_per_byte, 0.0)


def message_s(arm: Arm) -> float:
    """Return the time to send one parameter vector between workers, assuming that all links are identical."""
    return link(arm).latency_s + message_bytes(arm) * link(arm).s_per_byte
