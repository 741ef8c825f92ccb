"""Averaging in pairs by request and reply, when messages take time."""

from __future__ import annotations

from ..timing.network.message import Message
from ..timing.nodes.node import Deferred
from ..timing.nodes.rpc import Reply
from ..timing.nodes.worker import Worker
from ..timing.vectors.values import Vector
from ._compression import Compression


class PairAverage:
    """A helper with which a worker averages with one peer at a time. Get it with `w.state(PairAverage)`.

    Worker i sends s_i = x_i, and its neighbour j replies with r. Then x_j ← x_j + (s_i − r)/2 and
    x_i ← x_i + (r − s_i)/2, which preserves the sum. Normally r = x_j, which is the plain average.

    Worker j may itself be waiting for a reply. Half of the vector s_j that it sent then already belongs to that other
    exchange, so only x_j − s_j/2 is left to share. In this case, j replies with r = x_j + (s_i − s_j)/2. This rule
    keeps every x a convex combination of earlier values. It also ensures that two workers that ask each other both end
    at their mean. The rule requires that a worker has only one open request at a time, and that it applies even a late
    reply.

    Attributes:
        sent: The vector s of the worker's open request, or None. Set it before `w.ask`.
    """

    def __init__(self, w: Worker):
        self.w = w
        self.sent: Vector | None = None

    def move(self, received: Vector, sent: Vector) -> None:
        """Set x ← x + (received − sent)/2. A subclass may update further vectors."""
        self.w.x = self.w.x + received / 2 - sent / 2

    def settle(self) -> None:
        """Complete the open request if its reply has arrived, or if the request or the reply is lost."""
        w = self.w
        request = w.request
        if self.sent is None or request is None or request.is_open:
            return
        for message in w.receive():
            if message is not request.received:  # a reply to a request from before a crash
                w.discard(message)
        if request.received is not None:
            self.move(request.received.vectors[0], self.sent)
        self.sent = None
        w.request = None  # which holds the reply

    def answer(self, request: Message, reply: Reply, compression: Compression) -> None:
        """Reply to a neighbour's request, and update x."""
        self.settle()
        received = request.vectors[0]
        offered = self.w.x if self.sent is None else self.w.x + received / 2 - self.sent / 2
        sent = self.w.compress(offered, compression)
        reply(Deferred(sent.lease().row), size_bytes=self.w.size_of(sent))  # it counts as merged only in `settle`
        self.move(received, sent)
