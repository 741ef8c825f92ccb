"""Local steps, and a server to which they are sent."""

from __future__ import annotations

from typing import ClassVar

from ..schema.fields import Count
from ..sim.network.message import Message
from ..sim.nodes.rpc import Reply
from ..sim.nodes.server import Server
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compressing import Compressor
from ._families import WithServer


@declare(Capability.EPOCHS_BY_STEPS)
class LocalStepsWithServer(WithServer):
    """Takes `local_steps` from a server's x, sends the server their change or their result, and continues from its
    answer.

    The server may say in its answer how many steps the worker takes before it sends again. A worker that gets no answer
    in time continues from where it is. Steps are counted when the workers take them.
    """

    family: ClassVar[str] = "local steps"
    waits_for: ClassVar[str] = "the server, every few steps"
    sends_change: ClassVar[bool] = True
    local_steps: Count

    def worker(self, w: Worker) -> Process:
        start, compress, steps = w.draft(w.row), Compressor(w, self), self.local_steps
        while True:
            began_s = w.now_s
            yield from w.local_steps(steps)
            if w.alone:
                continue
            w.combine(start, *([(1.0, start), (-1.0, w.row)] if self.sends_change else [(1.0, w.row)]))
            compress(start)
            answer = yield w.ask(
                w.server(), "arrived", [start], self.timeout_s,
                version=w.version, size_bytes=compress.size_bytes, note=(w.now_s - began_s) / steps,
            )  # fmt: skip
            steps = w.accept(answer) or steps
            w.combine(start, (1.0, w.row))

    def arrived(self, server: Server, message: Message, reply: Reply) -> None:
        """Process a change or parameters on the server, and answer."""
        raise NotImplementedError
