from __future__ import annotations

from typing import Literal, Self

from pydantic import model_validator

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
from gossim.schema import Positive, Timeout, broken_at


class Downpour(Algorithm):
    """Downpour SGD: workers send every gradient to a parameter server and receive its current parameters.

        algorithm: {name: downpour, staleness_aware: true}

    Use it as the asynchronous baseline, in which no worker waits for another. It needs a server, whose link carries all
    traffic.

    Worker: send g = ∇L^m(x_m) to the server, and replace x_m with the reply x̃.
    Server: x̃ ← x̃ − η s g for every gradient that arrives.

    Here s = `gradient_scale`, which is 1 in the paper. If s is 1/M, then applying M gradients is like taking one step
    with their mean. Between sending x̃ to a worker and receiving that worker's gradient, the server applies other
    gradients. Their number is the staleness of that gradient.

    The optimizer and its state are on the server. The learning-rate schedule advances by one step for every M gradients
    that the server applies. Losses are evaluated at the server's x̃.

    Cost per step: one parameter vector in each direction, all through the server's link.
    Evidence: independent implementation read. sixin-zh/mpiT (c359666) has the same worker loop at a communication
    period of 1. vectozavr/ringmaster-lmo (9013e25, `code/experiments/asynchronous/algorithm.py`) has the same factor
    for `delay_adaptive`. `staleness_aware` is unchecked against a source.
    Differences: in gossim, workers always fetch and push in every step (n_fetch = n_push = 1).
    Source: Dean et al. 2012, "Large scale distributed deep networks"; staleness-aware: Zhang et al. 2016,
    arXiv:1511.05950; delay-adaptive: Mishchenko et al. 2022, arXiv:2206.07638.

    Attributes:
        staleness_aware: Whether the server divides the learning rate by the staleness of each gradient. A staleness of
            0 is treated as 1.
        delay_adaptive: Whether the server multiplies each step by M/max(M, staleness), which affects only gradients
            with a staleness above M. This key cannot be combined with `staleness_aware`.
    """

    family = "server"
    waits_for = "the server"
    servers = 1
    one_rate = "runs the optimizer on its server"
    one_start = "replaces the workers' parameters by those of its server"

    name: Literal["downpour"] = "downpour"
    gradient_scale: Positive = 1.0
    staleness_aware: bool = False
    delay_adaptive: bool = False
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        compress = w.compressor(self.compression, self.error_feedback)
        while True:
            gradient = compress((yield from w.compute_gradient(counts=False)))  # it counts when the server uses it
            asked = w.ask(w.server(), "step", gradient, self.timeout_s, version=w.version)
            del gradient
            w.accept((yield asked))  # x ← x̃

    def step(self, server: Server, message: Message, reply: Reply) -> None:
        """Apply a gradient on the server, and reply with x̃."""
        stale = server.version - (message.version or 0)
        scale = 1.0
        if self.delay_adaptive:
            scale = server.workers / max(server.workers, stale)
        elif self.staleness_aware:
            scale = 1 / max(1, stale)
        server.step(message.vectors[0], self.gradient_scale * scale, senders=[message.sender])
        server.answer(message.sender, reply)

    @model_validator(mode="after")
    def _reject_two_staleness_corrections(self) -> Self:
        if self.staleness_aware and self.delay_adaptive:
            rule = "cannot be combined with staleness_aware: both reduce the learning rate of stale gradients"
            raise broken_at(("delay_adaptive",), True, rule)
        return self
