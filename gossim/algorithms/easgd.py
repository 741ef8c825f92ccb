from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Probability
from ..schema.periods import Period
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.server import Server
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressing
from ._exchange import ParameterExchange
from ._families import WithServer


@declare(Capability.FAST)
class EASGD(Compressing, WithServer):
    """Asynchronous elastic averaging SGD: every τ steps, a worker and a central model on a server move towards each
    other.

        algorithm: {name: easgd, period: 10, moving_rate: 0.1}

    Use it to let workers explore around a central model, with which they communicate only every τ steps; it needs a
    server.

    With the central model x̃, τ = `period`, ρ = `moving_rate` and `order: published`, each step is:

        x ← x_m
        if τ divides the worker's step count:  x_m ← x_m − ρ (x − x̃);  x̃ ← x̃ + ρ (x − x̃)
        x_m ← x_m − η ∇L^m(x)

    The gradient is thus evaluated before the elastic update. With `order: move_first`, a worker takes τ steps
    x_m ← x_m − η ∇L^m(x_m), applies the elastic update, and evaluates the next gradient after it.

    The worker sends x_m and waits. The server replies with x̃ and then updates it. With `order: published`, this also
    happens before the first step, when all parameters are equal. Losses are evaluated at the server's x̃.

    Invariant: communication preserves x̃ + Σ x_m, including messages in flight, because the elastic force is symmetric.
    If a reply is lost or arrives after `timeout_s`, only the server is updated.
    Cost: one parameter vector in each direction every τ steps, all through the server's link.
    Evidence: official code read. Without momentum, sixin-zh/mpiT (c359666) has the update of `order: published`.
    Differences: the official worker waits only to download x̃, and uploads while it computes. gossim's waits for both
    transfers.
    Source: Zhang, Choromanska, LeCun 2015, arXiv:1412.6651, algorithm 1 (which writes ηρ for ρ, and suggests 0.9/M).
    """

    sends_parameters: ClassVar[bool] = True
    one_start: ClassVar[str] = ""
    name: Literal["easgd"] = "easgd"
    period: Period
    moving_rate: Probability
    order: Literal["published", "move_first"] = "published"

    def worker(self, w: Worker) -> Process:
        published = self.order == "published"
        exchange = ParameterExchange(w, self)
        while True:
            if w.alone or not published:
                yield from w.local_steps(self.period)
            if w.alone:
                continue
            before = w.draft(w.row)
            (sent,) = exchange.sent(before)
            answer = yield w.ask(w.server(), "move", [sent], self.timeout_s, size_bytes=exchange.size_bytes)
            if answer:
                w.combine(w.row, (1.0, w.row), (-self.moving_rate, sent), (self.moving_rate, answer.row))
                w.use_up(answer)
            for late in w.receive():
                w.discard(late)
            if published:
                gradient = w.gradient(at=before)
                yield w.compute()
                w.step(gradient)
            w.drop(before)
            if published:
                yield from w.local_steps(self.period - 1)

    def move(self, centre: Server, message: Message, reply: Reply) -> None:
        """Reply with the server's x̃, then move it towards the worker's parameters."""
        reply(centre.row)
        centre.combine(centre.row, (1 - self.moving_rate, centre.row), (self.moving_rate, message.row))
        centre.use_up(message)
