"""Transfers, and the simplest rule for transfers that use the same link: they do not affect each other.

The other rules are in `gossim.sim.network.fifo_links` and `gossim.sim.network.fair_links`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from ...cluster.link_rates import LinkRates
from ...cluster.step_function import transfer_pieces
from ...units import ticks
from ..core.clock import Clock
from .traffic import Exchange

NEVER = 2**200
"""The end, in ticks, of a transfer whose end is not known yet. It is later than any clock shows."""


@dataclass(eq=False, slots=True)
class Transfer:
    """Bytes in flight. `lose` is called if they are lost for good. `reliable` ones are sent until they arrive.

    `leaves` is the tick at which the last byte leaves the sender. Until then, they are lost if the sender crashes,
    unless they outlive it. `gone` says that they do not get through, and never reach the receiver's link.
    """

    sender: int
    receiver: int
    size_bytes: float
    deliver: Callable[[], Any]
    lose: Callable[[], Any]
    reliable: bool
    outlives: bool = False
    rows: tuple[int, ...] = ()  # those of its message
    leaves: int = NEVER
    gone: bool = False
    over: bool = False
    exchange: Exchange | None = None  # where it is counted, if at all
    left: Callable[[], Any] | None = None  # called when the last byte leaves


class Unshared:
    """Each transfer has the full bandwidth of all links that it passes. It takes latency + size / the smallest
    bandwidth.

    `jitters` says whether two transfers of one connection may have different latencies. `seed` is that of the order of
    simultaneous transfers, if they have one.
    """

    loss_frees_downlink = False  # whether a lost transfer takes no time on the receiver's link

    def __init__(self, clock: Clock, links: LinkRates, jitters: bool = False, seed: int = 0):
        self.clock = clock
        self.links = links
        self.rates = links.worker
        self.jitters = jitters

    def start(self, transfer: Transfer, begin: Callable[[], None]) -> None:
        """Call `begin`, which carries the transfer, when it is its turn among those that start at this instant."""
        begin()

    def begins(self, transfer: Transfer) -> int:
        """Return the tick at which the first byte leaves if a transfer begins now."""
        return self.clock.now

    def carry(self, transfer: Transfer, latency_s: float, arrive: Callable[[], Any]) -> None:
        """Call `arrive` when the last byte has arrived."""
        seconds = 0.0
        if self.links.measured and transfer.size_bytes:
            passed = self.links.over_time("up", transfer.sender), self.links.over_time("down", transfer.receiver)
            transfer.leaves = transfer_pieces(passed, self.clock.now, transfer.size_bytes)[-1].ends
            self.clock.at(transfer.leaves + ticks(latency_s), arrive)
            return
        if transfer.size_bytes:
            seconds = transfer.size_bytes / self.links.one(transfer.sender, transfer.receiver)
        transfer.leaves = self.clock.now + ticks(seconds)
        self.clock.after(latency_s + seconds, arrive)

    def expected_in_s(self, transfer: Transfer) -> float:
        """Return in how many seconds a lost transfer would have arrived, now that it has left the sender's link."""
        if not (self.loss_frees_downlink and transfer.gone):
            return 0.0
        ends = transfer.sender, transfer.receiver
        return transfer.size_bytes / self.links.one(*ends) - transfer.size_bytes / self.links.one(*ends, received=False)

    def drop(self, sender: int) -> None:
        """Free the bandwidth of the transfers of `sender` that end early, now."""
