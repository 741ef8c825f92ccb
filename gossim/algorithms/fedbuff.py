from __future__ import annotations

from typing import Any, Literal

from gossim.algorithms import (
    Algorithm,
    AnyCompression,
    ErrorFeedback,
    Message,
    NoCompression,
    Process,
    Reply,
    Server,
    Worker,
)
from gossim.schema import Count, Period, Positive, Timeout


class FedBuff(Algorithm):
    """FedBuff: each worker takes several local steps, and sends its update to a server. The server applies the updates
    in groups of K.

        algorithm: {name: fedbuff, local_steps: 10, buffer: 4}

    Use it for federated learning with clients of unequal speed, whose updates are applied in groups. It needs a server.

    Worker: start at the server's x, and take H = `local_steps` optimizer steps. Let y be the result. Send Δ = x − y,
    and receive the server's new x.
    Server: add s(τ) Δ to a sum S. The staleness τ is the number of server steps since the server sent x to that worker.
    After K = `buffer` updates, set x ← x − η_g S/K and reset S, where η_g = `server_rate`.

    s(τ) = 1/√(1 + τ), or 1 with `staleness_weight: none`.

    `clients_per_round` limits how many workers train at the same time. With this limit, a worker becomes idle after it
    has sent its result. The server then sends the global model x to a random idle worker.

    Losses are evaluated at the server's x. FedBuff reduces to `downpour` if K, H and η_g are all 1, and there is no
    staleness weight. This holds for plain SGD as the optimizer. A run with a single worker has no server, and is plain
    SGD.

    Cost: one parameter vector in each direction every H steps, all through the server's link.
    Evidence: official code read. facebookresearch/FLSim (7311f2d), to which the paper's first author contributes, has
    the same buffer and polynomial staleness weight.
    Differences: by default, FLSim sums the K updates instead of averaging them, so set `server_rate` to K times FLSim's
    `lr`. FLSim also divides s(τ) by the value of s at a configured average staleness, and applies a partly filled
    buffer at the end of an epoch.
    Source: Nguyen et al. 2021, arXiv:2106.06639, algorithm 1.

    Attributes:
        local_steps: The number H of optimizer steps that a worker takes for each update. You can also give it in
            epochs, as in `2 epochs`.
        buffer: The number K of updates that the server collects for each of its steps.
        server_rate: The learning rate η_g with which the server applies the mean of the buffered updates.
        staleness_weight: The weight s of an update with the staleness τ: 1/√(1 + τ) with `square_root`, or 1 with
            `none`.
        clients_per_round: The number of workers that train at the same time. By default, all do.
        compression: The compression of the updates Δ that the workers send. `gossim list compressions` shows the
            choices.
        timeout_s: The maximum time in seconds that a worker waits for the server's reply. If `clients_per_round` is
            set, `timeout_s` is instead the interval at which the server looks for failed workers and replaces them.
    """

    family = "local steps"
    waits_for = "the server, every few steps"
    servers = 1
    own_epochs = True
    one_start = "replaces the workers' parameters by those of its server"

    name: Literal["fedbuff"] = "fedbuff"
    local_steps: Period
    buffer: Count
    server_rate: Positive = 1.0
    staleness_weight: Literal["square_root", "none"] = "square_root"
    clients_per_round: Count | None = None
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        compress = w.compressor(self.compression, self.error_feedback)
        while True:
            if self.clients_per_round is None:
                yield from self.with_reply(w, compress)
            else:
                yield from self.when_invited(w, compress)

    def with_reply(self, w: Worker, compress: Any) -> Process:
        """Train, send Δ, and continue from the server's reply. Use `yield from`."""
        start = w.x
        yield from w.local_steps(self.local_steps)
        w.accept((yield w.ask(w.server(), "arrived", compress(start - w.x), self.timeout_s, version=w.version)))

    def when_invited(self, w: Worker, compress: Any) -> Process:
        """Wait for the server's x, train from it, and send Δ. Use `yield from`."""
        invitation = yield from w.invitation(self.local_steps)
        (start,) = invitation.vectors
        w.x = start
        yield from w.local_steps(self.local_steps)
        invitation.reply(compress(start - w.x))

    def serve(self, server: Server) -> Process:
        if self.clients_per_round is not None:
            yield from server.keep_inviting(self.clients_per_round, self.arrived, timeout_s=self.timeout_s)

    def arrived(self, server: Server, message: Message, reply: Reply) -> None:
        """Buffer an update on the server, apply the buffer if it is full, and reply."""
        buffer = server.state(Buffer)
        stale = server.version - (message.version or 0)
        weight = 1.0 if self.staleness_weight == "none" else (1 + stale) ** -0.5
        buffer.total += weight * message.vectors[0]
        buffer.count += 1
        if buffer.count == self.buffer:
            server.x -= self.server_rate / self.buffer * buffer.total
            server.version += 1
            buffer.total = server.zeros()
            buffer.count = 0
        server.answer(message.sender, reply)


class Buffer:
    """The weighted sum of the updates that the server has not applied yet, and their number."""

    def __init__(self, server: Server):
        self.total = server.zeros()
        self.count = 0
