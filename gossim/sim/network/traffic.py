"""How many messages each worker has sent to each other one, and how old they were when merged."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from operator import itemgetter

from ...units import PER_SECOND

PAIRS = 2**14
"""The most pairs that are counted individually, enough for 128 workers. Beyond it, messages are counted per sender."""

Direction = tuple[int, int | None]
"""Sender and receiver. The receiver is None if receivers are counted together."""


@dataclass(slots=True)
class Exchange:
    """The traffic from one sender to one receiver.

    Attributes:
        messages: Messages with parameters that were sent, including retransmissions.
        carried: Bytes that have crossed their links.
        merged: How many of the messages were merged.
        aged: How many of these have their age in steps computed. Ages are summed in ticks, and in gradient steps of all
            workers.
    """

    messages: int = 0
    size_bytes: float = 0
    carried: float = 0
    merged: int = 0
    aged: int = 0
    age_steps: int = 0
    age_ticks: int = 0

    def staleness(self) -> tuple[float | None, float | None]:
        """Return the mean age of merged messages, in steps and in seconds, or None if none was merged."""
        if not self.merged:
            return None, None
        steps = self.age_steps / self.aged if self.aged else None
        return steps, self.age_ticks / self.merged / PER_SECOND

    def __iadd__(self, other: Exchange) -> Exchange:
        for name in self.__slots__:
            setattr(self, name, getattr(self, name) + getattr(other, name))
        return self


def total(exchanges: Iterable[Exchange]) -> Exchange:
    """Return the sum over all exchanges."""
    total = Exchange()
    for exchange in exchanges:
        total += exchange
    return total


def exchange_of(exchanges: dict[Direction, Exchange], sender: int, receiver: int, limit: int = PAIRS) -> Exchange:
    """Return the exchange that counts what `sender` sends to `receiver`, and create it if necessary.

    Beyond `limit` pairs, a sender has one exchange for all further receivers, so that a long run needs no more memory
    than a short one.
    """
    exchange = exchanges.get((sender, receiver))
    if exchange is None:
        link = (sender, receiver if len(exchanges) < limit else None)
        exchange = exchanges.get(link)
        if exchange is None:
            exchange = exchanges[link] = Exchange()
    return exchange


def by_pair(exchanges: Mapping[Direction, Exchange], limit: int = PAIRS) -> dict[Direction, Exchange]:
    """Return the exchanges in the order of senders and receivers. Beyond `limit`, they are by sender, with None as
    receiver.
    """
    if len(exchanges) <= limit:
        return {link: exchanges[link] for link in sorted(exchanges)}
    by_sender: dict[Direction, Exchange] = {}
    for sender, receiver in sorted(exchanges, key=itemgetter(0)):
        sender_total = by_sender.setdefault((sender, None), Exchange())
        sender_total += exchanges[sender, receiver]
    return by_sender
