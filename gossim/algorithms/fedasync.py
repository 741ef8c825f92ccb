from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Index, NonNegative, SomeProbability
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.server import Server
from ..sim.state.capabilities import Capability, declare
from ._compressing import Compressing
from ._federated import ConcurrentClients


@declare(Capability.FAST)
class FedAsync(Compressing, ConcurrentClients):
    """FedAsync: a server mixes in each worker's parameters on arrival, with a weight that decreases with their
    staleness.

        algorithm: {name: fedasync, local_steps: 10}

    Use it for federated learning in which every client's result is applied on arrival; it needs a server.

    Worker: take `local_steps` optimizer steps from the server's x to reach y, send y, and receive the server's new x.
    Server: x ← (1 − α_τ) x + α_τ y, where α_τ = α s(τ) and α = `mixing_rate`. The staleness τ is the number of server
    updates since the worker's x was sent.

    `staleness` selects s:

    - `polynomial`: s = (1 + τ)^−a.
    - `hinge`: s = 1 for τ ≤ b, and 1/(a (τ − b) + 1) otherwise.
    - `constant`: s = 1.

    `clients_per_round` is the concurrency: only that many workers train at a time, and after each update, the server's
    x goes to a random idle worker instead of the sender.

    Losses are evaluated at the server's x. With one worker, this is plain SGD.

    Cost: one parameter vector in each direction every `local_steps` steps, all through the server's link.
    Evidence: official code read. xcgoner/async_fl (912ecf3) has the same three staleness functions.
    Differences: gossim omits the proximal term and the scheduled decay of α. The official defaults are α = 0.9 and a
    constant s. A third-party implementation uses a = 10 for `hinge`.
    Source: Xie, Koyejo, Gupta 2019, arXiv:1903.03934, algorithm 1.
    """

    sends_change: ClassVar[bool] = False
    sends_parameters: ClassVar[bool] = True
    own_epochs: ClassVar[bool] = True
    one_start: ClassVar[str] = ""
    name: Literal["fedasync"] = "fedasync"
    mixing_rate: SomeProbability = 0.6
    staleness: Literal["polynomial", "hinge", "constant"] = "polynomial"
    a: NonNegative = 0.5
    b: Index = 4

    def without_effect(self) -> dict[str, str]:
        has = {"polynomial": "a", "hinge": "ab", "constant": ""}[self.staleness]
        idle = [key for key in "ab" if key not in has and getattr(self, key) != type(self).model_fields[key].default]
        return dict.fromkeys(idle, f"because staleness is {self.staleness}")

    def arrived(self, server: Server, message: Message, reply: Reply) -> None:
        """Move the server's parameters towards a worker's, and reply."""
        stale = server.version - (message.version or 0)
        worker = message.sender
        alpha = self.mixing_rate * self.weight(stale)
        server.combine(server.row, (1 - alpha, server.row), (alpha, message.row))
        server.use_up(message)
        server.version += 1
        server.answer(worker, reply)

    def weight(self, stale: int) -> float:
        """Return s(τ)."""
        if self.staleness == "polynomial":
            return float((1 + stale) ** -self.a)
        return 1.0 if self.staleness == "constant" or stale <= self.b else 1 / (self.a * (stale - self.b) + 1)
