from __future__ import annotations

from typing import Literal

from ..schema.fields import Count, Positive
from ..sim.message import Message
from ..sim.questions import Reply
from ..sim.server import Server
from ._compressing import WithErrorFeedback
from ._local_steps import LocalStepsWithServer


class FedBuff(WithErrorFeedback, LocalStepsWithServer):
    """FedBuff: workers send the change of several local steps to a server, which takes a step after every K changes.

    Worker: y ← Q = `local_steps` steps of the arm's optimizer from the server's x;  send Δ = x − y, and receive the
    server's new x.
    Server: buffer ← buffer + s(τ) Δ, where τ is the number of its steps since that x was sent;  after K = `buffer`
    changes, x ← x − η_g buffer/K.

    s(τ) = 1/√(1 + τ), or 1 with `staleness_weight: none`. η_g is `server_rate`.

    Losses are those of the server's x. With K = Q = η_g = 1 and no staleness weight, it is `downpour`. With M = 1, it
    is SGD.
    Cost: one parameter vector each way every Q steps, all through the server's link.
    Source: Nguyen et al. 2021, arXiv:2106.06639, algorithm 1, implemented from memory and tested against a second
    implementation. facebookresearch/FLSim adds the K changes where gossim averages them, so for its rate `lr` set
    `server_rate` to K · lr.
    """

    name: Literal["fedbuff"] = "fedbuff"
    buffer: Count
    server_rate: Positive = 1.0
    staleness_weight: Literal["square_root", "none"] = "square_root"

    def arrived(self, server: Server, message: Message, reply: Reply) -> None:
        """Collect a change on the server, take a step if there are enough, and answer."""
        stale = server.version - (message.version or 0)
        weight = 1.0 if self.staleness_weight == "none" else (1 + stale) ** -0.5
        worker = message.sender
        server.collect(message, weight, counts=False)
        if server.collected == self.buffer:
            server.move_along_collected(self.server_rate)
        server.answer(worker, reply)
