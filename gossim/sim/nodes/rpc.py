"""Questions and answers: a worker asks a node, and a method of the algorithm answers.

`w.ask(peer, "average", [w.row])` sends a copy of x to `peer`. When it arrives, the algorithm's method `average` is
called with the node that was asked:

    def average(self, other, message, reply):
        reply(other.row)
        other.combine(other.row, (0.5, other.row), (0.5, message.row))
        other.use_up(message)

The method knows nothing of the node that asks but the message. So it does not matter where that node is.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Generator, Sequence
from functools import cache
from types import FunctionType
from typing import Any

import simpy

from ...errors import RunError, nearest
from ..network.message import Message
from ..state.protocols import Answering, DistributedAlgorithm
from .rounds import Rounds

Reply = Callable[..., None]
"""Sends copies of rows back to the node that asked, and weight with `alpha`."""

Answer = Callable[[Any, Message | None, Reply], None]
"""What a node does when it is asked. It is called with the node, the message (None without rows), and the reply."""


def handler_for(algorithm: DistributedAlgorithm, question: str) -> Answer:
    """Return the method that answers `question`. Raises RunError, with the nearest name, if it does not exist."""
    if question not in _handler_names(type(algorithm)):
        near = nearest(question, _handler_names(type(algorithm)))
        raise RunError(
            f"the algorithm '{algorithm.name}' has no method {question}(self, node, message, reply), as asked for{near}"
        )
    answer: Answer = getattr(algorithm, question)
    return answer


@cache
def _handler_names(kind: type) -> frozenset[str]:
    """Return the names of the public methods that take a node, a message and a reply."""
    return frozenset(name for name in dir(kind) if not name.startswith("_") and _is_handler(kind, name))


def _is_handler(kind: type, name: str) -> bool:
    method = inspect.getattr_static(kind, name)
    if not isinstance(method, FunctionType):
        return False
    try:
        inspect.signature(method).bind("self", "node", "message", "reply")
    except TypeError:
        return False
    return True


class Asking(Rounds):
    """Asks other nodes, and waits for their answers."""

    asked: simpy.Event | None = None

    def ask(
        self,
        peer: int,
        question: str,
        rows: Sequence[int] = (),
        timeout_s: float | None = None,
        reliable: bool = False,
        by_lot: bool = True,
        version: int | None = None,
        meanwhile: bool = False,
        size_bytes: int | None = None,
        note: Any = None,
    ) -> simpy.Event:
        """Ask a node, and wait for its answer. Use `yield`.

        When the request arrives, the algorithm's method `question` is called with the node that was asked, the message
        (None if there are no rows), and a function `reply`. The method must use up the message. It calls `reply` with
        the rows to send back, immediately or later. A request without rows takes the latency of the link. A node
        answers at the instant of arrival, whatever it is doing.

        Args:
            peer: The number of a worker, or of the server.
            question: The name of a method of the algorithm, `(self, node, message, reply)`.
            rows: The rows to send copies of.
            timeout_s: How long to wait. None: forever.
            reliable: Whether messages are sent until they arrive. If `peer` is down, or fails while it answers, a
                reliable request is answered with None at once, and an unreliable one gets no answer.
            by_lot: Whether requests that reach `peer` at the same tick are served in a random order
                (`tie_breaking`). If not, they are served in the order in which they were sent, which is only right
                if the order does not decide whose work counts.
            version: The version of a server's parameters from which the rows were computed.
            meanwhile: Whether the worker goes on computing, and does not count as waiting yet.
            size_bytes: The size of the rows, if these are not whole vectors.
            note: Plain values that go with the rows and take no bytes.

        Returns:
            An event whose value is the answer, a `Message`, or None after `timeout_s`. A later answer goes to the
            mailbox.

        Raises:
            RunError: If the algorithm has no such method.
        """
        if not meanwhile:
            self.activity.enter("waiting")
        answer = handler_for(self.context.algorithm, question)
        asked = _Request(self, self.peers.node(peer), answer, reliable, by_lot)
        self.asked = asked.answered
        network = self.context.network
        if rows:
            message = self.pack(peer, *rows, version=version, note=note)
            size = self._size(len(rows)) if size_bytes is None else size_bytes
            network.send(message, size, asked.reach, reliable)
        else:
            network.transfer(self.index, peer, 0, lambda: asked.reach(None), reliable=reliable)
        if timeout_s is not None:
            self.context.clock.at_deadline(timeout_s, asked.expire)
        return asked.answered

    def answered(self, asked: simpy.Event, computed: simpy.Event) -> Generator[simpy.Event, Any, Message | None]:
        """Wait for the answer to a question while a gradient is computed. To be yielded from.

        Args:
            asked: What `ask` returned.
            computed: What `compute` returned. After it, the worker is idle until the answer comes.

        Returns:
            The answer, or None if it has not come in time.
        """
        yield asked | computed
        if not asked.triggered:
            self.activity.enter("waiting")
        return (yield asked)

    def pull(self, peer: int, timeout_s: float | None = None) -> simpy.Event:
        """Ask a peer for its x and half of its α, using the algorithm's `give_half`. Use `yield`.

        Args:
            peer: The number of a worker.
            timeout_s: How long to wait. None: forever.

        Returns:
            An event whose value is the answer, a `Message`, or None after `timeout_s`. A later answer goes to the
            mailbox.
        """
        return self.ask(peer, "give_half", timeout_s=timeout_s)


class _Request:
    """A request between two nodes, and then its answer."""

    __slots__ = ("answer", "answered", "asker", "by_lot", "node", "reliable", "sent")

    def __init__(self, asker: Asking, node: Answering, answer: Answer, reliable: bool, by_lot: bool):
        self.asker, self.node, self.answer = asker, node, answer
        self.reliable, self.by_lot = reliable, by_lot
        self.sent = asker.context.clock.now
        self.answered = asker.context.clock.event()

    def reach(self, message: Message | None) -> None:
        """Deliver the request to the node, which serves it when it is its turn."""
        if self.by_lot:
            self.asker.context.turns.serve(self.node.index, self.sent, lambda: self.attend(message))
        else:
            self.attend(message)

    def attend(self, message: Message | None) -> None:
        if self.node.takes_part:
            self.answer(self.node, message, self.reply)
            return
        if message is not None:
            self.asker.context.network.lose(message)
        self.fail()

    def reply(
        self,
        *rows: int,
        alpha: Any = None,
        version: int | None = None,
        size_bytes: int | None = None,
        note: Any = None,
    ) -> None:
        """Send copies of `rows` back to the node that asked, each of `size_bytes`. Without rows, that is the total."""
        asker = self.asker
        message = self.node.pack(asker.index, *rows, alpha=alpha, version=version, note=note)
        size = asker._size(len(rows), size_bytes) if rows else size_bytes or 0
        asker.context.network.send(message, size, self.arrive, self.reliable, self.fail)

    def arrive(self, answer: Message) -> None:
        """Deliver the answer to the node that asked."""
        if self.answered.triggered and self.reliable:
            self.asker.context.network.lose(answer)
        elif self.answered.triggered:
            self.asker.take_in(answer)
        else:
            self.asker.in_hand[answer] = None
            self.answered.succeed(answer)

    def fail(self) -> None:
        """Say that there will be no answer. Only who asked reliably finds out."""
        if self.reliable:
            self.expire()

    def expire(self) -> None:
        """Stop waiting for an answer."""
        if not self.answered.triggered:
            self.answered.succeed(None)
