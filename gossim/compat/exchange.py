"""Sending and averaging a worker's parameters, with optional quantization."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Any

from ..algorithms._aggregation import Aggregate
from ..sim.network.message import Message
from ..sim.nodes.worker import Worker
from ..sim.state.protocols import Process
from ..sim.vectors.values import Vector


class ParameterExchange:
    """Sends one worker's parameters and averages them with those of others, with optional quantization.

    Without `compression`, x is sent, and averaging is x_i ← Σ_j W_ij x_j. With it, Q(x) is sent, and x_i ← x_i + Σ_j
    W_ij (Q(x_j) − Q(x_i)). This also preserves the mean of all x, because the differences cancel.

    Args:
        w: The worker.
        algorithm: Its algorithm, which defines the compression.
    """

    def __init__(self, w: Worker, algorithm: Any):
        self.w = w
        self.compression = None if algorithm.compression.is_identity or w.alone else algorithm.compression
        self.size_bytes = None if self.compression is None else self.compression.sent_bytes(w)
        self.rounded: tuple[int, ...] = ()

    def sent(self, *rows: int) -> tuple[int, ...]:
        """Return the rows to send: `rows` themselves, or quantized copies that are valid until the next call."""
        if self.compression is None:
            return rows
        self.end()
        self.rounded = tuple(self.w.draft(row) for row in rows)
        for row in self.rounded:
            self.compression.compress(self.w, row)
        return self.rounded

    def end(self) -> None:
        """Release the quantized copies."""
        for row in self.rounded:
            self.w.drop(row)
        self.rounded = ()

    def push(self, peer: int) -> None:
        """Halve α and send (x, α), or (Q(x), α), to a peer."""
        (row,) = self.sent(self.w.row)
        self.w.push(peer, row, self.size_bytes)
        self.end()

    def spread(self, peers: Sequence[int], round: int) -> None:
        """Split α into equal parts: keep one, and send one with x, or Q(x), to each of `peers`."""
        (row,) = self.sent(self.w.row)
        self.w.spread(peers, round, row, self.size_bytes)
        self.end()

    def tell(self, *rows: int) -> None:
        """Send rows to all neighbours, as this worker's messages of the round."""
        self.w.tell(*self.sent(*rows), size_bytes=self.size_bytes)

    def average(self, row: int, mixed: Sequence[tuple[float, Message]], place: int = 0) -> None:
        """Average a row with those in messages. The row must have been sent before, at the same index `place`."""
        self.w.average(row, mixed, place, self.rounded[place] if self.rounded else None)

    def mix_in(self, timeout_s: float | None = None, weights: dict[int, float] | None = None) -> Process:
        """Average x with the parameters in this round's messages. Use `yield from`."""
        yield from self.w.mix_in(timeout_s, weights, self.rounded[0] if self.rounded else None)

    def gossip(self, *vectors: Vector) -> Generator[Any, Any, Any]:
        """Return the average of each vector with those of the neighbours, like `w.gossip`. Use `yield from`."""
        w = self.w
        if self.compression is None:
            return (yield from w.gossip(*vectors))
        sent = [w.compress(vector, self.compression) for vector in vectors]
        means = yield from w.gossip(*sent, size_bytes=len(sent) * self.compression.sent_bytes(w))
        if len(vectors) == 1:
            return vectors[0] + means - sent[0]
        return tuple(vector + mean - own for vector, mean, own in zip(vectors, means, sent, strict=True))

    def aggregate_in(self, aggregate: Aggregate, timeout_s: float | None = None) -> Process:
        """Replace x by a robust aggregate of x and the parameters in this round's messages. Use `yield from`."""
        w = self.w
        if mixed := (yield from w.mix(timeout_s)):
            received = [(weight, message.row) for weight, message in mixed]
            own = (1 - sum(weight for weight, _ in mixed), w.row)
            aggregate.write(w.context.program, w.row, [own, *received], centre=w.row)
        w.use_up_all(mixed)

    def brought(self) -> int:
        """Return a new row with x, or Q(x), to contribute to an average."""
        return self.w.draft(*self.sent(self.w.row))

    def take(self, mean: int) -> None:
        """Update x with the mean of the rows from `brought`, and release the row `mean`."""
        if self.rounded:
            self.w.combine(self.w.row, (1.0, self.w.row), (1.0, mean), (-1.0, self.rounded[0]))
            self.w.drop(mean)
        else:
            self.w.take(mean)
