"""Message schedules of collectives, round by round, and their duration on an otherwise idle network."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from itertools import product, zip_longest
from typing import NamedTuple

import numpy as np

from ..network.link_rates import End, LinkRates


class Sending(NamedTuple):
    """A message between two members of a collective, which are identified by their ranks in it, counted from 0.

    If `adds` is true, the receiver adds the payload to its local vector. An `early` message is sent as soon as the
    sender reaches the round. Any other message waits until the receiver has reached that round too, as in MPI's
    rendezvous protocol for large messages.
    """

    sender: int
    receiver: int
    size_bytes: float
    adds: bool
    early: bool = False


Round = Sequence[Sending]
"""A set of mutually independent messages. A member moves to the next round once it has sent its messages of this round
and has received and reduced those addressed to it.
"""


def ring(ranks: Sequence[int], size_bytes: float) -> list[Round]:
    """Return the 2(p−1) rounds of a ring, in each of which every member forwards 1/p of the vector to the next."""
    count = len(ranks)
    following = (*ranks[1:], ranks[0])
    adding, passing = (
        [Sending(m, n, size_bytes / count, adds, True) for m, n in zip(ranks, following, strict=True)]
        for adds in (True, False)
    )
    rounds: list[Round] = [adding] * (count - 1)
    return rounds + [passing] * (count - 1)


def reduction(ranks: Sequence[int], size_bytes: float) -> list[Round]:
    """Return the rounds of a binomial-tree reduction to the first member."""
    reach = [2**number for number in range(_ceil_log2(len(ranks)))]
    return [
        [Sending(ranks[first + step], ranks[first], size_bytes, True) for first in _subtree_roots(len(ranks), step)]
        for step in reach
    ]


def broadcast(ranks: Sequence[int], size_bytes: float) -> list[Round]:
    """Return the rounds of a binomial-tree broadcast from the first member."""
    return [
        [Sending(s.receiver, s.sender, size_bytes, False) for s in messages]
        for messages in reversed(reduction(ranks, size_bytes))
    ]


def _ceil_log2(count: int) -> int:
    return math.ceil(math.log2(count)) if count > 1 else 0


def _subtree_roots(count: int, step: int) -> range:
    return range(0, count - step, 2 * step)


def fold_members(count: int, size_bytes: float, inside: Callable[[int], list[Round]]) -> list[Round]:
    """Extend a schedule for a power of two, which `inside` returns, to any number of members.

    Each member beyond the largest power of two first sends its vector to a partner, which adds it to its local vector.
    At the end, the partner sends back the sum.
    """
    power = 2 ** int(math.log2(count))
    before = [Sending(rank, rank - power, size_bytes, True) for rank in range(power, count)]
    after = [Sending(rank - power, rank, size_bytes, False) for rank in range(power, count)]
    return [*([before] if before else []), *inside(power), *([after] if after else [])]


def exchange(power: int, distance: int, size_bytes: float, adds: bool) -> Round:
    """Return the round in which each member exchanges with the member whose rank differs in the bit `distance`."""
    return [Sending(rank, rank ^ distance, size_bytes, adds) for rank in range(power)]


def side_by_side(groups: Iterable[list[Round]]) -> list[Round]:
    """Merge the schedules of independent groups, so that their k-th rounds run concurrently."""
    merged: dict[tuple[int, ...], Round] = {}  # rings repeat their rounds
    rounds = []
    lists = list(groups)
    for concurrent in zip_longest(*lists, fillvalue=()):
        parts = tuple(map(id, concurrent))
        if parts not in merged:
            merged[parts] = [sending for messages in concurrent for sending in messages]
        rounds.append(merged[parts])
    return rounds


def bytes_by_pair(rounds: Sequence[Round]) -> dict[tuple[int, int], float]:
    """Return the total bytes that each (sender, receiver) pair of ranks transfers in these rounds.

    A round object that occurs repeatedly, as in a ring, is scanned only once.
    """
    by_id = {id(messages): messages for messages in rounds}
    totals: dict[tuple[int, int], float] = defaultdict(float)
    for number, times in Counter(map(id, rounds)).items():
        for sending in by_id[number]:
            totals[sending.sender, sending.receiver] += times * sending.size_bytes
    return totals


class Load(NamedTuple):
    """The bytes that one member sends and receives."""

    up: float
    down: float


def loads(rounds: Sequence[Round], count: int) -> list[Load]:
    """Return the bytes that each of the first `count` members sends and receives in these rounds."""
    up = defaultdict[int, float](float)
    down = defaultdict[int, float](float)
    for (sender, receiver), size_bytes in bytes_by_pair(rounds).items():
        up[sender] += size_bytes
        down[receiver] += size_bytes
    return [Load(up[rank], down[rank]) for rank in range(count)]


class Links(NamedTuple):
    """The network between the members of a collective.

    Attributes:
        latency_s: Maps a sender and a receiver to their latency, including the per-message overhead.
        rates: The rates of the links.
        reduction_s_per_byte: The reduction time per byte.
    """

    latency_s: Callable[[int, int], float]
    rates: LinkRates
    reduction_s_per_byte: float


def duration_s(rounds: Sequence[Round], nodes: Sequence[int], links: Links) -> float:
    """Return the duration of these rounds on the links that they use, if all members start at the same time.

    Messages of the same round share links equally. Messages of different rounds do not slow each other down.

    Args:
        rounds: The rounds of the collective.
        nodes: The node index of the member of each rank.
        links: The network between the members.
    """
    ready = np.zeros(len(nodes))
    known: dict[int, _Timed] = {}  # a ring has many rounds, but only two distinct ones
    for messages in rounds:
        if id(messages) not in known:
            known[id(messages)] = _round_timing(messages, nodes, links)
        senders, receivers, early, out_s, latency_s, added_s = known[id(messages)]
        begins = np.where(early, ready[senders], np.maximum(ready[senders], ready[receivers]))
        np.maximum.at(ready, senders, begins + out_s)
        np.maximum.at(ready, receivers, begins + out_s + latency_s)
        np.add.at(ready, receivers, added_s)
    return float(ready.max())


def all_to_all_s(nodes: Sequence[int], size_bytes: float, links: Links, group_of: Callable[[int], Hashable]) -> float:
    """Return `duration_s` for two rounds in which every member sends to all others, and only the first is reduced.

    Members of one group with the same upload and download rates are interchangeable, so each such kind is computed
    once. The floating-point operations are those of `duration_s`, and the results are equal.

    Args:
        nodes: The node index of each of at least two members.
        size_bytes: The size of one message.
        links: The network between the members.
        group_of: Maps a node to its group. The latency, the rate and the region uplinks of a pair may depend only on
            the groups of its nodes.
    """
    rates = links.rates
    peers = len(nodes) - 1
    groups = grouped(nodes, group_of)
    crossing = uplink_pairs(groups, rates)

    latency_s, pair_rate = np.zeros((2, len(groups), len(groups)))
    for row, column, sender, receiver, _ in group_pairs(groups):
        uplinks = (rates.capacity(end) / crossing[end] for end in rates.uplinks(sender, receiver))
        pair_rate[row, column] = min([rates.pair(sender, receiver), *uplinks])
        latency_s[row, column] = links.latency_s(sender, receiver)

    kinds = Counter((number, *rates.worker(node)) for number, group in enumerate(groups) for node in group)
    group, up, down = map(np.array, zip(*kinds, strict=True))
    ready = np.zeros(len(kinds))
    for added_s in (size_bytes * links.reduction_s_per_byte, 0.0):
        begins = ready.copy()
        for kind, count in enumerate(kinds.values()):
            receivers = np.flatnonzero((np.arange(len(kinds)) != kind) | (count > 1))
            pairs = group[kind], group[receivers]
            rate = np.minimum(np.minimum(up[kind], down[receivers]) / peers, pair_rate[pairs])
            sent = begins[kind] + size_bytes / rate
            ready[kind] = max(ready[kind], sent.max())
            ready[receivers] = np.maximum(ready[receivers], sent + latency_s[pairs])
        for _ in range(peers if added_s else 0):  # one by one, because a product would be rounded differently
            ready += added_s
    return float(ready.max())


def grouped(nodes: Iterable[int], group_of: Callable[[int], Hashable]) -> list[list[int]]:
    """Return the nodes of each group."""
    groups = defaultdict(list)
    for node in nodes:
        groups[group_of(node)].append(node)
    return list(groups.values())


def group_pairs(groups: Sequence[Sequence[int]]) -> Iterator[tuple[int, int, int, int, int]]:
    """Yield the indices of two groups, a sender in one and a receiver in the other, and the number of such pairs."""
    for (row, senders), (column, receivers) in product(enumerate(groups), repeat=2):
        if count := len(senders) * (len(receivers) - (row == column)):
            yield row, column, senders[0], receivers[-1], count


def uplink_pairs(groups: Sequence[Sequence[int]], rates: LinkRates) -> Counter[End]:
    """Return how many ordered pairs of these nodes use each region uplink."""
    counts = Counter[End]()
    for _, _, sender, receiver, count in group_pairs(groups):
        for end in rates.uplinks(sender, receiver):
            counts[end] += count
    return counts


class _Timed(NamedTuple):
    """The messages of a round as arrays, with the transmission time, latency and reduction time of each."""

    senders: np.ndarray
    receivers: np.ndarray
    early: np.ndarray
    out_s: np.ndarray
    latency_s: np.ndarray
    added_s: np.ndarray


def _round_timing(messages: Round, nodes: Sequence[int], links: Links) -> _Timed:
    shared = Counter(end for s in messages for end in _link_ends(s, nodes, links.rates))
    rates = [
        min(links.rates.capacity(end) / shared[end] for end in _link_ends(s, nodes, links.rates)) for s in messages
    ]
    return _Timed(
        np.array([s.sender for s in messages]),
        np.array([s.receiver for s in messages]),
        np.array([s.early for s in messages]),
        np.array([s.size_bytes / rate for s, rate in zip(messages, rates, strict=True)]),
        np.array([links.latency_s(nodes[s.sender], nodes[s.receiver]) for s in messages]),
        np.array([s.adds * s.size_bytes * links.reduction_s_per_byte for s in messages]),
    )


def _link_ends(sending: Sending, nodes: Sequence[int], rates: LinkRates) -> list[tuple[str, object]]:
    sender = nodes[sending.sender]
    receiver = nodes[sending.receiver]
    return [("up", sender), ("down", receiver), ("pair", (sender, receiver)), *rates.uplinks(sender, receiver)]
