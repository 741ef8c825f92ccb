"""Warnings for algorithms whose workers never wait: overloaded links, and copies of failed neighbours."""

from __future__ import annotations

from ..cluster.durations import Distribution
from ..timing.settings import Settings
from ._base import Algorithm
from ._objection import may_fail
from ._round_rules import TOLERATE_FAILURES
from ._rules import compressions

OVERLOAD = 2.0
"""The load, as a multiple of the bandwidth, from which a warning precedes the run. Less is reported after it."""


def overload_cautions(
    algorithm: Algorithm, settings: Settings, messages: float, period: str = "local_steps", instead: str = "adpsgd"
) -> list[str]:
    """Return a warning if `messages` whole vectors per exchange overload a link.

    It covers clusters with one bandwidth and a stated step time, whose load is known before the run. `period` names the
    algorithm's field with the steps between exchanges, and `instead` a similar algorithm that waits.
    """
    steps = getattr(algorithm, period)
    network = settings.network
    time_s = settings.compute.time_s
    if isinstance(time_s, Distribution):
        time_s = time_s.quantile(0.5)
    if network is None or network.sharing_mode == "none" or settings.workers == 1 or compressions(algorithm):
        return []
    bytes_per_s = network.bandwidth_bytes_per_s
    if not (isinstance(bytes_per_s, float) and isinstance(time_s, float) and isinstance(steps, int)):
        return []
    parameters = (settings.problem and settings.problem.parameters()) or 0
    size_bytes = network.message_bytes or parameters * settings.number_bits // 8
    capacity_bytes = bytes_per_s * network.efficiency * time_s * settings.accumulate * steps
    if not 0 < OVERLOAD * capacity_bytes <= messages * size_bytes:
        return []
    return [
        f"never waits, and sends up to {messages * size_bytes / capacity_bytes:,.0f} times what a link can carry, so "
        f"its messages become ever older and hold training back; raise {period}, or use {instead}, which waits"
    ]


def stored_copy_cautions(settings: Settings) -> list[str]:
    """Return the warnings for workers that average with stored copies of their neighbours' parameters."""
    if not may_fail(settings):
        return []
    effect = "the last copy of a failed neighbour keeps its weight, which holds the others near that point"
    return [f"{effect} for as long as it is down; {TOLERATE_FAILURES}"]
