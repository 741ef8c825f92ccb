"""Averaging in pairs by request and reply, when messages take time."""

from __future__ import annotations

from collections.abc import Callable

from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.worker import Worker
from ..sim.state.protocols import Event
from ._exchange import ParameterExchange

Move = Callable[[Worker, Message, int], None]
"""Adds (received − sent)/2 to a worker's x, given the message that it has received and the row that it has sent."""


class PairAverage:
    """A worker's part in averages of pairs. Get it with `w.state(PairAverage)`.

    Worker i sends s_i = x_i, and its neighbour j replies with r. Then x_j ← x_j + (s_i − r)/2 and
    x_i ← x_i + (r − s_i)/2, which preserves the sum. Normally r = x_j, which is the plain average.

    If j is itself waiting for a reply, half of its s_j is already on its way, and only x_j − s_j/2 is left to share.
    It then replies with r = x_j + (s_i − s_j)/2, the average of that half with the half s_i/2 that has arrived. Every x
    thus stays a convex combination of earlier ones, and two workers that ask each other both end at their mean. For the
    same reason, a worker has only one open request at a time, and it also uses a reply that comes after its timeout.
    """

    def __init__(self, w: Worker):
        self.w = w
        self.sent: int | None = None  # the row of its open request

    @property
    def is_open(self) -> bool:
        """Whether the worker has sent a request that `settle` has not completed."""
        return self.sent is not None

    def ask(
        self, peer: int, question: str, exchange: ParameterExchange, timeout_s: float | None, meanwhile: bool = False
    ) -> Event:
        """Send x to the handler `question` of a neighbour, and return the event of `w.ask`."""
        self.sent = exchange.brought()
        exchange.end()
        return self.w.ask(
            peer, question, [self.sent], timeout_s, by_lot=False, meanwhile=meanwhile, size_bytes=exchange.size_bytes
        )

    def settle(self, move: Move) -> None:
        """Complete the open request if its reply has arrived, or if the request or the reply is lost."""
        w = self.w
        request = w.request
        if self.sent is None or request is None or request.is_open:
            return
        for message in w.receive():
            if message is not request.received:  # a reply to a request from before a crash
                w.discard(message)
        if request.received is not None:
            move(w, request.received, self.sent)
        w.drop(self.sent)
        self.sent = None

    def answer(self, message: Message, reply: Reply, exchange: ParameterExchange, move: Move) -> None:
        """Reply to a neighbour's request, and update x."""
        w = self.w
        self.settle(move)
        offered = w.draft(w.row)
        if self.sent is not None:
            w.combine(offered, (1.0, w.row), (0.5, message.row), (-0.5, self.sent))
        (sent,) = exchange.sent(offered)
        reply(sent, size_bytes=exchange.size_bytes)
        move(w, message, sent)
        exchange.end()
        w.drop(offered)
