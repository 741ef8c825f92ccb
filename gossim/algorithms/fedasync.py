from __future__ import annotations

from typing import Any, Literal

from gossim.algorithms import Algorithm, Message, NoCompression, Process, Quantization, Reply, Server, Worker
from gossim.schema import Count, Index, NonNegative, Period, SomeProbability, Timeout


class FedAsync(Algorithm):
    """FedAsync: whenever a worker's parameters arrive, a server averages them into its model. Stale parameters get less
    weight.

        algorithm: {name: fedasync, local_steps: 10}

    Use it for federated learning in which every client's result is applied on arrival. It needs a server.

    Worker: start at the server's x, and take `local_steps` optimizer steps. Send the result y, and receive the server's
    new x.
    Server: x ← (1 − α_τ) x + α_τ y, where α_τ = α s(τ) and α = `mixing_rate`. The staleness τ is the number of server
    updates since the server sent x to that worker.

    The key `staleness` selects the function s, and the keys `a` and `b` set its constants:

    - `polynomial`: s = (1 + τ)^−a.
    - `hinge`: s = 1 for τ ≤ b, and 1/(a (τ − b) + 1) otherwise.
    - `constant`: s = 1.

    `clients_per_round` limits how many workers train at the same time. With this limit, a worker becomes idle after it
    has sent its result. The server then sends the global model x to a random idle worker.

    Losses are evaluated at the server's x. A run with a single worker has no server, and is plain SGD.

    Cost: one parameter vector in each direction every `local_steps` steps, all through the server's link.
    Evidence: official code read. xcgoner/async_fl (912ecf3) has the same three staleness functions.
    Differences: gossim omits the proximal term and the scheduled decay of α. The official defaults are α = 0.9 and a
    constant s. A third-party implementation uses a = 10 for `hinge`.
    Source: Xie, Koyejo, Gupta 2019, arXiv:1903.03934, algorithm 1.

    Attributes:
        mixing_rate: The weight α with which the server mixes in a worker's parameters if they are not stale.
        staleness: The function s that reduces α with the staleness τ: `polynomial` is (1 + τ)^−a, `hinge` is 1/(a
            (τ − b) + 1) once τ exceeds b, and `constant` is 1.
        a: The constant a of the staleness function: the exponent of `polynomial`, or the slope of `hinge`.
        b: The staleness b, in server updates, up to which `hinge` gives the full weight.
        clients_per_round: The number of workers that train at the same time. By default, all do.
        timeout_s: The maximum time in seconds that a worker waits for the server's reply. If `clients_per_round` is
            set, `timeout_s` is instead the interval at which the server looks for failed workers and replaces them.
    """

    family = "local steps"
    waits_for = "the server, every few steps"
    servers = 1
    sends_parameters = True
    own_epochs = True

    name: Literal["fedasync"] = "fedasync"
    local_steps: Period
    mixing_rate: SomeProbability = 0.6
    staleness: Literal["polynomial", "hinge", "constant"] = "polynomial"
    a: NonNegative = 0.5
    b: Index = 4
    clients_per_round: Count | None = None
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        compress = w.compressor(self.compression)
        while True:
            if self.clients_per_round is None:
                yield from self.with_reply(w, compress)
            else:
                yield from self.when_invited(w, compress)

    def with_reply(self, w: Worker, compress: Any) -> Process:
        """Train, send y, and continue from the server's reply. Use `yield from`."""
        yield from w.local_steps(self.local_steps)
        w.accept((yield w.ask(w.server(), "arrived", compress(w.x), self.timeout_s, version=w.version)))

    def when_invited(self, w: Worker, compress: Any) -> Process:
        """Wait for the server's x, train from it, and send y. Use `yield from`."""
        invitation = yield from w.invitation(self.local_steps)
        (start,) = invitation.vectors
        w.x = start
        yield from w.local_steps(self.local_steps)
        invitation.reply(compress(w.x))

    def serve(self, server: Server) -> Process:
        if self.clients_per_round is not None:
            yield from server.keep_inviting(self.clients_per_round, self.arrived, timeout_s=self.timeout_s)

    def arrived(self, server: Server, message: Message, reply: Reply) -> None:
        """Move the server's parameters towards a worker's, and reply."""
        alpha = self.mixing_rate * self.weight(server.version - (message.version or 0))
        server.x = (1 - alpha) * server.x + alpha * message.vectors[0]
        server.version += 1
        server.answer(message.sender, reply)

    def weight(self, stale: int) -> float:
        """Return s(τ)."""
        if self.staleness == "polynomial":
            return float((1 + stale) ** -self.a)
        return 1.0 if self.staleness == "constant" or stale <= self.b else 1 / (self.a * (stale - self.b) + 1)

    def without_effect(self) -> dict[str, str]:
        has = {"polynomial": "a", "hinge": "ab", "constant": ""}[self.staleness]
        idle = [key for key in "ab" if key not in has and getattr(self, key) != type(self).model_fields[key].default]
        return dict.fromkeys(idle, f"because staleness is {self.staleness}")
