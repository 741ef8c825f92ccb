"""Find out whether failed workers have split the topology into parts that cannot reach each other."""

from __future__ import annotations

from collections.abc import Collection

from ...cluster.topology import Complete
from ...cluster.topology.base import Topology, parts

MAX_ROUNDS = 64
"""A changing topology counts as split if the links of this many rounds together do not connect the workers."""


def parts_without(topology: Topology, down: Collection[int]) -> int:
    """Return the number of parts that the other workers form, or 1 if the topology was not connected before either."""
    if not 0 < len(down) < topology.workers or isinstance(topology.settings, Complete):
        return 1
    import networkx as nx  # slow to import

    links = nx.empty_graph(topology.workers, nx.DiGraph)
    survivors = nx.restricted_view(links, down, [])
    for phase in dict.fromkeys(map(topology.phase, range(MAX_ROUNDS))):
        for worker in range(topology.workers):
            links.add_edges_from((worker, peer) for peer in topology.neighbours(worker, phase))
        if parts(survivors) == 1:
            return 1
    return parts(survivors) if parts(links) == 1 else 1
