"""Communication graphs and their mixing matrices.

Each topology has a settings class, which is the `topology` section of a scenario and is registered in `TOPOLOGIES`. Its
`build` method returns a `Topology`, which provides the neighbours, the graph and the mixing matrix of every round, and
the spectral gap. Throughout this package, M is the number of workers.
"""

from __future__ import annotations

from typing import Annotated

from ...base.validation.chosen import ChosenBy
from .base import Topology, TopologySettings
from .base_graph import BaseK
from .equi import EquiDyn, EquiStatic
from .exponential import OnePeerExponential, StaticExponential
from .given_weights import WeightUse
from .matchings import GRAPHS, Matchings
from .mixing_matrix import MixingMatrix
from .redrawn import RedrawnRegular
from .regular_graphs import Complete

__all__ = ["TOPOLOGIES", "AnyTopology", "Complete", "Topology", "TopologySettings", "WeightUse"]

TOPOLOGIES: dict[str, type[TopologySettings]] = {
    **GRAPHS,
    "mixing_matrix": MixingMatrix,
    "static_exponential": StaticExponential,
    "one_peer_exponential": OnePeerExponential,
    "base_k": BaseK,
    "matchings": Matchings,
    "redrawn_regular": RedrawnRegular,
    "equi_static": EquiStatic,
    "equi_dyn": EquiDyn,
}


AnyTopology = Annotated[TopologySettings, ChosenBy("name", TOPOLOGIES)]
