"""The messages of a collective, sent one by one over the simulated links."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Generator, Sequence
from typing import Any

import simpy

from ...cluster.collectives.message_rounds import Round, Sending
from ..network.link_sharing import NEVER, Transfer
from .attempt import Attempt


def ring_member(
    attempt: Attempt, members: list[int], rank: int, arrivals: list[list[simpy.Event]], chunk_bytes: float
) -> Generator[simpy.Event, Any, None]:
    """Run one member of a ring: in each round, send a chunk, then wait until it has left and one has arrived."""
    clock = attempt.network.clock
    following = (rank + 1) % len(members)

    for number, event in enumerate(arrivals[rank]):
        arrives = arrivals[following][number]
        sent = attempt.send(members[rank], members[following], chunk_bytes, arrives.succeed)
        yield event
        # If transfers share a link, a chunk that has not left yet would otherwise slow down the next one.
        if clock.now < sent.leaves < NEVER:
            yield clock.until(sent.leaves)


class MessageExchange:
    """The messages of one collective, sent over the simulated links.

    Each rank runs through its rounds independently, starting when its `part` is run.

    Args:
        attempt: What sends the messages.
        nodes: The node index of each rank.
        rounds: The messages between ranks, round by round.
        reduction_s_per_byte: The time to reduce one byte, in seconds.
    """

    def __init__(self, attempt: Attempt, nodes: Sequence[int], rounds: Sequence[Round], reduction_s_per_byte: float):
        self.attempt = attempt
        self.clock = attempt.network.clock
        self.nodes = nodes
        self.reduction_s_per_byte = reduction_s_per_byte
        self._sends: list[dict[int, list[Sending]]] = [{} for _ in nodes]
        self._receives: list[dict[int, list[Sending]]] = [{} for _ in nodes]
        self._arrivals = defaultdict[tuple[int, int, int], simpy.Event](self.clock.event)
        self._reached = defaultdict[tuple[int, int], simpy.Event](self.clock.event)

        for number, messages in enumerate(rounds):
            for sending in messages:
                self._sends[sending.sender].setdefault(number, []).append(sending)
                self._receives[sending.receiver].setdefault(number, []).append(sending)

    def part(self, rank: int) -> Generator[simpy.Event, Any, None]:
        """Run through the rounds of one rank. Use it with `yield from`, or start it as a process."""
        clock = self.clock
        for number in sorted(self._sends[rank].keys() | self._receives[rank].keys()):
            self._reached_round(rank, number).succeed()
            sent: list[Transfer] = []
            outgoing = self._sends[rank].get(number, [])
            for sending in outgoing:
                if not sending.early:
                    yield self._reached_round(sending.receiver, number)
                sent.append(self._send(sending, number))

            reduced_bytes = 0.0
            for sending in self._receives[rank].get(number, []):
                yield self._arrival(sending, number)
                if sending.adds:
                    reduced_bytes += sending.size_bytes

            for transfer in sent:
                yield from self._until_sent(transfer)
            if reduced_bytes and self.reduction_s_per_byte:
                yield clock.wait(reduced_bytes * self.reduction_s_per_byte)

    def _send(self, sending: Sending, number: int) -> Transfer:
        return self.attempt.send(
            self.nodes[sending.sender],
            self.nodes[sending.receiver],
            sending.size_bytes,
            self._arrival(sending, number).succeed,
        )

    def _until_sent(self, transfer: Transfer) -> Generator[simpy.Event, Any, None]:
        """Wait until the last byte has left."""
        clock = self.clock
        if transfer.leaves == NEVER and not transfer.over:
            has_left = clock.event()
            transfer.left = has_left.succeed
            yield has_left
        if clock.now < transfer.leaves < NEVER:
            yield clock.until(transfer.leaves)

    def _reached_round(self, rank: int, number: int) -> simpy.Event:
        """Return the event that `rank` has reached the round `number`."""
        return self._reached[rank, number]

    def _arrival(self, sending: Sending, number: int) -> simpy.Event:
        return self._arrivals[sending.sender, sending.receiver, number]
