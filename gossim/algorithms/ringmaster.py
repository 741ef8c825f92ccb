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
from gossim.schema import Count, Positive, Timeout


class Ringmaster(Algorithm):
    """Ringmaster ASGD: asynchronous SGD in which the server discards gradients that are too stale.

        algorithm: {name: ringmaster, delay_bound: 16, gradient_scale: 0.25}

    Use it for asynchronous SGD when some gradients would be very stale. It needs a server. The gradients of slow
    workers might all be discarded, so the data should be IID.

    When the gradient g of worker j arrives, the server applies x ← x − η s g, and j continues from the new x. Here
    s = `gradient_scale`, as in `downpour`.

    A worker's delay is the number of server steps since the server sent x to that worker. When the delay reaches R =
    `delay_bound`, the gradient is too stale. By default, the worker then abandons its gradient, and restarts from the
    current x. If the gradient has already been sent, the server discards it.

    Losses are evaluated at the server's x. With R = 1 and constant compute times, only the fastest worker contributes.
    If R exceeds all delays, this is `downpour`. With one worker, this is plain SGD.

    Cost per step: one parameter vector to the server, one back, and one to each worker that the server restarts. All of
    them pass through the server's link.
    Evidence: official code read. The first author's `RingmasterASGD` in vectozavr/ringmaster-lmo (9013e25,
    `code/experiments/asynchronous/algorithm.py`) has the same update. That code also restarts a worker when the
    worker's delay reaches R. That repository belongs to a later paper. `stop: false` is unchecked against a source.
    Differences: in that code, messages take no time, so no stale gradient is ever in flight.
    Source: Maranjyan, Tyurin, Richtárik 2025, arXiv:2501.16168, algorithms 5 (`stop`) and 4.

    Attributes:
        delay_bound: The delay R, in server steps, at which a gradient is too stale to be applied.
        stop: Whether a worker abandons its gradient and restarts when its delay reaches R. If false, it finishes the
            gradient, and the server discards it.
    """

    family = "server"
    waits_for = "the server"
    servers = 1
    one_rate = "runs the optimizer on its server"
    one_start = "replaces the workers' parameters by those of its server"

    name: Literal["ringmaster"] = "ringmaster"
    delay_bound: Count
    stop: bool = True
    gradient_scale: Positive = 1.0
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        compress = w.compressor(self.compression, self.error_feedback, can_take_back=True)
        while True:
            yield from self.send_gradient(w, compress)

    def send_gradient(self, w: Worker, compress: Any) -> Process:
        """Send a gradient to the server, and continue from its reply. Use `yield from`."""
        computing = w.compute_gradient(counts=False, wait=False)  # it counts when the server uses it
        if not (yield from w.compute_unless_newer(computing)):
            return
        asked = w.ask(w.server(), "step", compress((yield from computing)), self.timeout_s, version=w.version)
        del computing
        answer = yield asked
        if answer and answer.note == "dropped":
            compress.take_back()
        w.adopt(answer)

    def step(self, server: Server, message: Message, reply: Reply) -> None:
        """Apply a gradient unless it is too stale, reply, and restart workers that have reached the delay bound."""
        is_fresh = server.version - (message.version or 0) < self.delay_bound
        if is_fresh:
            server.step(message.vectors[0], self.gradient_scale, senders=[message.sender])
        else:
            server.discard(message)
        server.answer(message.sender, reply, note=None if is_fresh else "dropped")
        for worker in range(server.workers) if self.stop else ():
            if server.staleness(worker) >= self.delay_bound:
                server.send(worker)

    def discards_by_design(self) -> bool:
        return True
