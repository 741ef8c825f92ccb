"""Max-min fair rates, computed for all flows at once: the reference for `sharing: fair`."""

from __future__ import annotations

import heapq
from collections.abc import Callable, Collection, Hashable, Mapping
from typing import TypeVar

from gossim.cluster.network.link_rates import End

Flow = TypeVar("Flow", bound=Hashable)


def max_min_rates(paths: Mapping[Flow, Collection[End]], capacity: Callable[[End], float]) -> dict[Flow, float]:
    """Return the max-min fair rate of each flow, by progressive filling.

    All rates grow together. When an end is full, its flows stop growing, and the others continue.
    Source: Bertsekas and Gallager 1992, Data Networks, 6.5.2.
    """
    growing: dict[End, dict[Flow, None]] = {}
    for flow, ends in paths.items():
        for end in ends:
            growing.setdefault(end, {})[flow] = None
    left = {end: capacity(end) for end in growing}
    # The share of an end can only grow when others are full. So the heap has lower bounds, which are checked again.
    ahead = [(left[end] / len(flows), number, end) for number, (end, flows) in enumerate(growing.items())]
    heapq.heapify(ahead)
    rates: dict[Flow, float] = {}
    while len(rates) < len(paths):
        known, number, full = heapq.heappop(ahead)
        if not growing[full]:
            continue
        share = left[full] / len(growing[full])
        if share > known and ahead and share > ahead[0][0]:
            heapq.heappush(ahead, (share, number, full))
            continue
        for flow in list(growing[full]):
            rates[flow] = share
            for end in paths[flow]:
                del growing[end][flow]
                left[end] = max(0.0, left[end] - share)
    return rates
