"""A random regular graph that is resampled in every round."""

from __future__ import annotations

import math
import random
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Literal

from ...base.rng import Purpose, cached_draws, key
from ...base.validation.fields import Count
from ...readers.matrices.entries import SparseMatrix
from .base import CACHED_ROUNDS, Topology, TopologySettings
from .mixing import MIXING
from .random_graphs import regular_graph, unfit_degree

if TYPE_CHECKING:
    import networkx as nx


class RedrawnRegular(TopologySettings):
    """A new random graph in each round, in which every worker has `degree` links.

    With s = `degree`, a worker gives itself and each neighbour the weight 1/(s + 1), so there is no `mixing` parameter.
    The graph of a single round need not be connected; with s = 1, it consists of disjoint pairs.
    Source: De Vos et al. 2023, arXiv:2310.01972, EL-Oracle.

    Attributes:
        degree: The number s of neighbours of each worker in each round. The degree must be below the number of workers,
            and either the degree or the number of workers must be even.
    """

    is_random: ClassVar[bool] = True
    example: ClassVar[dict[str, Any]] = {"degree": 4}
    name: Literal["redrawn_regular"] = "redrawn_regular"
    degree: Count

    @property
    def is_static(self) -> bool:
        return False

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        return unfit_degree(workers, self.degree)

    def mean_degree(self, workers: int) -> float:
        return self.degree

    def build(self, workers: int, seed: int) -> Topology:
        return Redrawn(self, workers, seed)


class Redrawn(Topology):
    """The graph of each round. It depends only on the seed and the round."""

    spectrum_of: ClassVar[str] = "√E[WᵀW]"
    settings: RedrawnRegular

    def neighbours(self, worker: int, round: int = 0) -> Sequence[int]:
        return regular_neighbours(self.workers, self.settings.degree, self.seed, round)[worker]

    def weights(self, worker: int, round: int = 0) -> dict[int, float]:
        return dict.fromkeys(self.neighbours(worker, round), 1 / (self.settings.degree + 1))

    def graph(self, round: int = 0) -> nx.Graph:
        import networkx as nx

        return nx.from_dict_of_lists({worker: self.neighbours(worker, round) for worker in range(self.workers)})

    def entries(self, round: int = 0) -> SparseMatrix:
        return MIXING["uniform"](self.graph(round))

    def spectral_gap(self) -> float:
        """Return 1 − √ρ. A round multiplies Σ ‖x_i − x̄‖² by ρ = (1 − s/(M − 1))/(s + 1) in expectation."""
        degree = self.settings.degree
        others = self.workers - 1
        return 1 - math.sqrt((1 - degree / others) / (degree + 1)) if others else 1.0


@cached_draws(maxsize=CACHED_ROUNDS)
def regular_neighbours(nodes: int, degree: int, seed: int, round: int) -> tuple[tuple[int, ...], ...]:
    """Return the neighbours of each node in a round, in ascending order. A single node has none."""
    if nodes == 1:
        return ((),)
    # networkx uses a generator from the standard library directly, without a wrapper.
    graph = regular_graph(nodes, degree, random.Random(key(seed, Purpose.TOPOLOGY, round)))  # noqa: S311
    return tuple(tuple(sorted(graph[node])) for node in range(nodes))
