from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Index, Positive
from ..settings import Settings
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.server import Server
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressor, WithErrorFeedback
from ._families import OPTIMIZER_ON_SERVER, WithServer


@declare(Capability.FAST)
class SSP(WithErrorFeedback, WithServer):
    """Stale synchronous parallel: Downpour SGD in which no worker gets more than `staleness` gradients ahead of the
    slowest.

        algorithm: {name: ssp, staleness: 3, gradient_scale: 0.25}

    Use it to move between synchronous and asynchronous SGD with one parameter; it needs a server, and tolerates no lost
    message.

    The update is that of `downpour`, but the server replies to a worker's c-th gradient only when every worker has sent
    at least c − `staleness` gradients.

    - `staleness: 0` is synchronous. With a `gradient_scale` of 1/M and plain SGD, it takes the same steps as
      `allreduce`.
    - `staleness: null` sets no bound, which gives `downpour`.

    A worker that is still down `timeout_s` after another started waiting is ignored until it recovers. Losses are
    evaluated at the server's x̃.

    Cost per step: one parameter vector in each direction, all through the server's link.
    Evidence: unchecked against a source. Its limiting cases are tested against gossim's other algorithms.
    Source: Ho et al. 2013, "More effective distributed ML via a stale synchronous parallel parameter server".
    """

    waits_for: ClassVar[str] = "the server and the slowest worker"
    all_messages: ClassVar[bool] = True
    one_rate: ClassVar[str] = OPTIMIZER_ON_SERVER
    name: Literal["ssp"] = "ssp"
    staleness: Index | None
    gradient_scale: Positive = 1.0

    def unfit(self, settings: Settings) -> str | None:
        if settings.loses_messages:
            return "counts each gradient of each worker: if messages can be lost, network.resend must be true"
        return super().unfit(settings)

    def worker(self, w: Worker) -> Process:
        compress = Compressor(w, self)
        while True:
            gradient = w.gradient()
            yield w.compute()
            if w.alone:
                w.step(gradient)
                continue
            compress(gradient)
            answer = yield w.ask(w.server(), "step", [gradient], size_bytes=compress.size_bytes)
            w.give_back(gradient)
            w.accept(answer)  # follows any late replies to requests from before a failure

    def step(self, server: Server, message: Message, reply: Reply) -> None:
        """Apply a gradient on the server, and reply with x̃ when no worker is too far behind."""
        worker = message.sender
        server.step_along(message, self.gradient_scale)
        if self.staleness is None:
            server.answer(worker, reply)
        else:
            server.answer_within(self.staleness, worker, reply, self.timeout_s)
