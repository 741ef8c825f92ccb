from __future__ import annotations

from typing import Any, Literal, Self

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
from gossim.schema import Count, Timeout, broken_at


class Rennala(Algorithm):
    """Rennala SGD: a server averages the first B gradients computed at its current parameters, and discards stale ones.

        algorithm: {name: rennala, batch_gradients: 8}

    Use it when workers differ greatly in speed, and you want to avoid stale gradients. It needs a server. Fast workers
    contribute more gradients than slow ones, so the data should be IID.

    Let x^k be the server's parameters after k updates.

    Worker: compute a gradient at the parameters that the server last sent. Send the gradient, and receive the server's
    current parameters.
    Server: collect B gradients that were computed at the current parameters x^k. They may come from any workers. Then
    step with their mean ḡ: x^{k+1} ← x^k − η ḡ. The key `batch_gradients` sets B.

    - `stop: false`, as published: a worker finishes its gradient even if the server has since updated x.
    - `stop: true`: the server broadcasts x^{k+1} immediately, and the workers abandon their gradients and restart from
      it. This is K-batch synchronous SGD (arXiv:1803.01113).
    - `restart_rule: new`: the worker whose gradient completes a batch continues from x^{k+1}.
    - `restart_rule: old`, as in the published pseudocode: that worker continues from x^k, so its next gradient is
      discarded.

    Discarded gradients do not count as steps. The learning-rate schedule advances by one step for every M gradients
    that the server applies. Losses are evaluated at the server's x. With a single worker, the algorithm is plain SGD
    that averages B gradients for each update. A single worker also has its own rule for the learning-rate schedule,
    which advances by one step per update.

    Cost: one parameter vector in each direction per gradient. With `stop: true`, the server also sends x to the
    remaining M − 1 workers after each update.
    Evidence: official code read. The authors' `rennala_master` in k3nfalt/optimal-decentralized-optimization (253d2d4,
    `code/distributed_optimization_library/asynchronous/algorithm.py`) collects and discards gradients in the same way.
    That code corresponds to gossim's defaults, `stop: false` and `restart_rule: new`. That repository belongs to a
    later paper. The other settings are unchecked against a source.
    Differences: in that code, messages take no time. The default `restart_rule: new` differs from the published
    pseudocode. In one test with B = 6, it gave 9% more updates.
    Source: Tyurin, Richtárik 2023, arXiv:2305.12387, algorithm 2.

    Attributes:
        batch_gradients: The number B of gradients that the server averages for each step. All are computed at the
            server's current x.
        stop: Whether the server broadcasts each new x, so that the workers abandon their stale gradients. If false, the
            workers finish their stale gradients, and the server discards these.
        restart_rule: Which parameters the server returns to the worker that sent the last of the B gradients. `new`
            returns the updated parameters. `old` returns the previous ones, which wastes this worker's next gradient.
    """

    family = "server"
    waits_for = "the server"
    servers = 1
    one_rate = "runs the optimizer on its server"
    one_start = "replaces the workers' parameters by those of its server"

    name: Literal["rennala"] = "rennala"
    batch_gradients: Count
    stop: bool = False
    restart_rule: Literal["new", "old"] = "new"
    compression: AnyCompression = NoCompression()
    error_feedback: ErrorFeedback = 0.0
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from self.without_server(w)
        compress = w.compressor(self.compression, self.error_feedback, can_take_back=True)
        while True:
            yield from self.send_gradient(w, compress)

    def send_gradient(self, w: Worker, compress: Any) -> Process:
        """Send a gradient to the server, and continue from its reply. Use `yield from`."""
        computing = w.compute_gradient(counts=False, wait=False)  # it counts when the server uses it
        if self.stop and not (yield from w.compute_unless_newer(computing)):
            return
        asked = w.ask(w.server(), "add", compress((yield from computing)), self.timeout_s, version=w.version)
        del computing
        answer = yield asked
        if answer and answer.note == "dropped":
            compress.take_back()
        w.adopt(answer)

    def add(self, server: Server, message: Message, reply: Reply) -> None:
        """Add a gradient to the batch unless it is stale, take a step if the batch is complete, and reply."""
        batch = server.state(Batch)
        is_fresh = message.version == server.version
        if is_fresh:
            batch.add(message)
        else:
            server.discard(message)
        is_complete = len(batch.senders) == self.batch_gradients
        if is_complete and self.restart_rule == "new":
            batch.step()
        server.answer(message.sender, reply, note=None if is_fresh else "dropped")
        if is_complete and self.restart_rule == "old":
            batch.step()
        for worker in range(server.workers) if is_complete and self.stop else ():
            if worker != message.sender:
                server.send(worker)

    def without_server(self, w: Worker) -> Process:
        """Run a single worker, which collects the batches itself. Use `yield from`."""
        cycle = self.batch_gradients + (self.restart_rule == "old")  # its gradients per update
        mean = w.zeros()
        while True:
            gradient = yield from w.compute_gradient(counts=False)
            position = (w.gradients - 1) % cycle + 1
            if position <= self.batch_gradients:
                mean += gradient / self.batch_gradients
            if position == self.batch_gradients:
                w.step(mean)
                mean = w.zeros()
                for _ in range(self.batch_gradients):
                    w.count_step()

    @model_validator(mode="after")
    def _stop_restarts_from_new(self) -> Self:
        if self.stop and self.restart_rule == "old":
            raise broken_at(("restart_rule",), "old", "needs stop: false, because stop sends the new x to every worker")
        return self

    def steps_counted_together(self) -> int:
        return self.batch_gradients

    def discards_by_design(self) -> bool:
        return True


class Batch:
    """The sum of the gradients that the server has collected at its present x, and their senders."""

    def __init__(self, server: Server):
        self.server = server
        self.total = server.zeros()
        self.senders: list[int] = []

    def add(self, message: Message) -> None:
        self.total += message.vectors[0]
        self.senders.append(message.sender)

    def step(self) -> None:
        """Take a step with the mean, and start a new batch."""
        self.server.step(self.total / len(self.senders), senders=self.senders)
        self.total = self.server.zeros()
        self.senders = []
