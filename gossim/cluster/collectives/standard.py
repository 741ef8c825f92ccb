"""The duration and traffic of all-reduce implementations.

The formulas follow the α–β–γ cost model, with p workers, n bytes, the latency a, the transfer time b per byte, and the
reduction time g per byte. They assume that all links are equal. Otherwise, gossim adds up the durations of the
individual rounds of messages (`gossim.cluster.collectives.message_rounds.duration_s`).

Source, unless stated otherwise: Thakur, Rabenseifner, Gropp 2005 (doi:10.1177/1094342005051521).
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence
from typing import Annotated, Literal

from ...base.validation.chosen import ChosenBy
from ...base.validation.fields import Count
from .base import NOTHING, Collective, CollectiveCost, Link, MessageCollective, ring_cost
from .message_rounds import Load, Round, Sending, broadcast, exchange, fold_members, reduction, ring, side_by_side
from .nccl import Nccl
from .presets import Gloo, Measured

__all__ = [
    "COLLECTIVES",
    "AnyCollective",
    "Collective",
    "CollectiveCost",
    "Link",
    "RingCollective",
    "RingEvents",
    "RingGather",
]


class RingCollective(MessageCollective):
    """Ring all-reduce. Duration: 2(p−1)a + 2((p−1)/p)nb + ((p−1)/p)ng.

    In each of the 2(p−1) rounds, every worker forwards 1/p of the vector.
    Source: Patarasuk and Yuan 2009 (doi:10.1016/j.jpdc.2008.09.002).
    """

    name: Literal["ring"] = "ring"

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        return ring_cost(p, n, link)

    def rounds(self, p: int, n: int) -> list[Round]:
        return ring(range(p), n)

    def loads(self, p: int, n: int) -> list[Load]:
        return Collective.loads(self, p, n)  # equal for all members; avoids listing up to a million messages


class RingGather(MessageCollective):
    """Ring all-gather, in which every worker receives every vector: (p−1)(a + nb + ng).

    In each of the p−1 rounds, every worker forwards a whole vector. This replaces `ring` for compressed vectors, which
    cannot be summed in transit.
    """

    name: Literal["ring_gather"] = "ring_gather"

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        a, b, g = link
        return CollectiveCost((p - 1) * (a + n * (b + g)), p * (p - 1), p * (p - 1) * n)

    def rounds(self, p: int, n: int) -> list[Round]:
        passing = [Sending(rank, (rank + 1) % p, n, True, True) for rank in range(p)]
        return [passing] * (p - 1)

    def loads(self, p: int, n: int) -> list[Load]:
        return [Load((p - 1) * n, (p - 1) * n)] * p


class RingEvents(Collective):
    """A ring all-reduce whose 2(p−1) rounds of messages are sent over the simulated links.

    On a uniform network, it takes as long as `ring`. If some links are slower, the rounds can overlap, because each
    worker waits only for its predecessor in the ring. This collective is almost the same as `ring` with `events: true`.
    The only difference is that the time for summing is charged once at the end, instead of after each round.
    """

    name: Literal["ring_events"] = "ring_events"

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        return ring_cost(p, n, link)

    @property
    def sends(self) -> bool:
        return True


class Tree(MessageCollective):
    """Reduce the vectors along a binomial tree, and broadcast the result. Duration: ⌈log₂ p⌉ · (2a + 2nb + ng)."""

    name: Literal["tree"] = "tree"

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        a, b, g = link
        return CollectiveCost(math.ceil(math.log2(p)) * (2 * a + 2 * n * b + n * g), 2 * (p - 1), 2 * (p - 1) * n)

    def connections(self, p: int) -> int:
        return 2 * math.ceil(math.log2(p))

    def rounds(self, p: int, n: int) -> list[Round]:
        return [*reduction(range(p), n), *broadcast(range(p), n)]


def _non_power_of_two_cost(p: int, n: int, link: Link) -> CollectiveCost:
    """Return the additional cost if p is not a power of two.

    Each worker beyond the largest power of two sends its vector to a partner, which adds it to its local vector and
    returns the final sum at the end.
    """
    surplus = p - 2 ** int(math.log2(p))
    if not surplus:
        return NOTHING
    a, b, g = link
    return CollectiveCost(2 * a + 2 * n * b + n * g, 2 * surplus, 2 * surplus * n)


class RecursiveDoubling(MessageCollective):
    """Recursive doubling. Duration: log₂(p) · (a + nb + ng).

    If p is not a power of two, use the next lower power of two in this formula, and add 2a + 2nb + ng.
    """

    name: Literal["recursive_doubling"] = "recursive_doubling"

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        a, b, g = link
        rounds = int(math.log2(p))
        messages = rounds * 2**rounds
        return CollectiveCost(rounds * (a + n * b + n * g), messages, messages * n) + _non_power_of_two_cost(p, n, link)

    def connections(self, p: int) -> int:
        rounds = int(math.log2(p))
        return rounds + 2 * (p > 2**rounds)

    def rounds(self, p: int, n: int) -> list[Round]:
        def inside(power: int) -> list[Round]:
            return [exchange(power, 2**digit, n, True) for digit in range(int(math.log2(power)))]

        return fold_members(p, n, inside)


class Rabenseifner(MessageCollective):
    """A reduce-scatter by recursive halving, followed by an all-gather by recursive doubling.

    Duration: 2a · log₂(p) + 2((p−1)/p)nb + ((p−1)/p)ng.

    If p is not a power of two, use the next lower power of two in this formula, and add 2a + 2nb + ng.
    """

    name: Literal["rabenseifner"] = "rabenseifner"

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        a, b, g = link
        rounds = int(math.log2(p))
        q = 2**rounds
        seconds = 2 * rounds * a + (q - 1) / q * n * (2 * b + g)
        return CollectiveCost(seconds, 2 * rounds * q, 2 * (q - 1) * n) + _non_power_of_two_cost(p, n, link)

    def connections(self, p: int) -> int:
        rounds = int(math.log2(p))
        return rounds + 2 * (p > 2**rounds)

    def rounds(self, p: int, n: int) -> list[Round]:
        def inside(power: int) -> list[Round]:
            halving = [(power >> number, n / 2**number) for number in range(1, int(math.log2(power)) + 1)]
            scatter = [exchange(power, distance, size, True) for distance, size in halving]
            return scatter + [exchange(power, distance, size, False) for distance, size in reversed(halving)]

        return fold_members(p, n, inside)


class Direct(MessageCollective):
    """Direct exchange. Duration: 2a + 2((p−1)/p)nb + ((p−1)/p)ng.

    The vector is cut into p slices, and each worker is responsible for one slice. The worker receives that slice from
    everyone, averages it, and sends the result to all others. The traffic is spread over all pairs of workers, so this
    is faster than a ring if individual connections are slow.
    Source: the butterfly all-reduce of hivemind; Ryabinin et al. 2021, arXiv:2103.03239.
    """

    name: Literal["direct"] = "direct"

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        a, b, g = link
        return CollectiveCost(2 * a + (p - 1) / p * n * (2 * b + g), 2 * p * (p - 1), 2 * (p - 1) * n)

    def parallel_connections(self, p: int) -> int:
        return p - 1

    def rounds(self, p: int, n: int) -> list[Round]:
        return [
            [Sending(*pair, n / p, adds, True) for pair in itertools.permutations(range(p), 2)]
            for adds in (True, False)
        ]

    def loads(self, p: int, n: int) -> list[Load]:
        return Collective.loads(self, p, n)


class OneHop(MessageCollective):
    """One hop. Duration: a + (p−1) · n · (b + g).

    Each worker sends its whole vector to all others, and sums what it receives. This collective incurs the latency only
    once, so it is the fastest if latency dominates. However, it sends p/2 times as many bytes as a ring.
    """

    name: Literal["one_hop"] = "one_hop"

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        a, b, g = link
        return CollectiveCost(a + (p - 1) * n * (b + g), p * (p - 1), p * (p - 1) * n)

    def latency_s(self, ring: Sequence[float]) -> float:
        return max(ring)

    def parallel_connections(self, p: int) -> int:
        return p - 1

    def rounds(self, p: int, n: int) -> list[Round]:
        return [[Sending(*pair, n, True, True) for pair in itertools.permutations(range(p), 2)]]

    def loads(self, p: int, n: int) -> list[Load]:
        return [Load((p - 1) * n, (p - 1) * n)] * p


class ParameterServer(MessageCollective):
    """A separate server, whose single link carries all traffic. Duration: 2a + p · n · (2b + g).

    The server has the index p. If you specify latencies or bandwidths for each machine, include an entry for the
    server.
    Source: Li et al. 2014 ("Scaling distributed machine learning with the parameter server"). The formula is derived by
    counting the messages.
    """

    name: Literal["parameter_server"] = "parameter_server"

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        a, b, g = link
        return CollectiveCost(2 * a + p * n * (2 * b + g), 2 * p, 2 * p * n)

    def connections(self, p: int) -> int:
        return 2

    def parallel_connections(self, p: int) -> int:
        return p

    def rounds(self, p: int, n: int) -> list[Round]:
        return [
            [Sending(rank, p, n, True) for rank in range(p)],
            [Sending(p, rank, n, False) for rank in range(p)],
        ]

    @property
    def servers(self) -> int:
        return 1


class HierarchicalCollective(MessageCollective):
    """An all-reduce in three phases, for workers that form groups with fast internal links.

    First, each group runs a ring all-reduce. Second, one worker from each group takes part in a ring all-reduce between
    the groups. Third, these workers broadcast the result within their groups. With s workers in a group, the broadcast
    takes ⌈log₂ s⌉ · (a + nb). The durations of the three phases add up. This collective can beat `ring` if the links
    within groups are much faster than those between groups. Specify such links with `bandwidth_bytes_per_s: {regions:
    …}` or with a matrix.

    Attributes:
        group_size: The number s of consecutive workers in each group. The last group may be smaller.
    """

    name: Literal["hierarchical"] = "hierarchical"
    group_size: Count

    def multi_worker_cost(self, p: int, n: int, link: Link) -> CollectiveCost:
        size = min(self.group_size, p)
        groups = math.ceil(p / self.group_size)
        members = [size] * (p // size) + ([p % size] if p % size else [])
        inside = [RingCollective().cost(count, n, link) for count in members]
        if groups == 1:
            return inside[0]
        rounds = math.ceil(math.log2(size))
        return CollectiveCost(
            max(cost.seconds for cost in inside) + rounds * (link.latency_s + n * link.s_per_byte),
            sum(cost.messages for cost in inside) + p - groups,
            sum(cost.size_bytes for cost in inside) + (p - groups) * n,
        ) + RingCollective().cost(groups, n, link)

    def connections(self, p: int) -> int:
        size = min(self.group_size, p)
        return (size > 1) + (p > size) * (1 + math.ceil(math.log2(size)))

    def rounds(self, p: int, n: int) -> list[Round]:
        groups = [range(first, min(first + self.group_size, p)) for first in range(0, p, self.group_size)]
        inside = side_by_side(ring(group, n) for group in groups)
        if len(groups) == 1:
            return inside
        leaders = ring([group[0] for group in groups], n)
        return [*inside, *leaders, *side_by_side(broadcast(group, n) for group in groups)]


COLLECTIVES: dict[str, type[Collective]] = {
    "ring": RingCollective,
    "ring_events": RingEvents,
    "tree": Tree,
    "recursive_doubling": RecursiveDoubling,
    "rabenseifner": Rabenseifner,
    "direct": Direct,
    "one_hop": OneHop,
    "parameter_server": ParameterServer,
    "hierarchical": HierarchicalCollective,
    "gloo": Gloo,
    "nccl": Nccl,
    "measured": Measured,
}


AnyCollective = Annotated[Collective, ChosenBy("name", COLLECTIVES)]
