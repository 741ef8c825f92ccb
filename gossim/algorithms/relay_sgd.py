from __future__ import annotations

from typing import Literal

from gossim.algorithms import (
    Algorithm,
    Complete,
    Fragment,
    Message,
    NoCompression,
    Process,
    Quantization,
    Settings,
    Topology,
    Vector,
    Worker,
    computed_once,
)
from gossim.schema import Period, Timeout


class RelaySGD(Algorithm):
    """RelaySGD: sums are relayed along a spanning tree, so each worker averages delayed parameters from all workers.

        algorithm: {name: relay_sgd}

    Use it when the workers' data differ and each worker can have only a few neighbours. It needs a fixed, connected,
    undirected graph.

    Worker i sends each tree neighbour j a sum m_ij and a count c_ij:

        x_i ← x_i − η ∇L^i(x_i)
        m_ij = x_i + Σ_{k≠j} m_ki;  c_ij = 1 + Σ_{k≠j} c_ki    (from the previous round's messages)
        x_i ← (x_i + Σ_j m_ji)/(1 + Σ_j c_ji)                  (from this round's messages)

    In the first rounds, the parameters of distant workers have not arrived yet. With `start_rule: counts`, the average
    covers only the parameters that have arrived, as in the equations above. With `start_rule: initial`, a worker
    substitutes its own initial parameters for the missing ones, and always divides by M. The authors' code uses
    `initial` by default.

    On the `complete` topology, gossim uses two binary trees, each of which carries half of the parameters. A worker
    that is an interior node in one tree is a leaf in the other. On other topologies, the tree comes from a
    breadth-first search from worker 0. The topology's weights are ignored. If a worker fails, the tree falls into
    parts, and each part averages separately. With `local_steps: H`, workers send and average after every H-th step.

    Invariant: after the first rounds, each worker's average gives equal weights to all M workers. If worker j is d hops
    from worker i, the x_j in that average is d − 1 rounds old. The delays reduce the effective step size, so η should
    be larger than for `allreduce`. With one worker, this is plain SGD.
    Cost per step: 2(M − 1) parameter vectors over all workers. The counts c_ij add nothing to the simulated message
    size.
    Evidence: official code run. On a star and a chain, the iterates of both start rules match the relay of
    epfml/relaysgd (e1e332b).
    Differences: in the official code, one of the two trees carries the even coordinates, and the other carries the odd
    ones.
    Source: Vogels et al. 2021, arXiv:2110.04175.

    Attributes:
        start_rule: What a worker does in the first rounds, before the parameters of distant workers have arrived. With
            `counts`, it leaves them out. With `initial`, it uses its own initial parameters in their place.
    """

    family = "gossip"
    waits_for = "its neighbours"
    joins_every_round = True
    has_own_state = True
    sends_parameters = True
    undirected = True
    static = True
    composite_messages = "sends sums over many workers"

    name: Literal["relay_sgd"] = "relay_sgd"
    start_rule: Literal["counts", "initial"] = "counts"
    local_steps: Period = 1
    compression: Quantization = NoCompression()
    timeout_s: Timeout | None = None

    def worker(self, w: Worker) -> Process:
        if w.alone:
            yield from w.local_steps()
        trees = neighbours_in_trees(w.topology, w.index)
        peers = sorted({peer for tree in trees for peer in tree})
        received: list[Message] = []
        initial = w.x if self.start_rule == "initial" else None
        while True:
            yield from w.local_steps(self.local_steps)
            for peer in peers:
                self.relay(w, peer, trees, [message for message in received if message.sender != peer])
            received.clear()
            received += [message for _, message in (yield from w.mix(self.timeout_s, dict.fromkeys(peers, 1.0)))]
            means = {tree: _mean_along(w, tree, received, initial) for tree in range(len(trees))}
            w.x = _joined(w, means, len(trees))
            del means
            w.round += 1

    def relay(self, w: Worker, peer: int, trees: list[list[int]], others: list[Message]) -> None:
        """Send a peer one message, with the sums of all trees in which it is a neighbour. The note has their counts."""
        sums = {}
        counts = {}
        for tree, neighbours in enumerate(trees):
            if peer in neighbours:
                sums[tree], counts[tree] = _sum_along(w, tree, others)
        sent = w.compress(_joined(w, sums, len(trees)), self.compression)
        size_bytes = sum(self.compression.sent_bytes(w, Fragment(tree, len(trees))) for tree in sums)
        w.send(peer, sent, size_bytes=size_bytes, note=counts, round=w.round)

    def unfit(self, settings: Settings) -> str | None:
        if self.start_rule == "initial" and settings.faults and settings.workers > 1:
            return "start_rule = initial: would put x⁰ in place of every worker that is down; with faults, use counts"
        if self.start_rule == "initial" and settings.loses_messages:
            return "start_rule = initial: would put x⁰ in place of every lost sum; use counts, or network.resend"
        return None

    def peers_each(self, settings: Settings) -> float:
        return min(settings.workers - 1, 4 if isinstance(settings.topology, Complete) else 2)


def _sum_along(w: Worker, tree: int, received: list[Message]) -> tuple[Vector, int]:
    """Return x plus the sums that were received along a tree, and the number of workers in it."""
    along = [message for message in received if tree in message.note]
    return sum((message.vectors[0] for message in along), w.x), 1 + sum(message.note[tree] for message in along)


def _mean_along(w: Worker, tree: int, received: list[Message], initial: Vector | None) -> Vector:
    """Return the mean of the workers that have arrived along a tree. `initial`, if given, stands in for the others."""
    total, count = _sum_along(w, tree, received)
    mean: Vector = total / count if initial is None else (total + (w.workers - count) * initial) / w.workers
    return mean


def _joined(w: Worker, by_tree: dict[int, Vector], trees: int) -> Vector:
    """Return the vector that has the fragment of each tree from `by_tree`, and is 0 elsewhere."""
    return sum((w.compress(vector, part=Fragment(tree, trees)) for tree, vector in by_tree.items()), w.zeros())


def neighbours_in_trees(topology: Topology, worker: int) -> list[list[int]]:
    """Return the neighbours of a worker in each tree."""
    if not isinstance(topology.settings, Complete):
        return [list(computed_once(_spanning_tree, topology)[worker])]
    last = topology.workers - 1
    return [_in_binary_tree(worker, last), [last - other for other in _in_binary_tree(last - worker, last)]]


def _in_binary_tree(node: int, last: int) -> list[int]:
    return [other for other in (node // 2, 2 * node, 2 * node + 1) if other != node and other <= last]


def _spanning_tree(topology: Topology) -> tuple[tuple[int, ...], ...]:
    tree: dict[int, list[int]] = {0: []}
    reached = [0]
    for worker in reached:
        for other in topology.neighbours(worker):
            if other not in tree:
                tree[worker].append(other)
                tree[other] = [worker]
                reached.append(other)
    return tuple(tuple(tree[worker]) for worker in range(topology.workers))
