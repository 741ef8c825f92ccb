"""Communication topologies: which workers may send to each other, and with which weights neighbours are averaged.

Each topology has a settings class, which is the `topology` section of a scenario and is registered in `TOPOLOGIES`. Its
`build` method returns a `Topology`, which provides the neighbours, the graph and the mixing matrix of every round, and
the spectral gap. Throughout this package, M is the number of workers.
"""

from __future__ import annotations

from typing import Annotated

from ...schema.chosen import ChosenBy
from .base import Topology, TopologySettings
from .base_graph import BaseK
from .exponential import OnePeerExponential, StaticExponential
from .matchings import GRAPHS, Matchings
from .redrawn import RedrawnRegular
from .regular_graphs import Complete

__all__ = ["TOPOLOGIES", "AnyTopology", "Complete", "Topology", "TopologySettings"]

TOPOLOGIES: dict[str, type[TopologySettings]] = {
    **GRAPHS,
    "static_exponential": StaticExponential,
    "one_peer_exponential": OnePeerExponential,
    "base_k": BaseK,
    "matchings": Matchings,
    "redrawn_regular": RedrawnRegular,
}


AnyTopology = Annotated[TopologySettings, ChosenBy("name", TOPOLOGIES, alone=True)]
