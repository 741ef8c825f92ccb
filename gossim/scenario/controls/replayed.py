"""The moments of a replayed network at which controls, entrants and timeouts are tried out."""

from __future__ import annotations

import math
from itertools import chain
from statistics import median

from ...base.process.call_cache import call_cache
from ...base.units import ticks
from ...cluster.network.over_time import LatencyOverTime, ReplayedLatency
from ...timing.settings.probe_grid import GOLDEN
from ..arm import Arm
from ..derived import message_bytes, steps_limit
from ..estimates.average_cost import average_over_links
from ..estimates.cost import mean_gradient_s

STAGES = 32
"""The length of a run that ends by steps is estimated from this many averages."""

TYPICAL_MOMENTS = 33
TYPICAL_LINKS = 64
"""The numbers of moments and links from which the typical latency is taken."""


def moments_s(arm: Arm, count: int) -> list[float]:
    """Return times that are spread over a run, and in step with no period. They are all 0 on steady links."""
    if arm.network is None or not arm.network.is_sampled_over_time:
        return [0.0] * count
    key = moments_s, repr((arm.network, arm.compute, arm.until, arm.workers, steps_limit(arm), message_bytes(arm)))
    if key not in call_cache():
        call_cache()[key] = _length_s(arm)
    return [call_cache()[key] * (number + (number + 0.5) * GOLDEN % 1) / count for number in range(count)]


def _length_s(arm: Arm) -> float:
    """Estimate the length of a run that averages after each step. Slow links prolong one that ends by steps."""
    end_s = arm.end_s
    steps = steps_limit(arm)
    if steps is None:
        return end_s if math.isfinite(end_s) else 0.0

    time_s = 0.0
    step_s = mean_gradient_s(arm, math.inf)
    for _ in range(STAGES):
        round_s = step_s + average_over_links(arm, time_s=time_s).time_s
        if not math.isfinite(round_s):  # the network loses every message
            return 0.0
        time_s = min(end_s, time_s + round_s * steps / arm.workers / STAGES)
    return time_s


def typical_latency_s(arm: Arm, series: LatencyOverTime) -> float:
    """Return the median latency over a run. If the workers have their own rows, it is that of the slowest link."""
    moments = enumerate(moments_s(arm, TYPICAL_MOMENTS))
    draws = [(ReplayedLatency(series, seed, arm.workers), ticks(time_s)) for seed, time_s in moments]
    senders = range(0, arm.workers, math.ceil(arm.workers / TYPICAL_LINKS))
    links = [(sender, (sender + 1) % arm.workers) for sender in senders]
    by_link = [[latency.between(*link, tick) for latency, tick in draws] for link in links]
    return max(map(median, by_link)) if series.worker else median(chain.from_iterable(by_link))
