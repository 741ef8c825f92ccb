from __future__ import annotations

from typing import ClassVar, Literal

from ..schema.fields import Count, Positive
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.server import Server
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressor, WithErrorFeedback
from ._families import OPTIMIZER_ON_SERVER, WithServer


@declare(Capability.FAST)
class Ringmaster(WithErrorFeedback, WithServer):
    """Ringmaster ASGD: asynchronous SGD in which the server discards gradients that are R = `delay_bound` or more steps
    old.

        algorithm: {name: ringmaster, delay_bound: 16, gradient_scale: 0.25}

    Use it for asynchronous SGD when some gradients would be very stale; it needs a server, and is designed for IID
    data, because slow workers may never contribute.

    When the gradient g of worker j arrives, the server applies x ← x − η s g, and j continues from the new x. Here
    s = `gradient_scale`, as in `downpour`.

    A worker's delay is the number of server steps since its x was sent. When the delay reaches R, the worker abandons
    its gradient and restarts from the current x; if the gradient is already in flight, the server discards it. With
    `stop: false`, the worker always finishes the gradient, and the server discards it.

    Losses are evaluated at the server's x. With R = 1 and constant compute times, only the fastest worker contributes.
    If R exceeds all delays, this is `downpour`. With one worker, this is plain SGD.

    Cost per step: one parameter vector in each direction and one to each restarted worker, all through the server's
    link.
    Evidence: unchecked against a source. It follows third-party code that cannot be cited.
    Source: Maranjyan, Tyurin, Richtárik 2025, arXiv:2501.16168, algorithms 5 (`stop`) and 4.
    """

    one_rate: ClassVar[str] = OPTIMIZER_ON_SERVER
    name: Literal["ringmaster"] = "ringmaster"
    delay_bound: Count
    stop: bool = True
    gradient_scale: Positive = 1.0

    def discards_by_design(self) -> bool:
        return True

    def worker(self, w: Worker) -> Process:
        compress = Compressor(w, self, droppable=True)
        while True:
            gradient = w.gradient()
            if w.alone:
                yield w.compute()
                w.step(gradient)
                continue
            if not (yield from w.compute_unless_newer()):
                w.give_back(gradient)
                continue
            compress(gradient)
            size_bytes = compress.size_bytes
            asked = w.ask(w.server(), "step", [gradient], self.timeout_s, version=w.version, size_bytes=size_bytes)
            answer = yield asked
            if answer and answer.note == "dropped":
                compress.take_back()
            w.give_back(gradient)
            w.adopt(answer)

    def step(self, server: Server, message: Message, reply: Reply) -> None:
        """Apply a gradient unless it is too stale, reply, and restart workers that have reached the delay bound."""
        worker = message.sender
        fresh = server.version - (message.version or 0) < self.delay_bound
        if fresh:
            server.step_along(message, self.gradient_scale)
        else:
            server.discard(message)
        server.answer(worker, reply, note=None if fresh else "dropped")
        for late in server.known if self.stop else ():
            if server.staleness(late) >= self.delay_bound:
                server.send(late)
