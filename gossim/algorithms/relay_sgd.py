from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from typing import ClassVar, Literal, NamedTuple

from ..cluster.topology import Complete, Topology, WeightUse
from ..settings import Settings
from ..sim.nodes.worker import Worker
from ..sim.state.capabilities import Capability, declare
from ._base import Process
from ._compression import FragmentFunction
from ._families import BetweenExchanges, InRounds
from ._fragments import combine_by_fragment


class Relayed(NamedTuple):
    """A row with a sum of parameters, and for each tree the number of workers that are in the sum."""

    row: int
    counts: dict[int, int]


@declare(Capability.FAST)
class RelaySGD(BetweenExchanges, InRounds):
    """RelaySGD: sums are relayed along a spanning tree, so each worker averages delayed parameters from all workers.

        algorithm: {name: relay_sgd}

    Use it when the workers' data differ and each can have only a few neighbours; it needs a fixed, connected,
    undirected graph.

    Worker i sends each tree neighbour j a sum m_ij and a count c_ij:

        x_i ← x_i − η ∇L^i(x_i)
        m_ij = x_i + Σ_{k≠j} m_ki;  c_ij = 1 + Σ_{k≠j} c_ki    (from the previous round's messages)
        x_i ← (x_i + Σ_j m_ji)/(1 + Σ_j c_ji)                  (from this round's messages)

    In the first rounds, the parameters of distant workers have not arrived yet. With `start_rule: counts`, they are
    left out, as above. With `start_rule: initial`, the official default, the worker's own x⁰ stands in for each of
    them, so that the sum is always divided by M.

    On the `complete` topology, two binary trees each carry half of the vector, and the interior nodes of one are leaves
    of the other. On other topologies, the tree comes from a breadth-first search from worker 0. `mixing` is ignored.
    While a worker is down, the subtrees that it connects average separately. With `local_steps` H, workers send and
    average after every H-th step.

    Invariant: every x_j has the same weight in x_i, and is d − 1 rounds old if j is d hops away. The delays reduce the
    effective step size, so η should be larger than for `allreduce`. With one worker, this is plain SGD.
    Cost per step: 2(M − 1) parameter vectors over all workers. The size of the counts is ignored.
    Evidence: official code run. On a star and a chain, the iterates of both start rules match the relay of
    epfml/relaysgd (e1e332b).
    Differences: the official two trees carry the even and odd coordinates.
    Source: Vogels et al. 2021, arXiv:2110.04175.
    """

    undirected: ClassVar[bool] = True
    static: ClassVar[bool] = True
    uses_weights: ClassVar[WeightUse] = "none"
    composite_messages: ClassVar[str] = "sends sums over many workers"
    name: Literal["relay_sgd"] = "relay_sgd"
    start_rule: Literal["counts", "initial"] = "counts"

    def unfit(self, settings: Settings) -> str | None:
        if self.start_rule == "initial" and settings.faults and settings.workers > 1:
            return "start_rule = initial: would put x⁰ in place of every worker that is down; with faults, use counts"
        if self.start_rule == "initial" and settings.loses_messages:
            return "start_rule = initial: would put x⁰ in place of every lost sum; use counts, or network.resend"
        return super().unfit(settings)

    def unfit_topology(self, settings: Settings) -> str | None:
        topology = settings.topology
        if topology.is_directed:
            return f"the topology '{topology.name}' is directed, but sums are relayed in both directions"
        if not topology.is_static:
            return f"the topology '{topology.name}' changes from round to round, but relaying needs a fixed tree"
        return None

    def peers_each(self, settings: Settings) -> float:
        return min(settings.workers - 1, 4 if isinstance(settings.topology, Complete) else 2)

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        trees = neighbours_in_trees(w.context.topology, w.index)
        peers = sorted({peer for tree in trees for peer in tree})
        received: dict[int, Relayed] = {}
        initial = w.draft(w.row) if self.start_rule == "initial" else None
        while True:
            yield from w.local_steps(self.local_steps)
            for peer in peers:
                self._relay(w, peer, trees, [relayed for sender, relayed in received.items() if sender != peer])
            for relayed in received.values():
                w.drop(relayed.row)
            mixed = yield from w.mix(self.timeout_s, dict.fromkeys(peers, 1.0))
            received = {message.sender: Relayed(w.draft(message.row), message.note) for _, message in mixed}
            w.use_up_all(mixed)
            sums = [_rows_to_sum(w, tree, received.values()) for tree in range(len(trees))]
            means = {tree: _mean_terms(w, rows, count, initial) for tree, (rows, count) in enumerate(sums)}
            combine_by_fragment(w, w.row, len(trees), means)
            w.round += 1

    def _relay(self, w: Worker, peer: int, trees: list[list[int]], others: list[Relayed]) -> None:
        """Send a peer one message, with the sums of all trees in which it is a neighbour."""
        terms = {}
        counts = {}
        out = w.draft()
        for tree, neighbours in enumerate(trees):
            if peer in neighbours:
                rows, counts[tree] = _rows_to_sum(w, tree, others)
                terms[tree] = [(1.0, row) for row in rows]
        combine_by_fragment(w, out, len(trees), terms)
        self.compression.compress(w, out)
        size_bytes = sum(self.compression.sent_bytes(w, FragmentFunction(tree, len(trees))) for tree in terms)
        w.post(w.pack(peer, out, round=w.round, note=counts), size_bytes)
        w.drop(out)


def _rows_to_sum(w: Worker, tree: int, received: Iterable[Relayed]) -> tuple[list[int], int]:
    """Return the rows of x and of the sums received along a tree, and the number of workers in them."""
    along = [relayed for relayed in received if tree in relayed.counts]
    return [w.row, *(relayed.row for relayed in along)], 1 + sum(relayed.counts[tree] for relayed in along)


def _mean_terms(w: Worker, rows: list[int], count: int, initial: int | None) -> list[tuple[float, int]]:
    """Return the terms of the mean of `count` workers. The row `initial`, if given, stands in for the other workers."""
    if initial is None or count == w.workers:
        return [(1 / count, row) for row in rows]
    return [*((1 / w.workers, row) for row in rows), (1 - count / w.workers, initial)]


def neighbours_in_trees(topology: Topology, worker: int) -> list[list[int]]:
    """Return the neighbours of a worker in each tree."""
    if not isinstance(topology.settings, Complete):
        return [_spanning_tree(topology)[worker]]
    last = topology.workers - 1
    return [_in_binary_tree(worker, last), [last - other for other in _in_binary_tree(last - worker, last)]]


def _in_binary_tree(node: int, last: int) -> list[int]:
    return [other for other in (node // 2, 2 * node, 2 * node + 1) if other != node and other <= last]


@lru_cache(maxsize=1)
def _spanning_tree(topology: Topology) -> dict[int, list[int]]:
    tree: dict[int, list[int]] = {0: []}
    reached = [0]
    for worker in reached:
        for other in topology.neighbours(worker):
            if other not in tree:
                tree[worker].append(other)
                tree[other] = [worker]
                reached.append(other)
    return tree
