"""Base classes of collectives: all-reduce implementations with a cost and, optionally, a message schedule."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

from pydantic import model_validator

from ...base.validation.fields import Frozen
from ...base.validation.violations import broken_at
from .message_rounds import Load, Round, loads


class Link(NamedTuple):
    """The parameters of the cost formulas: latency a, transfer time per byte b, and reduction time per byte g."""

    latency_s: float
    s_per_byte: float
    reduction_s_per_byte: float


class CollectiveCost(NamedTuple):
    """The duration of one all-reduce, and its messages and bytes summed over all workers."""

    seconds: float
    messages: int
    size_bytes: int

    def __add__(self, other: Any) -> CollectiveCost:
        """Return the cost of running both operations in sequence."""
        return CollectiveCost(*(mine + theirs for mine, theirs in zip(self, other, strict=True)))


NOTHING = CollectiveCost(0.0, 0, 0)


class Collective(Frozen):
    """An all-reduce implementation, which gives every worker the sum of all workers' vectors.

    In the methods, p is the number of participating workers (members) and n is the vector size in bytes.
    """

    name: str

    def cost(self, workers: int, size_bytes: int, link: Link) -> CollectiveCost:
        """Return the cost of one operation on a vector of `size_bytes`. It is 0 for one worker."""
        return self.multi_worker_cost(workers, size_bytes, link) if workers > 1 else NOTHING

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        raise NotImplementedError

    def latency_s(self, ring: Sequence[float]) -> float:
        """Return the latency a for the formula, given the latency from each member of the ring to the next.

        This is the mean, because the data passes over every link of the ring.
        """
        return sum(ring) / len(ring)

    def connections(self, p: int) -> int:
        """Return how many connections are first used in sequence. Each can add the delay of an idle connection."""
        return 1

    def parallel_connections(self, p: int) -> int:
        """Return over how many connections the busiest node sends at the same time. Each has its own TCP window."""
        return 1

    def rounds(self, p: int, n: int) -> list[Round] | None:
        """Return the messages among p > 1 members, round by round, or None if only a formula is known."""
        return None

    def loads(self, p: int, n: int) -> list[Load]:
        """Return the bytes that each of p members sends and receives. The default is the traffic of a ring."""
        return [Load(2 * (p - 1) / p * n, 2 * (p - 1) / p * n)] * p

    @property
    def depends_on_links(self) -> bool:
        """Whether the network bandwidth limits the collective."""
        return True

    @property
    def sends(self) -> bool:
        """Whether its messages are sent over the simulated links."""
        return False

    @property
    def in_front(self) -> bool:
        """Whether the collective starts with a barrier, that is, for all workers when the last one arrives."""
        return True

    @property
    def at_once(self) -> int:
        """The number of all-reduces, on different buckets, that a worker can run concurrently."""
        return 1

    @property
    def servers(self) -> int:
        """The number of server nodes that the collective needs. They are numbered after the workers."""
        return 0


class MessageCollective(Collective):
    """A collective whose messages can share the simulated links with all other traffic (`events: true`).

    Attributes:
        events: Whether gossim simulates each message of the all-reduce. These messages then compete with all other
            traffic. If false, the duration comes from a formula.
        barrier: Whether all workers start and finish the collective together. Without the barrier, each worker starts
            as soon as it is ready, and continues once it has the sum. Turning off the barrier needs `events: true`.
    """

    events: bool = False
    barrier: bool = True

    @model_validator(mode="after")
    def _require_events_without_barrier(self) -> MessageCollective:
        if not self.barrier and not self.events:
            raise broken_at(
                ("barrier",), False, "needs `events: true`: a cost formula assumes that all workers start together"
            )
        return self

    def loads(self, p: int, n: int) -> list[Load]:
        return loads(self.rounds(p, n) or (), p)

    @property
    def sends(self) -> bool:
        return self.events

    @property
    def in_front(self) -> bool:
        return self.barrier


def ring_cost(p: int, n: int, link: Link) -> CollectiveCost:
    a, b, g = link
    seconds = 2 * (p - 1) * a + (p - 1) / p * n * (2 * b + g)
    return CollectiveCost(seconds, 2 * (p - 1) * p, 2 * (p - 1) * n)
