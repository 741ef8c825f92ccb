"""Estimate how long the links take for a message, and how many messages are on them."""

from __future__ import annotations

import math
from collections.abc import Sequence
from statistics import fmean
from typing import Any

from ..algorithms._base import built_in_parameter
from ..cluster.bandwidth import UpDown
from ..cluster.collectives import Link
from ..cluster.durations import Law
from ..cluster.latency import LatencyMatrix, Regions
from ..cluster.over_time import OverTime, RateOverTime
from ..cluster.pair_rates import BandwidthMatrix, RegionBandwidth
from ..scenario.arm import Arm
from .paces import mean_s

SAMPLED = 64
"""The most rows and columns of a matrix that are examined."""


def unshared(arm: Arm) -> bool:
    """Return whether each message has a whole link for itself."""
    return arm.network is None or arm.network.shared == "none"


def links_of(arm: Arm) -> Link:
    """Return the mean latency of a message, with jitter, and the lower bandwidth of its two ends."""
    network = arm.network
    if network is None:
        return Link(0.0, 0.0, 0.0)
    latency_s = mean_latency_s(network.latency_s, arm.workers)
    latency_s += 0.0 if network.jitter_s is None else mean_s(network.jitter_s)
    width = network.bandwidth_bytes_per_s
    if isinstance(width, str):
        assert arm.trace is not None
        rates = [min(device[1:]) for device in arm.trace.devices()[: arm.workers]]
        s_per_byte = sum(1 / rate for rate in rates) / len(rates)
    elif isinstance(width, BandwidthMatrix | RegionBandwidth):
        s_per_byte = _mean_s_per_byte(width, arm.workers)
    elif isinstance(width, UpDown):
        s_per_byte = max(_s_per_byte(width.up, arm.workers), _s_per_byte(width.down, arm.workers))
    else:
        s_per_byte = _s_per_byte(width, arm.workers)
    return Link(latency_s + network.message_overhead_s, s_per_byte / network.efficiency, 0.0)


def _mean_s_per_byte(pairs: BandwidthMatrix | RegionBandwidth, workers: int) -> float:
    """Return the mean seconds per byte over ordered pairs, without the workers' own limits."""
    if isinstance(pairs, RegionBandwidth):
        inside = _inside(pairs.regions)
        return inside / pairs.within + (1 - inside) / pairs.between
    some = range(min(workers, SAMPLED))
    apart = [1 / pairs.between(sender, receiver) for sender in some for receiver in some if sender != receiver]
    return sum(apart) / max(1, len(apart))


def _inside(regions: Sequence[Sequence[int]]) -> float:
    """Return the share of pairs whose workers are in the same region."""
    return sum(len(region) ** 2 for region in regions) / max(1, sum(map(len, regions))) ** 2


def _s_per_byte(rate: Any, workers: int) -> float:
    if isinstance(rate, Law):
        return 1 / max(rate.quantile(0.5), 1e-300)
    if isinstance(rate, RateOverTime):
        return fmean(1 / each for each in rate.rows(workers))
    if isinstance(rate, tuple):
        return sum(1 / each for each in rate[:workers]) / len(rate[:workers])
    return 1 / rate if rate else 0.0


def mean_latency_s(latency: float | Law | LatencyMatrix | Regions | OverTime, workers: int) -> float:
    """Return the mean over links, or over the rows of a file."""
    if isinstance(latency, OverTime):
        return fmean(latency.rows(workers))
    if isinstance(latency, LatencyMatrix):
        rows = [row[:SAMPLED] for row in latency.read().content.values[: min(workers, SAMPLED)]]
        return sum(map(sum, rows)) / max(1, sum(map(len, rows)))
    if isinstance(latency, Regions):
        inside = _inside(latency.regions)
        return inside * latency.within_s + (1 - inside) * latency.between_s
    return mean_s(latency)


def sendings(arm: Arm) -> float:
    """Return how often a message is sent until it arrives, if lost ones are sent again."""
    network, algorithm = arm.network, arm.algorithm
    again = getattr(getattr(algorithm, "collective", None), "sends", False) or (network and network.resend)
    lost = network.share_lost if network and again else 0.0
    return 1 / (1 - lost) if lost < 1 else math.inf


def sent_bytes(arm: Arm, size_bytes: float) -> float:
    """Return the size of what a worker sends for a vector of `size_bytes`."""
    compression = built_in_parameter(arm.algorithm, "compression", None)
    return size_bytes if compression is None else compression.size_bytes(int(size_bytes), arm.number_bits)


def under_way(arm: Arm, steps: float, messages: float, time_s: float, size_bytes: float) -> float:
    """Estimate the number of messages that are on the links or wait for them at the end of a run.

    Links that must carry more than they can have queues that grow. A worker that waits for an answer adds nothing to
    them meanwhile.

    Args:
        arm: The arm.
        steps: Gradient steps of all workers.
        messages: Messages of all workers.
        time_s: The length of the run.
        size_bytes: The size of a parameter vector.
    """
    if arm.workers == 1 or not messages or not 0 < time_s < math.inf:
        return 0.0
    link, algorithm = links_of(arm), arm.algorithm
    per_s, sending_s = messages / time_s, sent_bytes(arm, size_bytes) * link.s_per_byte
    shares = 2 if algorithm.servers else arm.workers  # half of the messages go to the server
    load = 0.0 if unshared(arm) else per_s * sending_s / shares
    queued = math.inf
    if load < 1:
        queued = per_s * sending_s + shares * load**2 / (1 - load)
    elif load > 1:
        queued = messages * (1 - 1 / load)
    if algorithm.waits_for != "nobody" and built_in_parameter(algorithm, "timeout_s", None) is None:
        queued = min(queued, arm.workers * max(1.0, messages / steps))
    return min(messages, per_s * link.latency_s + queued)


def linked_pairs(arm: Arm) -> float:
    """Return the number of ordered pairs of workers between which the topology has a link."""
    return arm.workers * min(arm.topology.links_each(arm.workers) if arm.workers > 1 else 0, arm.workers)
