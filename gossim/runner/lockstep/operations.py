"""The functions of a lockstep program whose result differs between workers, or depends on several of them."""

from __future__ import annotations

from collections import defaultdict
from typing import Any, NamedTuple

import numpy as np

from ...cluster.topology import Topology


class OutOfStep(Exception):
    """A task cannot continue in lockstep. The message says why."""


class Sums(NamedTuple):
    """Weighted sums with equally many terms. `senders` and `weights` have the shape `(terms, len(receivers))`."""

    receivers: Any
    senders: Any
    weights: Any


class Mixing:
    """The sparse mixing matrix of a round. As in `Worker.gossip`, each sum starts with the worker's own value.

    Attributes:
        links: The sender and the receiver of each message.
        sums: The rows of the matrix, grouped by their number of terms.
    """

    def __init__(self, topology: Topology, phase: int):
        self.phase = phase
        workers = range(topology.workers)
        self.links = [(sender, receiver) for sender in workers for receiver in topology.neighbours(sender, phase)]
        rows = [topology.weights(worker, phase) for worker in workers]
        if sorted(self.links) != sorted((sender, worker) for worker in workers for sender in rows[worker]):
            raise OutOfStep("a link of the graph has no weight")
        by_degree = defaultdict(list)
        for worker in workers:
            terms = {worker: topology.own_weight(worker, phase), **dict(sorted(rows[worker].items()))}
            by_degree[len(terms)].append((worker, list(terms), list(terms.values())))
        self.sums = [
            Sums(*[np.array(column).T.copy() for column in zip(*group, strict=True)]) for group in by_degree.values()
        ]

    def __hash__(self) -> int:
        return self.phase  # the digest of a checkpoint must be the same in every process


class Mix(NamedTuple):
    """X ← WX."""

    mixing: Mixing


class Mean(NamedTuple):
    """Every worker gets the mean of all."""


class PerWorker(NamedTuple):
    """Each worker has its own function."""

    functions: tuple[Any, ...]
