"""Links that serve one transfer after the other."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Any

from ...cluster.link_rates import End, LinkRates
from ...cluster.step_function import Piece, StepFunction, transfer_pieces
from ...units import PER_SECOND, ticks
from ..core.clock import Clock
from ..core.tie_breaking import Departures
from .link_sharing import Transfer, Unshared
from .reservations import Reservations, reserve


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

    spares_receiver = True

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
            clock.at(transfer.leaves + latency, lambda: end.all_in(transfer, arrive))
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
            found = transfer_pieces([links.over_time("up", sender)], begins, size)
            transfer.leaves = found[-1].ends
            return [piece for piece in found if piece.ends > piece.begins]
        fastest = min(self.rates(sender).up, links.pair(sender, receiver))
        uplinks = links.uplinks(sender, receiver) if size else ()
        if uplinks:
            some = [(self._reserved(end), latency * (end[0] == "in")) for end in uplinks]
            if transfer.gone:
                some = some[:1]
            found = reserve(begins, size, fastest / PER_SECOND, some)
            transfer.leaves = found[-1].ends
            return found
        transfer.leaves = begins + ticks(size / fastest)
        if transfer.leaves > begins:
            return [Piece(begins, transfer.leaves, size / (transfer.leaves - begins))]
        return []

    def _reserved(self, end: End) -> Reservations:
        found = self._uplinks.get(end)
        if found is None:
            found = self._uplinks[end] = Reservations(self.links.capacity(end) / PER_SECOND)
        found.forget(self.clock.now)
        return found

    def drop(self, sender: int) -> None:
        queue = self._sending.pop(sender, deque())
        for _, transfer in queue:
            if transfer.over and transfer.receiver in self._ends:
                self._ends[transfer.receiver].stop(transfer)
        self._sending[sender] = deque(place for place in queue if not place[1].over)


class _Backlog:
    """The bytes that have arrived at a worker and are not received yet.

    `bytes_per_s` is the rate at which it receives. Rates of arrival are in bytes per tick.
    """

    def __init__(self, clock: Clock, bytes_per_s: StepFunction):
        self.clock = clock
        self.bytes_per_s = bytes_per_s
        self.coming: dict[Transfer, float] = {}
        self.bytes = 0.0
        self.since = clock.now

    def grow(self, transfer: Transfer, rate: float) -> None:
        """Receive the first byte; the others follow at this rate."""
        if not transfer.over:
            self._until_now()
            self.coming[transfer] = rate

    def stop(self, transfer: Transfer) -> None:
        self._until_now()
        self.coming.pop(transfer, None)

    def all_in(self, transfer: Transfer, arrive: Callable[[], Any]) -> None:
        """Receive the last byte, and then call `arrive`."""
        if not transfer.over:
            self._until_now()
            if not self.coming.pop(transfer, None):
                self.bytes += transfer.size_bytes
            self.clock.at(transfer_pieces([self.bytes_per_s], self.clock.now, self.bytes)[-1].ends, arrive)

    def _until_now(self) -> None:
        now = self.clock.now
        while self.since < now:
            until = min(now, self.bytes_per_s.until(self.since) or now)
            grows = sum(self.coming.values()) - self.bytes_per_s.at(self.since) / PER_SECOND
            self.bytes = max(0.0, self.bytes + (until - self.since) * grows)
            self.since = until
