"""Gossip on vectors: one round of Σ_j W_ij v_j."""

from __future__ import annotations

from collections.abc import Collection, Generator, Sequence
from functools import cached_property
from typing import Any, Protocol, cast

import simpy

from ...errors import AlgorithmError
from ..network.message import Message
from ..state.call_sites import Call
from ..vectors.values import Scalar, Vector, as_value, as_vector
from .gradients import WithGradients
from .mailbox import checked_size


class RowCompression(Protocol):
    """A compression of `gossim.algorithms`."""

    def compress(self, w: Any, row: int) -> None: ...

    def sent_bytes(self, w: Any) -> int: ...


class Gossiping(WithGradients):
    """The part of a worker that averages values with its neighbours. Their messages bypass its mailbox."""

    _averaged_at = -1  # the tick at which its last round of gossip or `all_mean` ended, if workers can fail

    @cached_property
    def _inbox(self) -> list[Message]:
        return []

    def compress(self, vector: Vector, compression: RowCompression) -> Vector:
        """Return Q(v) for a compression, such as the field `compression` of a `Compressing` algorithm.

        If the result is sent as it is, it has its compressed size.
        """
        leases = self.context.leases
        row = self._copy_of(as_vector(vector, "`w.compress`", leases))
        compression.compress(self, row)
        size_bytes = compression.sent_bytes(self)
        compressed = Vector.stored_in(leases.adopt(row))
        compressed.size_bytes = size_bytes if size_bytes < self.context.message_bytes else None
        return compressed

    def gossip(
        self, value: Any, *more: Any, timeout_s: float | None = None, size_bytes: int | None = None
    ) -> Generator[simpy.Event, Any, Any]:
        """Exchange a value with the neighbours, and return Σ_j W_ij v_j. Use `yield from`.

        The worker waits for the message of each neighbour in this round, and then increments `round`. If a message is
        lost, or its sender is down or has finished, its weight goes to the worker's own value.

        Args:
            value: A vector, a scalar or a number.
            *more: Further values, which travel in the same message. The result is then a tuple.
            timeout_s: The worker notices a lost message or a failed neighbour at a multiple of this time. With None, it
                notices without delay.
            size_bytes: The total size of a message. Defaults to the sum of the sizes of the values.
        """
        values = [as_value(self.context.leases, item) for item in (value, *more)]
        size_bytes = None if size_bytes is None else checked_size(size_bytes)
        if self.alone:
            self.round += 1
            return tuple(values) if more else values[0]
        yield from self._finish_losses()
        timeout_s = (timeout_s or 0.0) if self.context.may_miss_messages else None
        sites = self.context.call_sites
        call = None if sites is None else sites.here(self)
        while True:
            weights = self.weights()
            own_weight = self.context.topology.own_weight(self.index, self._round)
            self._tell_values(values, size_bytes, call)
            yield from self._wait_for_round(weights, timeout_s, is_exact=True)
            if (sites is not None or self.context.finished_workers) and weights:
                yield from self._pause_if_isolated(weights, size_bytes or sum(map(self.size_of, values)))
            messages = self._take_gossip(weights)
            self.round += 1
            if sites is None or call is None:
                break
            is_in_step = sites.is_in_step(call, [message.note for message in messages])
            messages = self._keep_matching(messages, call)
            if is_in_step:
                break
            for message in messages:
                self.discard(message)
        results = self._weighted_sums(values, messages, weights, own_weight)
        return tuple(results) if more else results[0]

    def _pause_if_isolated(self, senders: Collection[int], size_bytes: int) -> Generator[simpy.Event, Any, None]:
        """Wait for the time of a message if no sender is active, and the last round has ended at this instant too.

        A worker that only averages would otherwise keep simulated time from advancing.
        """
        clock = self.context.clock
        others = (self.peers.workers[sender] for sender in senders if sender != self.index)
        if self._averaged_at == clock.now and not any(other.takes_part and not other.finished for other in others):
            network = self.context.network
            latency_s = max(network.latency_s(sender, self.index) for sender in senders if sender != self.index)
            yield clock.wait(latency_s + size_bytes / network.rates(self.index).down)
        self._averaged_at = clock.now

    def _tell_values(self, values: Sequence[Vector | Scalar], size_bytes: int | None, call: Call | None) -> None:
        context = self.context
        leases = [value.lease() for value in values]
        rows = [lease.row for lease in leases]
        scalars = tuple([isinstance(value, Scalar) for value in values])
        if size_bytes is None:
            size_bytes = sum(map(self.size_of, values))
        self.told_round = self._round
        for peer in self.neighbours():
            copies = tuple(map(context.program.copy, rows))
            message = Message(self.index, peer, copies, None, context.clock.now, self._round, None, call, self, scalars)
            if self.corrupt:
                self.corrupt(copies)
            receiver: Any = self.peers.workers[peer]
            self._post(message, size_bytes, receiver, receiver._arrive)

    def _arrive(self, message: Message) -> None:
        assert message.round is not None
        self.rounds.land(message.sender, message.round)
        if not self.up or self.finished or message.round < self._round:
            self.context.network.lose(message)
            return
        self._inbox.append(message)
        self.in_hand[message] = None  # so that a crash loses it
        self.rounds.hear(message.sender, message.round)

    def _take_gossip(self, weights: dict[int, float]) -> list[Message]:
        """End the round, and return its messages, sorted by sender. Those of later rounds stay."""
        self.rounds.end()
        arrived = [message for message in self._inbox if message in self.in_hand]
        self._inbox.clear()
        taken = {}
        for message in arrived:
            if cast(int, message.round) > self._round:
                self._inbox.append(message)
            elif message.round == self._round and message.sender in weights and message.sender not in taken:
                taken[message.sender] = message
            else:
                self.discard(message)
        return [taken[sender] for sender in sorted(taken)]

    def _keep_matching(self, messages: list[Message], call: Call) -> list[Message]:
        """Discard the messages that belong to another call of `gossip`, and return the others."""
        sites = self.context.call_sites
        assert sites is not None
        kept = []
        for message in messages:
            if sites.match(call, message.note):
                kept.append(message)
            else:
                self.discard(message)
        return kept

    def _weighted_sums(
        self, values: Sequence[Vector | Scalar], messages: list[Message], weights: dict[int, float], own_weight: float
    ) -> list[Vector | Scalar]:
        scalars = tuple([isinstance(value, Scalar) for value in values])
        for message in messages:
            if message.scalars != scalars:
                raise AlgorithmError(
                    f"worker {message.sender} has passed other kinds of values to this round of `w.gossip`: all "
                    "workers must make the same calls in the same order"
                )
        if len(messages) < len(weights):
            senders = {message.sender for message in messages}
            own_weight += sum(weight for sender, weight in weights.items() if sender not in senders)
        program = self.context.program
        results: list[Vector | Scalar] = []
        for place, value in enumerate(values):
            own = value.lease()
            received = [(weights[message.sender], message.rows[place]) for message in messages]
            row = program.rows.allocate()
            program.combine(row, [(own_weight, own.row), *received])
            lease = self.context.leases.adopt(row)
            results.append(Scalar.stored_in(lease) if scalars[place] else Vector.stored_in(lease))
        for message in messages:
            self.use_up(message)
        return results
