from __future__ import annotations

import math
from typing import Literal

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
from gossim.schema import Count, Fraction01, NonNegative, Period, Positive, Quantity, Timeout


class AsyncLocalSGD(Algorithm):
    """Asynchronous local SGD: each worker takes several local steps, and then sends its update to a server. The server
    uses delayed Nesterov momentum.

        algorithm: {name: async_local_sgd, local_steps: 10, server_rate: 0.1}

    Use it for DiLoCo-style training with workers of unequal speed. It needs a server.

    A worker starts at the server's parameters x, and takes H = `local_steps` optimizer steps. Let y be the result. The
    worker sends the update g = x − y, and receives the server's new x. The server applies every g, but updates its
    momentum m only once every N updates. For the t-th update g, counting from 0:

        Δ ← Δ + g
        if N divides t + 1:  m ← βm + Δ/N;  x ← x − η((1 − cN + c)βm + g/N);  Δ ← 0
        otherwise:           x ← x − η(cβm + g/N)

    Here N = `delay`, η = `server_rate`, β = `server_momentum` and c = `spread`.

    - With `local_steps_by_speed: true` (dynamic local updates), slower workers take fewer steps. The fastest running
      worker takes H steps. A worker with the fraction f of that speed takes ⌊fH⌋ steps, but at least one. Speeds are
      measured in each worker's previous round. Every worker starts with H steps.
    - `grace_s`: the server does not answer an update at once, but waits this many seconds for further updates. These do
      not extend the wait. The server then replies to all waiting workers at once, so these workers continue from the
      same x.

    Losses are evaluated at the server's x. With N = 1, the server runs SGD with Nesterov momentum on the updates. With
    N = 1, β = 0 and η = 1, it applies every update unchanged. A run with a single worker has no server, and is plain
    SGD.

    Cost: one parameter vector in each direction every H steps, all through the server's link.
    Evidence: official code read. The authors' toy example, google-deepmind/asyncdiloco (e783a30), has the same grace
    period and scaling of local steps. The example lacks the delayed Nesterov update, so gossim's version of that update
    is unchecked against a source.
    Differences: the toy example takes at least five local steps, and resets the inner optimizer in every round.
    Source: Liu et al. 2024, arXiv:2401.09135, algorithm 3 (delayed Nesterov).

    Attributes:
        delay: The number N of updates that the server receives between two changes of its momentum.
        server_rate: The learning rate η of the server.
        server_momentum: The momentum factor β of the server.
        spread: The constant c, which spreads the momentum step over the updates. With 0, the server takes the whole
            momentum step on every N-th update. With 1/N, it takes an equal part on each update.
        local_steps_by_speed: Whether each worker's number of local steps is proportional to its speed, so that only the
            fastest takes H.
        grace_s: How many seconds the server holds back its first reply, to collect further updates. All workers that it
            answers together continue from the same x.
    """

    family = "local steps"
    waits_for = "the server, every few steps"
    servers = 1
    one_start = "replaces the workers' parameters by those of its server"

    name: Literal["async_local_sgd"] = "async_local_sgd"
    local_steps: Period
    delay: Count = 4
    server_rate: Positive = 0.7
    server_momentum: Fraction01 = 0.9
    spread: NonNegative = 0.0
    local_steps_by_speed: bool = False
    grace_s: Quantity = 0.0
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        compress = w.compressor(self.compression, self.error_feedback)
        steps = self.local_steps
        while True:
            start = w.x
            began_s = w.now_s
            yield from w.local_steps(steps)
            gradient_s = (w.now_s - began_s) / steps
            asked = w.ask(
                w.server(), "arrived", compress(start - w.x), self.timeout_s, version=w.version, note=gradient_s
            )
            steps = w.accept((yield asked)) or steps  # the reply has the server's x, and the next steps as its note

    def arrived(self, server: Server, message: Message, reply: Reply) -> None:
        """Apply a worker's update on the server, and reply."""
        state = server.state(DelayedMomentum)
        (update,) = message.vectors
        state.total += update
        share = self.spread
        if (server.version + 1) % self.delay == 0:
            state.momentum = self.server_momentum * state.momentum + state.total / self.delay
            state.total = server.zeros()
            share = 1 - self.spread * self.delay + self.spread
        server.x -= self.server_rate * (share * self.server_momentum * state.momentum + update / self.delay)
        server.version += 1
        steps = self.steps_for(server, message.sender, message.note)
        server.answer_together(self.grace_s, message.sender, reply, steps)

    def steps_for(self, server: Server, worker: int, gradient_s: float) -> int:
        """Return a worker's next number of local steps, given its recent seconds per gradient."""
        if not self.local_steps_by_speed:
            return self.local_steps
        # The tolerance offsets rounded times, so that half the speed gives exactly half the steps.
        steps = server.relative_speed(worker, gradient_s) * self.local_steps * (1 + 1e-6)
        return max(1, math.floor(steps))


class DelayedMomentum:
    """The server's momentum m, and the sum Δ of the updates since m was last changed."""

    def __init__(self, server: Server):
        self.momentum = server.zeros()
        self.total = server.zeros()
