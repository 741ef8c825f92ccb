"""What the workers know about failures, and how long they therefore wait for a peer.

`Detector.patience` is the one rule that interprets a `timeout_s`. With `heartbeat_timeout_s`, a peer is *silent* while
it is down or across a partition. After that timeout it is *unreachable*, until it is back.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from ...base.intervals import Intervals
from ...base.units import ticks
from ...cluster.network.message_loss import NetworkPartition
from .clock import Clock


class Patience(NamedTuple):
    """How long a wait for a failed peer lasts. No wait outlasts the detection of the failure.

    Attributes:
        check_after_s: The time after which the worker itself looks for failures, or None if it never does.
        awaits_detection: Whether it leaves a silent peer to the detector, instead of giving up at that check.
    """

    check_after_s: float | None
    awaits_detection: bool = False


class Detector:
    """The knowledge of workers without `heartbeat_timeout_s`, who learn of no failure. See `Heartbeats`."""

    is_on = False

    def patience(self, timeout_s: float | None, notices_at_once: bool = False) -> Patience:
        """Decide how long a wait lasts.

        Args:
            timeout_s: The algorithm's timeout, which always applies. With None, the wait ends at the detection.
            notices_at_once: Whether a wait that has neither a timeout nor a detector ends at the failure, instead of
                never. This holds for `w.gossip`, and for `w.all_mean` without a group.
        """
        if timeout_s is not None:
            return Patience(timeout_s)
        if self.is_on:
            return Patience(0.0, awaits_detection=True)
        return Patience(0.0 if notices_at_once else None)

    def listen(self, listener: Callable[[], None]) -> None: ...
    def notify(self) -> None: ...
    def absent(self, worker: int) -> None: ...
    def failed(self, worker: int, on_detection: Callable[[], None]) -> None: ...
    def recovered(self, worker: int, on_detection: Callable[[], None]) -> None: ...

    @property
    def has_outage(self) -> bool:
        return False

    @property
    def knows_all_failures(self) -> bool:
        return False

    def is_known_down(self, worker: int) -> bool:
        return False

    def is_silent(self, worker: int, peer: int) -> bool:
        return False

    def is_unreachable(self, worker: int, peer: int) -> bool:
        return False


class Heartbeats(Detector):
    """The ideal failure detector of `heartbeat_timeout_s`. It sends no messages, and never suspects a slow worker."""

    is_on = True

    def __init__(self, clock: Clock, timeout_s: float, partitions: Sequence[NetworkPartition]):
        self._listeners: dict[Callable[[], None], None] = {}  # an ordered set
        self._clock = clock
        self._timeout = ticks(timeout_s)
        self._detected_at: dict[int, int] = {}  # for each worker that is down; the tick may lie ahead
        self._recovered_at: dict[int, int] = {}

        self._partitions = [(ticks(partition.from_s), ticks(partition.until_s), partition) for partition in partitions]
        self._partitions.sort(key=lambda entry: entry[0], reverse=True)
        self._intervals = Intervals([(start, end) for start, end, _ in self._partitions])
        for start, end, _ in self._partitions:
            clock.at_last(start + self._timeout, self.notify)
            clock.at_last(end, self.notify)

    def listen(self, listener: Callable[[], None]) -> None:
        """Call `listener` after each detection, and at the end of each outage."""
        self._listeners[listener] = None

    def stop_listening(self, listener: Callable[[], None]) -> None:
        self._listeners.pop(listener, None)

    def absent(self, worker: int) -> None:
        """Record that a worker never takes part. The others know that from the start."""
        self._detected_at[worker] = 0

    def failed(self, worker: int, on_detection: Callable[[], None]) -> None:
        """Record that a worker has gone down. `on_detection` is called after the timeout, unless it is back by then."""
        tick = self._detected_at.setdefault(worker, self._clock.now + self._timeout)

        def detect() -> None:
            if self._detected_at.get(worker) == tick:
                on_detection()
                self.notify()

        self._clock.at_last(tick, detect)

    def recovered(self, worker: int, on_detection: Callable[[], None]) -> None:
        """Record that a worker is back. `on_detection` is called, because a short outage is noticed when it ends."""
        del self._detected_at[worker]
        self._recovered_at[worker] = self._clock.now
        self.notify()
        on_detection()

    def notify(self) -> None:
        for listener in list(self._listeners):
            listener()

    @property
    def has_outage(self) -> bool:
        """Whether any worker is down, or the network is partitioned."""
        return bool(self._detected_at or self._intervals.at(self._clock.now))

    @property
    def knows_all_failures(self) -> bool:
        return all(tick <= self._clock.now for tick in self._detected_at.values())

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
        recent = (self._partitions[number] for number in self._intervals.between(since - 1, self._clock.now))
        ended = (partition for _, end, partition in recent if end <= self._clock.now)
        return any(partition.separates(worker, peer, partition.from_s) for partition in ended)

    def _cut_off_since(self, worker: int, peer: int) -> int | None:
        """Return the tick from which partitions have separated two workers without a break, if they do now."""
        since = None
        tick = self._clock.now
        while starts := self._starts_of_partitions(worker, peer, tick):
            since = min(starts)
            tick = since - 1
        return since

    def _starts_of_partitions(self, worker: int, peer: int, tick: int) -> list[int]:
        in_force = (self._partitions[number] for number in self._intervals.at(tick))
        return [start for start, _, partition in in_force if partition.separates(worker, peer, partition.from_s)]
