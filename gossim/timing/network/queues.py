"""Count the messages that are under way through each link, to find a queue that keeps growing."""

from __future__ import annotations

import math
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from ...cluster.network.link_rates import End, LinkRates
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
    """The queue of each link of a node, of a region and of a pair. A lost message leaves them like one that arrives."""

    def __init__(self, rates: LinkRates):
        self._rates = rates
        self._queues = defaultdict[End, _Queue](_Queue)

    def _links_of(self, transfer: Transfer) -> tuple[End, ...]:
        sender = transfer.sender
        receiver = transfer.receiver
        of_nodes = ("up", sender), ("down", receiver)
        if not self._rates.paired:
            return of_nodes
        return *of_nodes, *self._rates.uplinks(sender, receiver), ("pair", (sender, receiver))

    def add(self, transfer: Transfer, now: int) -> None:
        uplink = self._queues["up", transfer.sender]
        if uplink.last_tick != now:
            uplink.last_tick = now
            uplink.bursts += 1
        transfer.burst = uplink.bursts

        for link in self._links_of(transfer):
            queue = self._queues[link]
            queue.sent += 1
            queue.length += 1
            if queue.length > len(queue.first_ticks):
                queue.first_ticks.append(now)

    def remove(self, transfer: Transfer) -> None:
        for link in self._links_of(transfer):
            queue = self._queues[link]
            queue.length -= 1
            if link[0] == "pair" and len(queue.first_ticks) == 1:  # there are M² pairs, and most never have a queue
                del self._queues[link]

    def longest_growing(self, under_way: Iterable[Transfer], now: int) -> dict[str, Any]:
        """Describe the growing queue that takes longest to send. The result is empty if no queue grows.

        A message waits in the queues of all its links, but only the slowest of them delays it.
        """
        growing = list(dict.fromkeys(self._growing(under_way, now)))
        if not growing:
            return {}

        link = max(growing, key=self._queued_s)
        kind, which = link
        queue = self._queues[link]
        counts = {"queued": queue.length, "sent": queue.sent}
        if kind == "pair":
            return {"side": "from", "node": which[0], "receiver": which[1], **counts}
        side = "from" if kind in ("up", "out") else "to"
        return {"side": side, "node" if kind in ("up", "down") else "region": which, **counts}

    def _queued_s(self, link: End) -> float:
        """Return the time that a link needs for its queue, per byte of a message."""
        return self._queues[link].length / self._rates.capacity(link)

    def _growing(self, under_way: Iterable[Transfer], now: int) -> Iterator[End]:
        """Yield the links of the growing queues that hold more than the rounds of workers that wait for each other."""
        messages = [transfer for transfer in under_way if transfer.size_bytes]
        counts = Counter((message.sender, message.receiver) for message in messages)

        for message in messages:
            has_piled_up = counts[message.sender, message.receiver] > IN_A_ROUND

            # Among many peers, no pair has several messages. A single round of late replies has no early peak.
            is_left_behind = self._queues["up", message.sender].bursts - message.burst >= IN_A_ROUND

            for link in self._links_of(message):
                queue = self._queues[link]
                is_backlog = has_piled_up or (is_left_behind and queue.early_peak(now) > IN_A_ROUND)
                if is_backlog and queue.is_growing(now):
                    yield link
