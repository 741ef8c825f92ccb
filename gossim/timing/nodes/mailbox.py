"""The mailbox of a worker or a server, and messages of vectors."""

from __future__ import annotations

from numbers import Integral, Real
from typing import Any, cast

import simpy

from ...base.errors import AlgorithmError
from ...base.limits import MESSAGE_BYTES
from ..network.message import Message
from ..vectors.values import Value, Vector, as_value
from .traits import Trait, traits
from .valued import Valued


class Mailbox(Valued):
    """The part of a node that sends messages without waiting, and collects those that arrive."""

    has_process = True  # whether any code of the algorithm could look into the mailbox
    mailbox: list[Message] | tuple[()] = ()
    _news: simpy.Event | None = None

    @traits(Trait.INSTANT)
    def send(
        self,
        peer: int,
        *values: Any,
        alpha: Any = None,
        size_bytes: int | None = None,
        note: Any = None,
        reliable: bool = False,
        round: int | None = None,
    ) -> None:
        """Send vectors and scalars in one message, without waiting. The peer gets them as `message.vectors`.

        Args:
            peer: The index of a worker or of the server. It need not be a neighbour in the topology.
            *values: Vectors, scalars or numbers. A number arrives as a scalar.
            alpha: The mixing weight that the message carries, if the algorithm is `weighted`. The peer gets it as
                `message.alpha`. The caller must subtract this weight from `w.alpha`.
            size_bytes: The total size of the message. Defaults to the sum of the sizes of the values.
            note: Any Python value, which the peer gets as `message.note`. It does not add to the size.
            reliable: Whether the message is retransmitted if the network loses it.
            round: The round to which the message belongs, if the peer waits for it with `mix` or `gather`.
        """
        if isinstance(note, Value):
            raise AlgorithmError(
                "a `note` has no size, so it cannot carry a vector or a scalar: send it like the others"
            )
        if alpha is not None and not self.context.algorithm.weighted:
            raise AlgorithmError("a message can carry `alpha` only if the algorithm's class sets `weighted = True`")
        if not (alpha is None or type(alpha) is float or isinstance(alpha, Real)):
            raise AlgorithmError(f"alpha = {alpha!r:.60}: must be a Python number, such as `w.alpha / 2`")
        if reliable and round is not None:
            raise AlgorithmError("a message of a `round` cannot be `reliable`; set network.resend instead")

        context = self.context
        receiver = self._receiver(peer)
        if len(values) == 1 and type(values[0]) is Vector and values[0].leases is context.leases:  # the common case
            rows = (self._copy_to_row(values[0]),)
            now = context.clock.now
            message = Message(self.index, receiver.index, rows, alpha, now, round, None, note, self, (False,))
            message.size_bytes = self.size_of(values[0])
            self._prepare(message)
        else:
            message = Message(self.index, receiver.index, (), alpha, context.clock.now, round, None, note, self)
            self._put_values(message, [as_value(context.leases, value) for value in values])
            self._prepare(message)

        size_bytes = self._total_bytes(message) if size_bytes is None else checked_size(size_bytes)
        if round is not None:
            self._send_in_round(message, size_bytes, receiver)
        elif receiver is self:
            context.network.in_flight[message] = None
            self.take_in(message)
        else:
            self.transmit(message, size_bytes, receiver.take_in, reliable)

    def _send_in_round(self, message: Message, size_bytes: int, receiver: Mailbox) -> None:
        raise AlgorithmError("only a worker can send a message of a `round`")

    def _no_peer_hint(self) -> str:
        cause = "the worker has no neighbour"
        if self.context.detector.has_outage:
            cause = "the failure detector (heartbeat_timeout_s) finds all neighbours unreachable"
        return f": `w.random_peer()` returns None if {cause}; write `if (peer := w.random_peer()) is not None:`"

    def _receiver(self, peer: object) -> Mailbox:
        """Return the node with the index `peer`. Raises AlgorithmError if it cannot receive a message."""
        workers = self.peers.workers
        if type(peer) is int and 0 <= peer < len(workers):
            return cast(Mailbox, workers[peer])

        count = len(workers) + len(self.peers.servers)
        if not (isinstance(peer, Integral) and 0 <= int(peer) < count):
            hint = self._no_peer_hint() if peer is None else ""
            raise AlgorithmError(f"the peer must be an index from 0 to {count - 1}, but is {peer!r:.60}{hint}")
        receiver = cast(Mailbox, self.peers.node(int(peer)))
        if not receiver.has_process:
            raise AlgorithmError(
                "the server reads no mailbox: define the generator `serve(self, server)`, or use `w.ask`"
            )
        return receiver

    @traits(Trait.CHECKED)
    def receive(self) -> list[Message]:
        """Return the messages that have arrived since the last call, in order of arrival."""
        arrived = self.mailbox
        if not arrived:
            return []
        self.mailbox = ()
        return self._hand_over_all(arrived)

    def _hand_over_all(self, messages: list[Message]) -> list[Message]:
        for message in messages:
            self._hand_over(message)
        return messages

    def news(self) -> simpy.Event:
        """Return an event that fires as soon as the mailbox holds a message. Use `yield`."""
        if self._news is None or self._news.triggered:
            self._news = self.context.clock.event()
        if self.mailbox and not self._news.triggered:
            self._news.succeed()
        return self._news

    @property
    def awaits_news(self) -> bool:
        """Whether the last event that `news` returned has not occurred yet."""
        return self._news is not None and not self._news.triggered

    def take_in(self, message: Message) -> None:
        """Put an arriving message into the mailbox. It is lost if the node is down.

        A worker that has finished keeps only the messages that carry weight.
        """
        if not self.up or (self.finished and message.alpha is None):
            self.context.network.lose(message)
        else:
            if self.mailbox:
                self.mailbox.append(message)
            else:
                self.mailbox = [message]
            self.heard()
            if self._news is not None and not self._news.triggered:
                self._news.succeed()

        if message.round is not None:
            self._note_arrival(message, message.round)

    def _note_arrival(self, message: Message, number: int) -> None:
        """Called when a message of the round `number` has reached the node, even if that is down."""

    def heard(self) -> None:
        """Called when a message has arrived in the mailbox."""


def checked_size(size_bytes: object) -> int:
    """Return the size of a message as an integer. Raises AlgorithmError if it is invalid."""
    is_whole = isinstance(size_bytes, Integral) or (isinstance(size_bytes, float) and size_bytes.is_integer())
    size = int(cast(float, size_bytes)) if is_whole else -1
    if not 0 <= size <= MESSAGE_BYTES.maximum:
        raise AlgorithmError(f"size_bytes = {size_bytes!r:.60}: must be an integer from 0 to 2**40")
    return size
