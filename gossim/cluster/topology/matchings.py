"""Topologies that activate a random subset of a graph's matchings in each round."""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal

import numpy as np
from pydantic import model_validator

from ...base.rng import Purpose, stream
from ...base.validation.chosen import ChosenBy
from ...base.validation.fields import SomeProbability
from ...base.validation.violations import broken_at
from ...readers.matrices.entries import SparseMatrix
from .base import GraphSettings, Topology, TopologySettings
from .edge_list import EdgeList
from .given_weights import GivenWeights
from .mixing import with_diagonal
from .random_graphs import ErdosRenyi, KOut, KRegular, SmallWorld
from .regular_graphs import (
    Chain,
    Complete,
    Grid,
    Hypercube,
    Ring,
    Star,
    Torus,
)
from .spectral import second_modulus

if TYPE_CHECKING:
    import networkx as nx

SYMMETRIC_MIXING = ("metropolis_hastings", "lazy")

CACHED_DRAWS = 4096
"""The number of rounds whose active matchings are cached, as workers can be in different rounds.

Rounds that have been evicted are sampled again, with the same result.
"""

GRAPHS: dict[str, type[GraphSettings]] = {
    "complete": Complete,
    "ring": Ring,
    "chain": Chain,
    "grid": Grid,
    "torus": Torus,
    "star": Star,
    "hypercube": Hypercube,
    "k_regular": KRegular,
    "k_out": KOut,
    "erdos_renyi": ErdosRenyi,
    "small_world": SmallWorld,
    "edge_list": EdgeList,
}
"""The static topologies that can be undirected, and can therefore be the `base` of `matchings`."""

AnyGraph = Annotated[GraphSettings, ChosenBy("name", GRAPHS)]


class Matchings(TopologySettings):
    """Each round uses a random subset of the links of a fixed graph, which the key `base` specifies.

    The links are first divided into matchings. A matching is a set of links that have no worker in common. The number
    of matchings is at most twice the maximum degree. Each round activates each matching independently with probability
    q = `activation_probability`. An active link has the same weight as in the mixing matrix of `base`, and each worker
    gives the remaining weight to itself. The mixing matrix of round t is thus W(t) = I − Σ_j B_j(t) L_j. Here, B_j(t)
    is 1 if matching j is active, and 0 otherwise. L_j is the weighted Laplacian of matching j, so I − Σ_j L_j is the
    mixing matrix of `base`.
    Source: Wang et al. 2019 (MATCHA), arXiv:1905.09435. Unlike gossim, MATCHA optimizes the weight of the links and the
    probability of each matching.

    Attributes:
        base: The fixed undirected topology whose links are divided into matchings, such as `torus`.
        activation_probability: The probability q that a matching is active in a round.
    """

    example: ClassVar[dict[str, Any]] = {"base": "torus", "activation_probability": 0.5}
    name: Literal["matchings"] = "matchings"
    base: AnyGraph
    activation_probability: SomeProbability

    @property
    def is_static(self) -> bool:
        return False

    @property
    def gives_weights(self) -> bool:
        return self.base.gives_weights

    def given_weights(self, workers: int) -> GivenWeights:
        return self.base.given_weights(workers)

    def weight_warnings(self, workers: int) -> list[str]:
        # Weights that are too large for all links at once may suit the few links of a round.
        return super().weight_warnings(workers) if self.activation_probability == 1 else []

    def describe_out_of_range(self, workers: int) -> str | None:
        return self.base.describe_out_of_range(workers)

    @model_validator(mode="after")
    def _base_is_symmetric(self) -> Matchings:
        if self.base.is_directed:
            raise broken_at(
                ("base",), self.base.model_dump(mode="json"), "must not be directed: matchings need undirected links"
            )
        if self.base.mixing not in SYMMETRIC_MIXING and not self.base.gives_weights:
            rule = f"must be {' or '.join(SYMMETRIC_MIXING)}, so that both ends of a link give it the same weight"
            raise broken_at(("base", "mixing"), self.base.mixing, rule)
        return self

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        reason = self.base.unfit(workers)
        return f"its base, {self.base.name}: {reason}" if reason else None

    def mean_degree(self, workers: int) -> float:
        return self.activation_probability * self.base.mean_degree(workers)

    def build(self, workers: int, seed: int) -> Topology:
        return ActiveMatchings(self, workers, seed)


class ActiveMatchings(Topology):
    """The active matchings of each round. They depend only on the seed and the round."""

    spectrum_of: ClassVar[str] = "√E[WᵀW]"
    settings: Matchings

    def __init__(self, settings: Matchings, workers: int, seed: int):
        super().__init__(settings, workers, seed)
        self.matching = edge_matchings(settings.base.graph(workers, seed))
        self.matchings = max(self.matching.values(), default=-1) + 1
        links: list[list[tuple[int, int]]] = [[] for _ in range(workers)]
        for (i, j), matching in self.matching.items():
            links[i].append((j, matching))
            links[j].append((i, matching))
        self._links = tuple(tuple(sorted(worker_links)) for worker_links in links)
        self.active = lru_cache(maxsize=CACHED_DRAWS)(self._draw)

    def _draw(self, round: int) -> tuple[bool, ...]:
        """Return, for each matching, whether it is active in this round."""
        drawn = stream(self.seed, Purpose.TOPOLOGY, round).random(self.matchings)
        return tuple((drawn < self.settings.activation_probability).tolist())

    def neighbours(self, worker: int, round: int = 0) -> Sequence[int]:
        active = self.active(round)
        return tuple(neighbour for neighbour, matching in self._links[worker] if active[matching])

    def graph(self, round: int = 0) -> nx.Graph:
        import networkx as nx

        graph = nx.empty_graph(self.workers)
        active = self.active(round)
        graph.add_edges_from(link for link, matching in self.matching.items() if active[matching])
        return graph

    def entries(self, round: int = 0) -> SparseMatrix:
        receivers, senders, weights, matchings = self._weighted_links
        used = np.array(self.active(round), dtype=bool)[matchings]
        return with_diagonal(self.workers, receivers[used], senders[used], weights[used])

    def expected_mixing(self) -> SparseMatrix:
        """Return E[W] = (1 − q) I + q W_base."""
        receivers, senders, weights, _ = self._weighted_links
        return with_diagonal(self.workers, receivers, senders, self.settings.activation_probability * weights)

    def expected_square(self) -> SparseMatrix:
        """Return E[WᵀW] = E[W]² + q(1 − q) Σ_j L_j², which holds because the matchings are activated independently.

        The links of a matching share no worker. For a link (u, v) of weight w, L_j² therefore has 2w² at (u, u) and (v,
        v), and −2w² at (u, v) and (v, u). If all links have the same weight, this is MATCHA's I − 2α L̄ + α² (L̄² + 2
        L̃).
        """

        from scipy.sparse import eye_array

        q = self.settings.activation_probability
        mean = self.expected_mixing().sparse()
        receivers, senders, weights, _ = self._weighted_links
        kept = with_diagonal(self.workers, receivers, senders, 2 * q * (1 - q) * weights**2)
        return SparseMatrix.of(mean @ mean + eye_array(self.workers) - kept.sparse())

    def spectral_gap(self) -> float:
        """Return 1 − √ρ with ρ = ‖E[WᵀW] − J‖₂: a round multiplies Σ ‖x_i − x̄‖² by at most ρ in expectation.

        With q = 1 it is the gap of `base`. Source: Wang et al. 2019, arXiv:1905.09435.
        """
        return 1 - math.sqrt(second_modulus(self.expected_square()))

    @cached_property
    def _weighted_links(self) -> tuple[np.ndarray, np.ndarray, np.ndarray, np.ndarray]:
        """Return arrays of the receiver, sender, weight and matching of every link, once for each direction."""
        base = self.settings.base
        weights = base.weights_on(base.graph(self.workers, self.seed))
        between = weights.rows != weights.columns
        receivers = weights.rows[between]
        senders = weights.columns[between]
        matchings = [
            self.matching[min(link), max(link)] for link in zip(receivers.tolist(), senders.tolist(), strict=True)
        ]
        return receivers, senders, weights.values[between], np.array(matchings, dtype=int)


def edge_matchings(graph: nx.Graph) -> dict[tuple[int, int], int]:
    """Return the index of the matching that contains each link (i, j), i < j. This is an edge colouring."""
    import networkx as nx

    colours = nx.greedy_color(nx.line_graph(graph), strategy="smallest_last")
    return {(min(link), max(link)): colour for link, colour in colours.items()}
