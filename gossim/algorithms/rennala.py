from __future__ import annotations

from typing import ClassVar, Literal

from pydantic import model_validator

from ..schema.fields import Count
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
class Rennala(WithErrorFeedback, WithServer):
    """Rennala SGD: a server averages the first B gradients computed at its current parameters, and discards stale ones.

        algorithm: {name: rennala, batch_gradients: 8}

    Use it when workers differ greatly in speed and no gradient may be stale; it needs a server, and is designed for IID
    data, because fast workers contribute more.

    Worker: send a gradient computed at the server's x^k, and receive the server's current x.
    Server: after B = `batch_gradients` gradients at x^k, from any workers, x^{k+1} ← x^k − (η/B) Σ g.

    - `stop: false`, as published: a worker finishes its gradient even if the server has since updated x.
    - `stop: true`: the server broadcasts x^{k+1} immediately, and the workers abandon their gradients and restart from
      it. This is K-batch synchronous SGD (arXiv:1803.01113).
    - `restart_rule: new`: the worker whose gradient completes a batch continues from x^{k+1}.
    - `restart_rule: old`, as in the published pseudocode: it continues from x^k, so its next gradient is discarded.

    Only gradients that the server uses count as steps. The learning rate schedule advances by one step per M gradients
    used. Losses are evaluated at the server's x. With one worker, this is SGD on means of B gradients, and the schedule
    counts its updates.

    Cost: one parameter vector in each direction per gradient; with `stop`, also one to each other worker every B
    gradients.
    Evidence: unchecked against a source. It follows third-party code that cannot be cited.
    Differences: the default `restart_rule: new` gave 9% more updates than the pseudocode in one case with B = 6.
    Source: Tyurin, Richtárik 2023, arXiv:2305.12387, algorithm 2.
    """

    one_rate: ClassVar[str] = OPTIMIZER_ON_SERVER
    name: Literal["rennala"] = "rennala"
    batch_gradients: Count
    stop: bool = False
    restart_rule: Literal["new", "old"] = "new"

    @model_validator(mode="after")
    def _stop_restarts_from_new(self) -> Rennala:
        if self.stop and self.restart_rule == "old":
            raise broken_at(("restart_rule",), "old", "needs stop: false, because stop sends the new x to every worker")
        return self

    def steps_counted_together(self) -> int:
        return self.batch_gradients

    def discards_by_design(self) -> bool:
        return True

    def worker(self, w: Worker) -> Process:
        total = w.draft()
        compress = Compressor(w, self, droppable=True)
        cycle = self.batch_gradients + (self.restart_rule == "old")  # the gradients of a single worker per update
        while True:
            gradient = w.gradient()
            if w.alone:
                yield w.compute()
                place = (w.gradients - 1) % cycle + 1
                if place <= self.batch_gradients:
                    w.combine(total, (1.0, total), (1 / self.batch_gradients, gradient))
                if place == self.batch_gradients:
                    w.step(w.draft(total))
                    w.combine(total)
                    for _ in range(self.batch_gradients - 1):
                        w.count_step()
            elif self.stop and not (yield from w.compute_unless_newer()):
                pass
            else:
                if not self.stop:
                    yield w.compute()
                compress(gradient)
                size_bytes = compress.size_bytes
                asked = w.ask(w.server(), "add", [gradient], self.timeout_s, version=w.version, size_bytes=size_bytes)
                answer = yield asked
                if answer and answer.note == "dropped":
                    compress.take_back()
                w.adopt(answer)
            w.give_back(gradient)

    def add(self, server: Server, message: Message, reply: Reply) -> None:
        """Buffer a gradient unless it is stale, take a step if the batch is complete, and reply."""
        worker = message.sender
        complete = False
        fresh = message.version == server.version
        if fresh:
            server.collect(message)
            complete = server.collected == self.batch_gradients
        else:
            server.discard(message)
        if complete and self.restart_rule == "new":
            server.step_along_collected()
        server.answer(worker, reply, note=None if fresh else "dropped")
        if complete and self.restart_rule == "old":
            server.step_along_collected()
        for other in server.known if complete and self.stop else ():
            if other != worker:
                server.send(other)
