"""Transfers on a network without workers."""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import partial
from typing import Any

from gossim.cluster.network.section import NetworkSettings
from gossim.timing.core.clock import Clock
from gossim.timing.core.timeline import Timeline
from gossim.timing.network.network import Network

Flow = tuple[int, int, float, float]
"""Sender, receiver, bytes, and the start in seconds."""


def staggered(flows: Sequence[Flow]) -> list[Flow]:
    """Return the same flows, each of which starts a picosecond after the one before, so that their order is known."""
    return [(*flow[:3], flow[3] + 1e-12 * place) for place, flow in enumerate(flows)]


def arrivals(settings: dict[str, Any], flows: Sequence[Flow], seed: int = 0) -> list[float]:
    """Return when each flow has arrived, in seconds; NaN for what is lost."""
    clock, network = empty_network(seed, **settings)
    ended = [math.nan] * len(flows)

    def begin(number: int) -> None:
        sender, receiver, size_bytes, _ = flows[number]
        network.transfer(sender, receiver, size_bytes, lambda: ended.__setitem__(number, clock.now_s))

    for number, (*_, start_s) in enumerate(flows):
        clock.after(start_s, partial(begin, number))
    clock.run()
    return ended


def empty_network(seed=0, **settings):
    """Return a clock and a network, by default without latency or limit."""
    clock, full = Clock(), {"latency_s": 0.0, "bandwidth_bytes_per_s": None, **settings}
    return clock, Network(clock, NetworkSettings.model_validate(full), seed, Timeline(clock, 0))
