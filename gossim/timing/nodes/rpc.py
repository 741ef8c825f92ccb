"""Remote calls: a worker sends a request to a node, where a method of the algorithm handles it.

`w.ask(peer, "average", [w.x])` sends x to `peer`. When it arrives, the algorithm's method `average` is called with the
receiving node:

    def average(self, other, message, reply):
        reply(other.x)
        other.x = (other.x + message.vectors[0]) / 2

The handler sees only the message, not the requesting node, so that node can also be in another process.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from types import GeneratorType
from typing import Any, cast

import simpy

from ...base.errors import RunError, did_you_mean
from ..core.detector import Heartbeats
from ..inspection.code import handler_names
from ..network.message import Message
from ..state.protocols import DistributedAlgorithm
from ..vectors.values import Value
from .node import Node
from .pending import PendingGradient
from .rounds import Rounds
from .traits import Trait, traits

Reply = Callable[..., None]
"""The function `reply(*values, alpha=None, version=None, size_bytes=None, note=None)` that a handler receives."""

Answer = Callable[[Any, Message | None, Reply], object]
"""A request handler. It receives the node, the message (None if no data were sent), and the reply function."""


def handler_for(algorithm: DistributedAlgorithm, question: str) -> Answer:
    """Return the algorithm's method `question`. Raises RunError, with the nearest name, if there is no such handler."""
    if question not in handler_names(type(algorithm)):
        near = did_you_mean(question, handler_names(type(algorithm)))
        raise RunError(
            f"the algorithm '{algorithm.name}' has no method {question}(self, node, message, reply) for w.ask{near}"
        )
    answer: Answer = getattr(algorithm, question)
    return answer


class Asking(Rounds):
    """The part of a worker that sends requests to other nodes and waits for their replies."""

    request: Request | None = None  # the last one that it has sent, until a reply of vectors has arrived in time
    was_answered = False  # whether its last request has got a reply

    @traits(Trait.CHECKED | Trait.OPTIONAL_EVENT)
    def ask(
        self,
        peer: int,
        question: str,
        rows: Sequence[Any] | Value = (),
        timeout_s: float | None = None,
        reliable: bool = False,
        by_lot: bool = True,
        version: int | None = None,
        meanwhile: bool = False,
        size_bytes: int | None = None,
        note: Any = None,
    ) -> simpy.Event:
        """Send a request to a node. Use `yield` to wait for the reply.

        The argument `question` names a method of your algorithm, the request handler. gossim calls the handler as soon
        as the request arrives, even if the receiving node is computing. The handler gets three arguments: the receiving
        node, the message, and a function `reply`. The message is None if the request carries no data. The handler
        answers by calling `reply`, either immediately or later. It may be a generator. A request without data takes
        only the latency of the link.

        Args:
            peer: The index of a worker or of the server.
            question: The name of the handler, a method `(self, node, message, reply)` of the algorithm.
            rows: The vectors, scalars or numbers to send.
            timeout_s: The maximum time to wait for the reply. With None, there is no limit. If the scenario has
                `heartbeat_timeout_s`, the wait for a worker also ends when its outage is detected or is over.
            reliable: Whether lost messages are retransmitted. A reliable request also detects that `peer` has failed,
                and then returns None immediately. An unreliable request to a failed peer simply gets no reply.
            by_lot: Whether requests that reach `peer` simultaneously are served in random order. Otherwise, they are
                served in the order in which they were sent, which can favour workers with low indices.
            version: A version number to attach to the request. It says which of the server's models the worker used to
                compute the data.
            meanwhile: Pass true if the worker computes while the request is under way. The results then do not count
                that time as waiting.
            size_bytes: The total size of the request. Defaults to the sum of the sizes of the values.
            note: Metadata to send with the values. It does not add to the size of the message.

        Returns:
            An event whose value is the reply (a `Message`), or None after `timeout_s`. A late reply goes to the
            mailbox.

        Raises:
            RunError: If the algorithm has no such method.
        """
        answer = handler_for(self.context.algorithm, question)
        is_monitored = self.context.detector.is_on and not reliable and peer < len(self.peers.workers)
        request_type = MonitoredRequest if is_monitored else Request
        request = request_type(self, cast(Node, self.peers.node(peer)), answer, reliable, by_lot)
        return self._send_request(request, rows, timeout_s, version, meanwhile, size_bytes, note)

    def _record_report(self) -> None:
        """Record that the worker sends vectors with a request, so that a server has its work so far."""

    def _send_request(
        self,
        request: Request,
        rows: Sequence[Any] | Value,
        timeout_s: float | None,
        version: int | None,
        meanwhile: bool,
        size_bytes: int | None,
        note: Any,
    ) -> simpy.Event:
        if self.was_answered:
            self.was_answered = False
            self.activity.progress()
        if not meanwhile:
            self.activity.enter("waiting")

        peer = request.node.index
        reliable = request.reliable
        self.request = request
        network = self.context.network
        rows = [rows] if isinstance(rows, Value) else rows
        if rows:
            self._record_report()
            message = self._pack(peer, *rows, version=version, note=note)
            size = self._total_bytes(message) if size_bytes is None else size_bytes
            self.transmit(message, size, request.reach, reliable, request.close)
        else:
            network.transfer(self.index, peer, 0, lambda: request.reach(None), request.close, reliable)

        if timeout_s is not None:
            self.context.clock.at_deadline(timeout_s, request.expire)
        return request.answered

    def answered(self, asked: simpy.Event, computed: PendingGradient) -> Generator[simpy.Event, Any, Message | None]:
        """Wait for the reply to a request while a gradient is being computed. Use `yield from`.

        Args:
            asked: The event that `ask` returned.
            computed: The result of `compute_gradient(wait=False)`. Once that gradient is finished, the worker is idle
                until the reply arrives.

        Returns:
            The reply, or None if the request timed out.
        """
        yield asked | computed.event
        if not asked.triggered:
            self.activity.enter("waiting")
        return (yield asked)

    def pull(self, peer: int, timeout_s: float | None = None) -> simpy.Event:
        """Request a peer's x and half of its α. Use `yield`.

        The peer answers through the method `give_half`, which every algorithm inherits.

        Args:
            peer: The index of a worker.
            timeout_s: As in `ask`.

        Returns:
            An event whose value is the reply (a `Message`), or None after `timeout_s`. A late reply goes to the
            mailbox.
        """
        return self.ask(peer, "give_half", timeout_s=timeout_s)


class Request:
    """A request from one node to another, and its reply.

    Attributes:
        answered: The event that the reply has arrived, or that the asker has stopped waiting for it.
        is_open: Whether a reply may still arrive, even if it is late.
        received: The reply, once it has arrived.
    """

    __slots__ = ("answer", "answered", "asker", "by_lot", "is_open", "node", "received", "reliable", "sent")

    def __init__(self, asker: Asking, node: Node, answer: Answer, reliable: bool, by_lot: bool):
        self.asker = asker
        self.node = node
        self.answer = answer
        self.reliable = reliable
        self.by_lot = by_lot
        self.sent = asker.context.clock.now
        self.answered = asker.context.clock.event()
        self.is_open = True
        self.received: Message | None = None

    def reach(self, message: Message | None) -> None:
        """Deliver the request. With `by_lot`, simultaneous requests are served in random order."""
        if self.by_lot:
            self.asker.context.turns.serve(self.node.index, self.sent, lambda: self.attend(message))
        else:
            self.attend(message)

    def attend(self, message: Message | None) -> None:
        """Run the handler, or fail the request if the node is down or recovering."""
        if self.node.takes_part:
            if message is not None and message.scalars is not None:
                self.node.open(message)
            self.node.before_handler()
            handling = self.answer(self.node, message, self.reply)
            if isinstance(handling, GeneratorType):
                self.node.run_handler(handling, self.fail)
            return
        if message is not None:
            self.asker.context.network.lose(message)
        self.fail()

    def reply(
        self,
        *values: Any,
        alpha: Any = None,
        version: int | None = None,
        size_bytes: int | None = None,
        note: Any = None,
    ) -> None:
        """Send `values` to the requester. `size_bytes` is the size of each, or the total if there are none."""
        asker = self.asker
        message = self.node._pack(asker.index, *values, alpha=alpha, version=version, note=note)
        size = asker._total_bytes(message, size_bytes) if values else (size_bytes or 0)
        self.node.transmit(message, size, self.arrive, self.reliable, self.fail)

    def arrive(self, answer: Message) -> None:
        """Deliver the reply to the requester."""
        self.received = answer
        self.close()
        is_last = self.asker.request is self
        self.asker.was_answered |= is_last

        if self.answered.triggered and self.reliable:
            self.asker.context.network.lose(answer)
        elif self.answered.triggered:
            self.asker.take_in(answer)
        else:
            self.asker._hand_over(answer)
            self.answered.succeed(answer)
            if is_last and answer.values is not None:  # the request would keep its vectors alive
                self.asker.request = None

    def fail(self) -> None:
        """Handle a request that will get no reply. Only the sender of a reliable request is notified."""
        self.close()
        if self.reliable:
            self.expire()

    def close(self) -> None:
        """Record that nothing of this request is on its way any more."""
        self.is_open = False

    def expire(self) -> None:
        """Stop waiting for the reply."""
        if not self.answered.triggered:
            self.answered.succeed(None)


class MonitoredRequest(Request):
    """A request to a worker, which the failure detector ends if an outage keeps the reply from arriving."""

    __slots__ = ("attended_at", "detector")

    def __init__(self, asker: Asking, node: Node, answer: Answer, reliable: bool, by_lot: bool):
        super().__init__(asker, node, answer, reliable, by_lot)
        assert isinstance(asker.context.detector, Heartbeats)
        self.detector = asker.context.detector
        self.attended_at: int | None = None  # while the node owes a reply
        self.detector.listen(self.check)
        self.check()

    def attend(self, message: Message | None) -> None:
        self.attended_at = self.asker.context.clock.now
        super().attend(message)

    def reply(self, *values: Any, **options: Any) -> None:
        self.attended_at = None
        super().reply(*values, **options)

    def close(self) -> None:
        super().close()
        self.check()

    def check(self) -> None:
        """Stop waiting if the node is unreachable, or if an outage that is over has cost the reply."""
        link = self.asker.index, self.node.index
        if self.received is not None or self.answered.triggered:
            self.detector.stop_listening(self.check)
        elif self.detector.is_unreachable(*link) or (self._is_lost() and not self.detector.is_silent(*link)):
            self.expire()

    def _is_lost(self) -> bool:
        """Return whether an outage has cost the reply. Nobody notices a message that is lost at random."""
        if self.attended_at is None:
            return not self.is_open and self.detector.was_silent(self.asker.index, self.node.index, self.sent)
        crashed_at = cast(Asking, self.node).crashed_at
        return not self.is_open or (crashed_at is not None and crashed_at >= self.attended_at)

    def expire(self) -> None:
        self.detector.stop_listening(self.check)
        super().expire()
