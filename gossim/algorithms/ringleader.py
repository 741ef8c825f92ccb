from __future__ import annotations

from collections import Counter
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
    Vector,
    Worker,
)
from gossim.schema import Positive, Timeout


class Ringleader(Algorithm):
    """Ringleader ASGD: asynchronous SGD that weights all workers equally regardless of speed, and discards no gradient.

        algorithm: {name: ringleader, gradient_scale: 0.125}

    Use it when workers differ both in speed and in their data. It needs a server, and does not tolerate failures.

    Each round has two phases. First, the server collects gradients until every worker has contributed at least one. It
    keeps a table with the mean ḡ_m of each worker's gradients in this round. Second, the server takes M steps, one on
    behalf of each worker. After each step, it sends the new x to that worker only. Each step is:

        x ← x − η s (1/M) Σ_m ḡ_m

    The server starts with the worker whose gradient completed the first phase. For each other worker, the server waits
    for that worker's next gradient. It adds this gradient to the table, and then takes that worker's step. Once a
    worker has received its new x, its further gradients belong to the next round.

    The factor s is `gradient_scale`. A gradient can enter several updates, as part of its worker's mean ḡ_m. However
    often it is used, the gradient counts as one step of its worker. The learning-rate schedule advances by one step for
    every M gradients that the server applies. Losses are evaluated at the server's x.

    Invariant: the staleness is at most 2M − 2 steps, as long as the workers never run into `timeout_s`. With one
    worker, this is plain SGD.
    Cost: one parameter vector to the server per gradient, and one to each worker per round. If a gradient does not
    trigger a step, the server replies with a one-byte acknowledgement. The worker waits for this reply too. The server
    stores M + 2 vectors.
    Evidence: official code read. The first author's `RingleaderASGD` in vectozavr/ringmaster-lmo (9013e25,
    `code/experiments/asynchronous/algorithm.py`) has the same two tables and the same order of steps. That repository
    belongs to a later paper.
    Differences: in that code, a worker starts every gradient from the server's current x. In gossim, a worker gets a
    new x only when the server takes the step for that worker, once per round. The worker's gradients can therefore be
    staler, and the iterates differ. In that code, messages also take no time.
    Source: Maranjyan, Richtárik 2025, arXiv:2509.22860, algorithm 1.
    """

    family = "server"
    waits_for = "the server"
    servers = 1
    one_rate = "runs the optimizer on its server"
    one_start = "replaces the workers' parameters by those of its server"
    all_up = True
    cannot_skip = "needs a gradient from every worker in each round"

    name: Literal["ringleader"] = "ringleader"
    gradient_scale: Positive = 1.0
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        compress = w.compressor(self.compression, self.error_feedback)
        while True:
            gradient = compress((yield from w.compute_gradient(counts=False)))  # it counts when the server uses it
            asked = w.ask(w.server(), "add", gradient, self.timeout_s, version=w.version)
            del gradient
            w.adopt((yield asked))

    def add(self, server: Server, message: Message, reply: Reply) -> None:
        """Add a gradient to the server's table, take its sender's step if that is pending, and reply."""
        table = server.state(GradientTable)
        worker = message.sender
        table.add(worker, message.vectors[0])
        if worker in table.due:
            table.step(worker, self.gradient_scale)
            server.answer(worker, reply)
        else:
            reply(size_bytes=1)


class GradientTable:
    """The gradient tables of the current and the next round, which share one mean per worker.

    Attributes:
        due: The workers whose step in this round is pending.
        counts: The number of each worker's gradients since its last step.
        stepping: (1/M) Σ ḡ_m of the complete table.
        filling: The same of the incomplete table.
        unused: The senders of the gradients in `stepping` that no step has used yet.
    """

    def __init__(self, server: Server):
        self.server = server
        self.means = [server.zeros()] * server.workers
        self.stepping = server.zeros()
        self.filling = server.zeros()
        self.due: set[int] = set()
        self.counts: Counter[int] = Counter()
        self.unused: list[int] = []

    def add(self, worker: int, gradient: Vector) -> None:
        """Add a gradient to the mean of a worker. If that completes the table, the steps of all workers become due."""
        self.counts[worker] += 1
        change = (gradient - self.means[worker]) / self.counts[worker]
        self.means[worker] += change
        if worker in self.due:
            self.stepping += change / len(self.means)
            self.unused.append(worker)
            return
        self.filling += change / len(self.means)
        if not self.due and len(self.counts) == len(self.means):
            self.due = set(self.counts)
            self.unused = list(self.counts.elements())
            self.stepping = self.filling
            self.filling = self.server.zeros()

    def step(self, worker: int, scale: float) -> None:
        """Take the server step for a worker, and reset its mean for the next round."""
        self.server.step(self.stepping, scale, senders=self.unused)
        self.means[worker] = self.server.zeros()
        self.unused = []
        self.due.remove(worker)
        del self.counts[worker]
