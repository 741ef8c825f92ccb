"""TCP's slow start after idle: the additional time of a message whose connection has carried nothing for a while."""

from __future__ import annotations

from ...cluster.network import NetworkSettings
from ...units import ticks
from ..core.clock import Clock
from .link_sharing import Transfer


class IdleConnections:
    """Tracks which connections, each with a sender and a receiver, are idle.

    A connection is idle until its first message, and again when it has carried nothing for longer than
    `resend_timeout_s`, TCP's retransmission timeout. After that, a sender starts slowly again.
    Source: RFC 5681, 4.1.
    """

    def __init__(self, clock: Clock, settings: NetworkSettings):
        self.clock = clock
        self.after_idle_s = settings.after_idle_s
        self._timeout = ticks(settings.resend_timeout_s)
        self._in_flight: dict[tuple[int, int], set[Transfer]] = {}
        self._last: dict[tuple[int, int], int] = {}

    def startup_delay_s(self, transfer: Transfer) -> float:
        """Begin a transfer, and return its additional duration in seconds."""
        link = transfer.sender, transfer.receiver
        in_flight, last = self._in_flight.setdefault(link, set()), self._last.get(link)
        idle = not in_flight and (last is None or self.clock.now - last > self._timeout)
        in_flight.add(transfer)
        return self.after_idle_s if idle else 0.0

    def ends(self, transfer: Transfer) -> None:
        """Record that a transfer has arrived, or should have, or that its sender has failed."""
        link = transfer.sender, transfer.receiver
        in_flight = self._in_flight.get(link, set())
        if transfer in in_flight:
            in_flight.remove(transfer)
            self._last[link] = self.clock.now
