from __future__ import annotations

from collections import Counter
from typing import ClassVar, Literal

from ..schema.fields import Positive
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
class Ringleader(WithErrorFeedback, WithServer):
    """Ringleader ASGD: asynchronous SGD that weights all workers equally regardless of speed, and discards no gradient.

        algorithm: {name: ringleader, gradient_scale: 0.125}

    Use it when workers differ both in speed and in their data; it needs a server, and no worker may fail.

    The server keeps a table with the mean gradient ḡ_m of each worker. In each round, it first collects gradients until
    every worker has contributed. It then takes one step per worker, and sends the result only to that worker:

        x ← x − η s (1/M) Σ_m ḡ_m

    The step for the worker that completed the table is taken immediately. The step for each other worker is taken once
    its next gradient has been added. After its step, a worker's gradients go into the next round's table.

    s = `gradient_scale`, as in `downpour`. A gradient counts as a step when it is first used. The learning rate
    schedule advances by one step per M gradients used. Losses are evaluated at the server's x.

    Invariant: if no reply times out, the staleness is at most 2M − 2 steps. With one worker, this is plain SGD.
    Cost: one parameter vector to the server per gradient, and one to each worker per round. All other replies are
    one-byte acknowledgements, which workers also wait for. The server stores M + 2 vectors.
    Evidence: unchecked against a source. It follows third-party code that cannot be cited.
    Differences: in that code, messages take no time.
    Source: Maranjyan, Richtárik 2025, arXiv:2509.22860, algorithm 1.
    """

    all_up: ClassVar[bool] = True
    one_rate: ClassVar[str] = OPTIMIZER_ON_SERVER
    name: Literal["ringleader"] = "ringleader"
    gradient_scale: Positive = 1.0

    def unfit(self, settings: Settings) -> str | None:
        if settings.faults and settings.workers > 1:
            return "needs a gradient from every worker in each round, so it does not work if workers fail"
        return super().unfit(settings)

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        compress = Compressor(w, self)
        while True:
            gradient = w.gradient()
            yield w.compute()
            compress(gradient)
            size_bytes = compress.size_bytes
            answer = yield w.ask(
                w.server(), "add", [gradient], self.timeout_s, version=w.version, size_bytes=size_bytes
            )
            w.give_back(gradient)
            w.adopt(answer)

    def add(self, server: Server, message: Message, reply: Reply) -> None:
        """Add a gradient to the server's table, take its sender's step if that is pending, and reply."""
        table = server.state(GradientTable)
        worker = message.sender
        table.add(worker, message.row)
        server.use_up(message)
        if worker in table.due:
            table.step(worker, self.gradient_scale)
            server.answer(worker, reply)
        else:
            reply(size_bytes=1)


class GradientTable:
    """The gradient tables of the current and the next round, which share one row per worker.

    Attributes:
        due: The workers whose step in this round is pending.
        counts: The number of each worker's gradients since its last step.
        stepping: The row with (1/M) Σ ḡ_m of the complete table.
        filling: The corresponding row of the incomplete table.
        unused: The senders of the gradients in `stepping` that no step has used yet.
    """

    def __init__(self, server: Server):
        self.server = server
        self.means = [server.draft() for _ in server.known]
        self.stepping = server.draft()
        self.filling = server.draft()
        self.due: set[int] = set()
        self.counts: Counter[int] = Counter()
        self.unused: list[int] = []

    def add(self, worker: int, gradient: int) -> None:
        """Add a gradient to the mean of a worker. If that completes the table, the steps of all workers become due."""
        self.counts[worker] += 1
        share = 1 / self.counts[worker]
        mean = self.means[worker]
        workers = len(self.means)
        total = self.stepping if worker in self.due else self.filling
        self.server.combine(total, (1.0, total), (share / workers, gradient), (-share / workers, mean))
        self.server.combine(mean, (1 - share, mean), (share, gradient))
        if worker in self.due:
            self.unused.append(worker)
        elif not self.due and len(self.counts) == workers:
            self.due = set(self.counts)
            self.unused = list(self.counts.elements())
            self.stepping, self.filling = self.filling, self.stepping
            self.server.combine(self.filling)

    def step(self, worker: int, scale: float) -> None:
        """Take the server step for a worker, and reset its mean for the next round."""
        self.server.step_along_row(self.stepping, scale, self.unused)
        self.server.combine(self.means[worker])
        self.unused = []
        self.due.remove(worker)
        del self.counts[worker]
