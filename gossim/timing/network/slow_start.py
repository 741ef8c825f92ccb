"""TCP slow start after idle: the additional delay of a message on a connection that has been unused for a while."""

from __future__ import annotations

from ...base.units import ticks
from ...cluster.network.section import NetworkSettings
from ..core.clock import Clock
from .link_sharing import Transfer


class IdleConnections:
    """Tracks which (sender, receiver) connections are idle.

    A connection is idle before its first message, and whenever it has been unused for longer than `resend_timeout_s`,
    TCP's retransmission timeout. The next message then pays for a slow start.

    Source: RFC 5681, 4.1.
    """

    def __init__(self, clock: Clock, settings: NetworkSettings):
        self.clock = clock
        self.after_idle_s = settings.after_idle_s
        self._timeout = ticks(settings.resend_timeout_s)
        self._in_flight: dict[tuple[int, int], set[Transfer]] = {}
        self._last: dict[tuple[int, int], int] = {}

    def startup_delay_s(self, transfer: Transfer) -> float:
        """Record that a transfer starts, and return its additional delay in seconds."""
        link = transfer.sender, transfer.receiver
        in_flight = self._in_flight.setdefault(link, set())
        last = self._last.get(link)
        idle = not in_flight and (last is None or self.clock.now - last > self._timeout)
        in_flight.add(transfer)
        return self.after_idle_s if idle else 0.0

    def ends(self, transfer: Transfer) -> None:
        """Record that a transfer has arrived, was lost, or was aborted."""
        link = transfer.sender, transfer.receiver
        in_flight = self._in_flight.get(link, set())
        if transfer in in_flight:
            in_flight.remove(transfer)
            self._last[link] = self.clock.now
