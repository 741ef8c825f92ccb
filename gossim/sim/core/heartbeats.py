"""The ideal failure detector of `heartbeat_timeout_s`. It sends no messages, and never suspects a slow worker.

A peer is *silent* while it is down or across a partition. After the timeout it is *unreachable*, until it is back.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ...cluster.network.message_loss import NetworkPartition
from ...units import ticks
from .clock import Clock


class Heartbeats:
    """What all workers know about failures and partitions.

    Attributes:
        listeners: The functions to call after each detection and at the end of each outage, as an ordered set.
    """

    def __init__(self, clock: Clock, timeout_s: float, partitions: Sequence[NetworkPartition]):
        self.listeners: dict[Callable[[], None], None] = {}
        self._clock = clock
        self._timeout = ticks(timeout_s)
        self._detected_at: dict[int, int] = {}  # for each worker that is down; the tick may lie ahead
        self._recovered_at: dict[int, int] = {}

        self._partitions = [(ticks(each.from_s), ticks(each.until_s), each) for each in partitions]
        self._partitions.sort(key=lambda entry: entry[0], reverse=True)
        for start, end, _ in self._partitions:
            clock.at_last(start + self._timeout, self._notify)
            clock.at_last(end, self._notify)

    def absent(self, worker: int) -> None:
        """Record that a worker never takes part. The others know that from the start."""
        self._detected_at[worker] = 0

    def failed(self, worker: int, on_detection: Callable[[], None]) -> None:
        """Record that a worker has gone down. `on_detection` is called after the timeout, unless it is back by then."""
        tick = self._detected_at.setdefault(worker, self._clock.now + self._timeout)

        def detect() -> None:
            if self._detected_at.get(worker) == tick:
                on_detection()
                self._notify()

        self._clock.at_last(tick, detect)

    def recovered(self, worker: int) -> None:
        del self._detected_at[worker]
        self._recovered_at[worker] = self._clock.now
        self._notify()

    def _notify(self) -> None:
        for listener in list(self.listeners):
            listener()

    @property
    def has_outage(self) -> bool:
        """Whether any worker is down, or the network is partitioned."""
        return bool(self._detected_at) or any(start <= self._clock.now < end for start, end, _ in self._partitions)

    @property
    def has_undetected_failure(self) -> bool:
        return any(tick > self._clock.now for tick in self._detected_at.values())

    def is_known_down(self, worker: int) -> bool:
        return worker in self._detected_at and self._detected_at[worker] <= self._clock.now

    def is_silent(self, worker: int, peer: int) -> bool:
        """Return whether the peer is down or cut off from the worker, whether or not the worker knows."""
        return peer in self._detected_at or self._cut_off_since(worker, peer) is not None

    def is_unreachable(self, worker: int, peer: int) -> bool:
        """Return whether the worker knows that it cannot reach the peer."""
        since = self._cut_off_since(worker, peer)
        return self.is_known_down(peer) or (since is not None and since + self._timeout <= self._clock.now)

    def was_silent(self, worker: int, peer: int, since: int) -> bool:
        """Return whether an outage between the two has ended at the tick `since`, or after it."""
        if self._recovered_at.get(peer, -1) >= since:
            return True
        ended = (partition for _, end, partition in self._partitions if since <= end <= self._clock.now)
        return any(partition.separates(worker, peer, partition.from_s) for partition in ended)

    def _cut_off_since(self, worker: int, peer: int) -> int | None:
        """Return the tick from which partitions have separated two workers without a break, if they do now."""
        since = None
        for start, end, partition in self._partitions:  # the latest comes first
            continues = start <= self._clock.now < end if since is None else end >= since
            if continues and partition.separates(worker, peer, partition.from_s):
                since = start
        return since
