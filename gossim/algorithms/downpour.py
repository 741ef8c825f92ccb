from __future__ import annotations

from typing import ClassVar, Literal

from pydantic import model_validator

from ..schema.fields import Positive
from ..schema.violations import broken_at
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.server import Server
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressor, WithErrorFeedback
from ._families import OPTIMIZER_ON_SERVER, WithServer


@declare(Capability.FAST)
class Downpour(WithErrorFeedback, WithServer):
    """Downpour SGD: workers send every gradient to a parameter server and receive its current parameters.

        algorithm: {name: downpour, staleness_aware: true}

    Use it as the asynchronous baseline, in which no worker waits for another; it needs a server, whose link carries all
    traffic.

    Worker: send g = ∇L^m(x_m) to the server, and replace x_m with the reply x̃.
    Server: x̃ ← x̃ − η s g for every gradient that arrives.

    s = `gradient_scale` is 1 in the paper. With s = 1/M, M gradients have the effect of their mean. The staleness of a
    gradient is the number of other gradients applied since the server sent the x at which it was computed.

    - `staleness_aware` divides s by the staleness.
    - `delay_adaptive` multiplies s by M/max(M, staleness), which affects only gradients with a staleness above M.

    The optimizer and its state are on the server. The learning rate schedule advances by one step per M gradients used.
    Losses are evaluated at the server's x̃.

    Cost per step: one parameter vector in each direction, all through the server's link.
    Evidence: independent implementation read. sixin-zh/mpiT (c359666) has the same worker loop at a communication
    period of 1. `delay_adaptive` and `staleness_aware` are unchecked against a source.
    Differences: workers always fetch and push in every step (n_fetch = n_push = 1).
    Source: Dean et al. 2012, "Large scale distributed deep networks"; staleness-aware: Zhang et al. 2016,
    arXiv:1511.05950; delay-adaptive: Mishchenko et al. 2022, arXiv:2206.07638.
    """

    one_rate: ClassVar[str] = OPTIMIZER_ON_SERVER
    name: Literal["downpour"] = "downpour"
    gradient_scale: Positive = 1.0
    staleness_aware: bool = False
    delay_adaptive: bool = False

    @model_validator(mode="after")
    def _reject_two_staleness_corrections(self) -> Downpour:
        if self.staleness_aware and self.delay_adaptive:
            rule = "cannot be combined with staleness_aware: both reduce the learning rate of stale gradients"
            raise broken_at(("delay_adaptive",), True, rule)
        return self

    def worker(self, w: Worker) -> Process:
        compress = Compressor(w, self)
        while True:
            gradient = w.gradient()
            yield w.compute()
            if w.alone:
                w.step(gradient)
                continue
            compress(gradient)
            answer = yield w.ask(
                w.server(), "step", [gradient], self.timeout_s, version=w.version, size_bytes=compress.size_bytes
            )
            w.give_back(gradient)
            w.accept(answer)

    def step(self, server: Server, message: Message, reply: Reply) -> None:
        """Apply a gradient on the server, and reply with x̃."""
        stale = server.version - (message.version or 0)
        workers = len(server.known)
        scale = workers / max(workers, stale) if self.delay_adaptive else 1 / max(1, stale * self.staleness_aware)
        server.step_along(message, self.gradient_scale * scale)
        server.answer(message.sender, reply)
