from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Count, Positive
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.server import Server
from ..sim.state.capabilities import Capability, declare
from ._compressing import WithErrorFeedback
from ._federated import ConcurrentClients


@declare(Capability.FAST)
class FedBuff(WithErrorFeedback, ConcurrentClients):
    """FedBuff: workers send the update from several local steps to a server, which buffers K updates before it applies
    them.

        algorithm: {name: fedbuff, local_steps: 10, buffer: 4}

    Use it for federated learning with clients of unequal speed, whose updates are applied in groups; it needs a server.

    Worker: take Q = `local_steps` optimizer steps from the server's x to reach y, send Δ = x − y, and receive the
    server's new x.
    Server: buffer ← buffer + s(τ) Δ, where the staleness τ is the number of server steps since the worker's x was sent.
    After K = `buffer` updates, x ← x − η_g buffer/K, where η_g = `server_rate`.

    s(τ) = 1/√(1 + τ), or 1 with `staleness_weight: none`.

    `clients_per_round` is the concurrency: only that many workers train at a time, and after each update, the server's
    x goes to a random idle worker instead of the sender.

    Losses are evaluated at the server's x. With K = Q = η_g = 1 and no staleness weight, this is `downpour`. With one
    worker, this is plain SGD.

    Cost: one parameter vector in each direction every Q steps, all through the server's link.
    Evidence: official code read. facebookresearch/FLSim (7311f2d), to which the paper's first author contributes, has
    the same buffer and polynomial staleness weight.
    Differences: by default, FLSim sums the K updates instead of averaging them, so set `server_rate` to K times its
    `lr`. It also divides s(τ) by s at a configured average staleness, and applies a partly filled buffer at the end of
    an epoch.
    Source: Nguyen et al. 2021, arXiv:2106.06639, algorithm 1.
    """

    own_epochs: ClassVar[bool] = True
    name: Literal["fedbuff"] = "fedbuff"
    buffer: Count
    server_rate: Positive = 1.0
    staleness_weight: Literal["square_root", "none"] = "square_root"

    def arrived(self, server: Server, message: Message, reply: Reply) -> None:
        """Buffer an update on the server, apply the buffer if it is full, and reply."""
        stale = server.version - (message.version or 0)
        weight = 1.0 if self.staleness_weight == "none" else (1 + stale) ** -0.5
        worker = message.sender
        server.collect(message, weight, counts=False)
        if server.collected == self.buffer:
            server.move_along_collected(self.server_rate)
        server.answer(worker, reply)
