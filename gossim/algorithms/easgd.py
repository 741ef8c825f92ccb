from __future__ import annotations

from typing import Literal

from gossim.algorithms import Algorithm, Message, NoCompression, Process, Quantization, Reply, Server, Worker
from gossim.schema import Period, Probability, Timeout


class EASGD(Algorithm):
    """Asynchronous elastic averaging SGD: every τ steps, a worker and a central model on a server move towards each
    other.

        algorithm: {name: easgd, period: 10, moving_rate: 0.1}

    Use it to let workers explore around a central model, with which they communicate only every τ steps. It needs a
    server.

    Let x̃ be the central model, τ the `period`, and ρ the `moving_rate`. With `order: published`, each step is:

        x ← x_m
        if τ divides the worker's step count:  x_m ← x_m − ρ (x − x̃);  x̃ ← x̃ + ρ (x − x̃)
        x_m ← x_m − η ∇L^m(x)

    The second line is the elastic update. The gradient is evaluated at x, the parameters from before this update. With
    `order: move_first`, a worker takes τ steps x_m ← x_m − η ∇L^m(x_m), applies the elastic update, and only then
    evaluates the next gradient.

    The worker sends x_m and waits. The server replies with the old x̃, and then updates its own copy. With
    `order: published`, this exchange also happens before the first step, when all parameters are equal. Losses are
    evaluated at the server's x̃.

    Invariant: communication preserves x̃ + Σ x_m, if messages in flight are counted. The reason is that the server
    gains exactly what the worker subtracts. If a reply is lost or arrives after `timeout_s`, only the server is
    updated.
    Cost: one parameter vector in each direction every τ steps, all through the server's link.
    Evidence: official code read. Without momentum, sixin-zh/mpiT (c359666) has the update of `order: published`.
    Differences: the official worker waits only to download x̃, and uploads while it computes. gossim's worker waits for
    both transfers.
    Source: Zhang, Choromanska, LeCun 2015, arXiv:1412.6651, algorithm 1 (which writes ηρ for ρ, and suggests 0.9/M).

    Attributes:
        period: The number τ of local steps between two elastic updates. You can also give it in epochs, as in `2
            epochs`.
        moving_rate: How far a worker and the central model move towards each other, as a fraction ρ of the distance
            between them.
        order: The order of the gradient and the elastic update. With `published`, the gradient is evaluated before the
            elastic update moves the parameters. With `move_first`, it is evaluated afterwards.
    """

    family = "server"
    waits_for = "the server"
    servers = 1
    sends_parameters = True

    name: Literal["easgd"] = "easgd"
    period: Period
    moving_rate: Probability
    order: Literal["published", "move_first"] = "published"
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        while True:
            if self.order == "move_first":
                yield from w.local_steps(self.period)
                yield from self.elastic_update(w)
            else:
                yield from self.published_step(w)
                yield from w.local_steps(self.period - 1)

    def published_step(self, w: Worker) -> Process:
        """Apply the elastic update, and a gradient from before it. Use `yield from`."""
        x = w.x
        yield from self.elastic_update(w)
        w.step((yield from w.compute_gradient(at=x)))

    def elastic_update(self, w: Worker) -> Process:
        """Send x to the server, and move it towards the reply x̃. Use `yield from`."""
        sent = w.compress(w.x, self.compression)
        if reply := (yield w.ask(w.server(), "move", sent, self.timeout_s)):
            w.x -= self.moving_rate * (sent - reply.vectors[0])
        for late_reply in w.receive():
            w.discard(late_reply)

    def move(self, centre: Server, message: Message, reply: Reply) -> None:
        """Reply with the server's x̃, then move it towards the worker's parameters."""
        reply(centre.x)
        centre.x = (1 - self.moving_rate) * centre.x + self.moving_rate * message.vectors[0]
