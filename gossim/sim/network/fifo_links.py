"""Links that serve one transfer after the other."""

from __future__ import annotations

import bisect
import math
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from ...cluster.link_rates import End, LinkRates
from ...cluster.step_function import Piece, StepFunction, transfer_pieces
from ...units import PER_SECOND, ticks
from ..core.clock import Clock
from ..core.tie_breaking import Departures
from .link_sharing import Transfer, Unshared

MIN_FREE_FRACTION = 1e-9
"""A free rate below this share of the capacity is a rounding error, and nothing is sent at it."""


class Fifo(Unshared):
    """First come, first served: a worker sends one transfer after the other, and receives bytes in the order of
    arrival.

    - Transfers that start at the same instant are served in a random order, except those with the same sender and
      receiver. Otherwise the workers with the lowest numbers would always come first.
    - Queues may grow without limit. A request without bytes overtakes them.
    - Bytes from slow senders are received as they come, as long as they are not faster together than the receiver.
      Otherwise they wait: the backlog grows by what arrives and shrinks by what is received.
    - The bandwidth that a region shares is given to transfers in the order in which they began; later ones get what is
      left. A worker sends its next transfer when the last byte of the previous one has left. Reservations of a worker
      that fails stay.

    If messages of one size come at random times, each end is an M/D/1 queue.
    """

    loss_frees_downlink = True

    def __init__(self, clock: Clock, links: LinkRates, jitters: bool = False, seed: int = 0):
        super().__init__(clock, links, jitters, seed)
        self._departures = Departures(clock, seed)
        # The queue of each sender, with the ticks at which the last bytes leave.
        self._sending: dict[int, deque[tuple[int, Transfer]]] = {}
        self._ends: dict[int, _Backlog] = {}
        self._uplinks: dict[End, Reservations] = {}

    def start(self, transfer: Transfer, begin: Callable[[], None]) -> None:
        link = transfer.sender, transfer.receiver
        if transfer.size_bytes and self.links.one(*link) < math.inf:
            self._departures.start(link, begin)
        else:
            begin()  # it takes no time, so it must arrive before the work that ends now

    def begins(self, transfer: Transfer) -> int:
        ahead = self._sending.get(transfer.sender)
        return max(self.clock.now, ahead[-1][0]) if ahead and transfer.size_bytes else self.clock.now

    def carry(self, transfer: Transfer, latency_s: float, arrive: Callable[[], Any]) -> None:
        clock, latency, size = self.clock, ticks(latency_s), transfer.size_bytes
        leaving = self._leave(transfer, latency)
        if not size or transfer.gone:
            clock.at(transfer.leaves + latency, arrive)
        else:
            end = self._ends.setdefault(
                transfer.receiver, _Backlog(clock, self.links.over_time("down", transfer.receiver))
            )
            for piece in leaving:
                clock.at(piece.begins + latency, partial(end.grow, transfer, piece.rate))
            clock.at(transfer.leaves + latency, lambda: end.receive_last_byte(transfer, arrive))
        if size:
            queue = self._sending.setdefault(transfer.sender, deque())
            while queue and queue[0][0] <= clock.now:
                queue.popleft()
            queue.append((transfer.leaves, transfer))

    def _leave(self, transfer: Transfer, latency: int) -> list[Piece]:
        """Set the time at which the last byte leaves. Returns the pieces in which the bytes leave, or none if it takes
        no time.
        """
        begins, size, links = self.begins(transfer), transfer.size_bytes, self.links
        sender, receiver = transfer.sender, transfer.receiver
        if links.measured and size:
            pieces = transfer_pieces([links.over_time("up", sender)], begins, size)
            transfer.leaves = pieces[-1].ends
            return [piece for piece in pieces if piece.ends > piece.begins]
        fastest = min(self.rates(sender).up, links.pair(sender, receiver))
        uplinks = links.uplinks(sender, receiver) if size else ()
        if uplinks:
            shared = [(self._reserved(end), latency * (end[0] == "in")) for end in uplinks]
            if transfer.gone:
                shared = shared[:1]
            pieces = reserve(begins, size, fastest / PER_SECOND, shared)
            transfer.leaves = pieces[-1].ends
            return pieces
        transfer.leaves = begins + ticks(size / fastest)
        if transfer.leaves > begins:
            return [Piece(begins, transfer.leaves, size / (transfer.leaves - begins))]
        return []

    def _reserved(self, end: End) -> Reservations:
        reservations = self._uplinks.get(end)
        if reservations is None:
            reservations = self._uplinks[end] = Reservations(self.links.capacity(end) / PER_SECOND)
        reservations.forget(self.clock.now)
        return reservations

    def drop(self, sender: int) -> None:
        queue = self._sending.pop(sender, deque())
        for _, transfer in queue:
            if transfer.over and transfer.receiver in self._ends:
                self._ends[transfer.receiver].stop(transfer)
        self._sending[sender] = deque(entry for entry in queue if not entry[1].over)


class _Backlog:
    """The bytes that have arrived at a worker and are not received yet.

    `bytes_per_s` is the rate at which it receives. Rates of arrival are in bytes per tick.
    """

    def __init__(self, clock: Clock, bytes_per_s: StepFunction):
        self.clock = clock
        self.bytes_per_s = bytes_per_s
        self.incoming_rates: dict[Transfer, float] = {}
        self.bytes = 0.0
        self.since = clock.now

    def grow(self, transfer: Transfer, rate: float) -> None:
        """Receive the first byte; the others follow at this rate."""
        if not transfer.over:
            self._until_now()
            self.incoming_rates[transfer] = rate

    def stop(self, transfer: Transfer) -> None:
        self._until_now()
        self.incoming_rates.pop(transfer, None)

    def receive_last_byte(self, transfer: Transfer, arrive: Callable[[], Any]) -> None:
        """Receive the last byte, and then call `arrive`."""
        if not transfer.over:
            self._until_now()
            if not self.incoming_rates.pop(transfer, None):
                self.bytes += transfer.size_bytes
            self.clock.at(transfer_pieces([self.bytes_per_s], self.clock.now, self.bytes)[-1].ends, arrive)

    def _until_now(self) -> None:
        now = self.clock.now
        while self.since < now:
            until = min(now, self.bytes_per_s.until(self.since) or now)
            grows = sum(self.incoming_rates.values()) - self.bytes_per_s.at(self.since) / PER_SECOND
            self.bytes = max(0.0, self.bytes + (until - self.since) * grows)
            self.since = until


class Reservations:
    """The reserved rate on one link, as a step function of time in ticks.

    Args:
        capacity: Bytes per tick.
    """

    def __init__(self, capacity: float):
        self.capacity = capacity
        self._from: list[int] = [0]
        self._reserved: list[float] = [0.0]  # the reserved rate from each tick to the next

    def free(self, tick: int) -> tuple[float, int | None]:
        """Return the free rate at a tick, and until when it holds (None: forever)."""
        index = bisect.bisect_right(self._from, tick) - 1
        left = self.capacity - self._reserved[index]
        until = self._from[index + 1] if index + 1 < len(self._from) else None
        return (left if left > self.capacity * MIN_FREE_FRACTION else 0.0), until

    def take(self, piece: Piece, delay: int = 0) -> None:
        """Reserve the rate of a piece, `later` ticks after its own time."""
        begin, end = (self._split(tick + delay) for tick in (piece.begins, piece.ends))
        for index in range(begin, end):
            self._reserved[index] += piece.rate

    def forget(self, tick: int) -> None:
        """Drop the reservations before this tick."""
        index = bisect.bisect_right(self._from, tick) - 1
        del self._from[:index], self._reserved[:index]

    def _split(self, tick: int) -> int:
        """Return the index of the step that begins at this tick, and create it if necessary."""
        index = bisect.bisect_right(self._from, tick) - 1
        if self._from[index] == tick:
            return index
        self._from.insert(index + 1, tick)
        self._reserved.insert(index + 1, self._reserved[index])
        return index + 1


def reserve(begins: int, size_bytes: float, fastest: float, links: Sequence[tuple[Reservations, int]]) -> list[Piece]:
    """Send bytes as early as earlier reservations allow, and reserve the bandwidth that this takes.

    Args:
        begins: The first tick at which bytes may leave.
        size_bytes: The number of bytes.
        fastest: The highest rate, in bytes per tick.
        links: The links that they pass, each with the delay in ticks after which they pass it.

    Returns:
        The pieces in which they leave, in order.
    """
    pieces: list[Piece] = []
    now, left = begins, size_bytes
    while True:
        free_rates = [(link.free(now + delay), delay) for link, delay in links]
        rate = min(fastest, *(free for (free, _), _ in free_rates))
        until = min((end - delay for (_, end), delay in free_rates if end is not None), default=None)
        if rate > 0:
            done = now + max(1, round(left / rate))
            last = until is None or done <= until
            piece = Piece(now, done if last else until, rate)  # type: ignore[arg-type]
            pieces.append(piece)
            for link, delay in links:
                link.take(piece, delay)
            if last:
                return pieces
            left -= rate * (piece.ends - now)
        assert until is not None, "a link is full forever"
        now = until
