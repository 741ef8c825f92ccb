"""Bookkeeping for round messages: which have arrived at a worker, and which it still waits for."""

from __future__ import annotations

from collections.abc import Iterable

import simpy

from ..core.timeouts import TimeoutWatch


class RoundLedger:
    """The state of one worker's rounds.

    `awaited` holds the senders whose message for round `number` has not arrived. The event `arrival` occurs when at
    most `missing` of them remain. Finished rounds are forgotten. If the algorithm requests it, `latest` holds each
    sender's latest round, and the event `advance` occurs with every message.

    `posted` tells a lost message from one that is on its way or not yet sent. It describes the network, so it outlasts
    a crash of the worker. `loss_watch` is notified when an awaited message is lost.
    """

    __slots__ = ("advance", "arrival", "awaited", "heard", "latest", "loss_watch", "missing", "number", "posted")

    def __init__(self) -> None:
        self.number = 0
        self.awaited: dict[int, None] = {}
        self.heard: dict[int, set[int]] = {}  # the senders of each round's messages
        self.arrival: simpy.Event | None = None
        self.missing = 0
        self.latest: dict[int, int] | None = None
        self.advance: simpy.Event | None = None
        self.posted: dict[int, dict[int, int]] = {}  # by round and sender: how many of its messages are on their way
        self.loss_watch: TimeoutWatch | None = None

    def depart(self, sender: int, number: int) -> None:
        """Record that a message of this round is on its way."""
        senders = self.posted.setdefault(number, {})
        senders[sender] = senders.get(sender, 0) + 1

    def land(self, sender: int, number: int) -> None:
        """Record that a message of this round is no longer on its way."""
        senders = self.posted.get(number)
        if senders and senders.get(sender):
            senders[sender] -= 1

    def lose(self, sender: int, number: int) -> None:
        """Record that a message of this round will never arrive."""
        self.land(sender, number)
        if self.loss_watch is not None and number == self.number and sender in self.awaited:
            self.loss_watch.changed()

    def on_their_way(self, sender: int) -> int | None:
        """Return how many of a sender's messages of the awaited round are on their way, or None if it has sent none."""
        return self.posted.get(self.number, {}).get(sender)

    def hear(self, sender: int, number: int) -> None:
        """Record that a message of this round has arrived."""
        if number >= self.number:
            self.heard.setdefault(number, set()).add(sender)
        if number == self.number and sender in self.awaited:
            self.skip(sender)
        if self.latest is not None:
            self.latest[sender] = max(number, self.latest.get(sender, -1))
            if self.advance is not None and not self.advance.triggered:
                self.advance.succeed()

    def skip(self, sender: int) -> None:
        """Stop waiting for an awaited sender."""
        del self.awaited[sender]
        if len(self.awaited) <= self.missing and self.arrival is not None and not self.arrival.triggered:
            self.arrival.succeed()

    def begin(self, number: int, senders: Iterable[int], missing: int = 0) -> None:
        """Start waiting for this round's messages from `senders`, except for the `missing` slowest."""
        self.number = number
        self.missing = missing
        if self.posted:
            self.posted = {other: senders for other, senders in self.posted.items() if other >= number}
        here = self.heard.pop(number, ())
        self.awaited = {sender: None for sender in senders if sender not in here}

    def end(self) -> None:
        """Finish the round, and ignore messages that arrive late for it."""
        self.heard.pop(self.number, None)
        self.number += 1

    def forget(self) -> None:
        """Stop waiting, and forget all messages."""
        self.awaited.clear()
        self.heard.clear()
        if self.latest is not None:
            self.latest.clear()
