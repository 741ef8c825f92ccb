"""Count the messages that are under way from and to each node, to find a queue that keeps growing."""

from __future__ import annotations

import math
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from .link_sharing import Transfer

GROWTH = 1.5
"""A queue grows if it ends this many times above its peak in the first half of the run."""

CHANCE = 3
"""By chance, a link that can carry its n messages queues up to this many times √n of them."""

IN_A_ROUND = 2
"""A worker that waits for its peers has the messages of at most this many rounds under way."""


@dataclass(slots=True)
class _Queue:
    """The messages that are under way through one link.

    Attributes:
        sent: The number of messages that were sent through it.
        length: The number of those that are under way.
        first_ticks: The tick at which it first had each length.
        bursts: The number of ticks at which an uplink was given messages. `last_tick` is the latest of them.
    """

    sent: int = 0
    length: int = 0
    first_ticks: list[int] = field(default_factory=list)
    bursts: int = 0
    last_tick: int = -1

    def early_peak(self, now: int) -> int:
        return bisect_right(self.first_ticks, now // 2)

    def is_growing(self, now: int) -> bool:
        return self.length > max(GROWTH * self.early_peak(now), CHANCE * math.sqrt(self.sent))


class Queues:
    """The queue of each node's uplink and downlink. A lost message leaves them like one that arrives."""

    def __init__(self) -> None:
        self._from = defaultdict[int, _Queue](_Queue)
        self._to = defaultdict[int, _Queue](_Queue)

    def add(self, transfer: Transfer, now: int) -> None:
        uplink = self._from[transfer.sender]
        if uplink.last_tick != now:
            uplink.last_tick = now
            uplink.bursts += 1
        transfer.burst = uplink.bursts

        for queue in (uplink, self._to[transfer.receiver]):
            queue.sent += 1
            queue.length += 1
            if queue.length > len(queue.first_ticks):
                queue.first_ticks.append(now)

    def remove(self, transfer: Transfer) -> None:
        self._from[transfer.sender].length -= 1
        self._to[transfer.receiver].length -= 1

    def longest_growing(self, under_way: Iterable[Transfer], now: int) -> dict[str, Any]:
        """Describe the longest queue that keeps growing. The result is empty if none does."""
        return max(self._growing(under_way, now), key=lambda queue: queue["queued"], default={})

    def _growing(self, under_way: Iterable[Transfer], now: int) -> Iterator[dict[str, Any]]:
        """Yield the growing queues that hold more than the rounds of workers that wait for each other."""
        messages = [transfer for transfer in under_way if transfer.size_bytes]
        counts = Counter((message.sender, message.receiver) for message in messages)

        for message in messages:
            uplink = self._from[message.sender]
            has_piled_up = counts[message.sender, message.receiver] > IN_A_ROUND

            # Among many peers, no pair has several messages. A single round of late replies has no early peak.
            is_left_behind = uplink.bursts - message.burst >= IN_A_ROUND

            links = (("from", message.sender, uplink), ("to", message.receiver, self._to[message.receiver]))
            for side, node, queue in links:
                is_backlog = has_piled_up or (is_left_behind and queue.early_peak(now) > IN_A_ROUND)
                if is_backlog and queue.is_growing(now):
                    yield {"side": side, "node": node, "queued": queue.length, "sent": queue.sent}
