"""Graphs that depend only on the number of workers."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar, Literal

from ...base.validation.fields import Count
from .base import GraphSettings, Static, Topology

if TYPE_CHECKING:
    import networkx as nx


class Complete(GraphSettings):
    """Every worker can send to every other, as in GoSGD. The graph has M(M − 1)/2 links, and λ₂ = 0."""

    regular: ClassVar[bool] = True
    name: Literal["complete"] = "complete"

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        return nx.complete_graph(workers)

    def build(self, workers: int, seed: int) -> Topology:
        return ImplicitComplete(self, workers, seed)


class ImplicitComplete(Static):
    """The complete graph without an explicit edge list, which would not fit in memory for 100,000 workers."""

    def __init__(self, settings: GraphSettings, workers: int, seed: int):
        Topology.__init__(self, settings, workers, seed)

    def neighbours(self, worker: int, round: int = 0) -> Sequence[int]:
        return (*range(worker), *range(worker + 1, self.workers))

    def random_peer(self, worker: int, uniform: float, round: int = 0) -> int | None:
        if self.workers == 1:
            return None
        drawn = int(uniform * (self.workers - 1))
        return drawn if drawn < worker else drawn + 1


class Ring(GraphSettings):
    """Worker i is linked to i − 1 and i + 1, modulo M. The ring has |λ₂| = (1 + 2 cos(2π/M))/3."""

    regular: ClassVar[bool] = True
    name: Literal["ring"] = "ring"

    def mean_degree(self, workers: int) -> float:
        return min(2, workers - 1)

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        return nx.cycle_graph(workers)

    def neighbour_lists(self, workers: int, seed: int) -> tuple[tuple[int, ...], ...]:
        """Validation starts algorithms on a ring, and should not wait for the import of networkx."""
        sides = ({(worker - 1) % workers, (worker + 1) % workers} - {worker} for worker in range(workers))
        return tuple(tuple(sorted(neighbours)) for neighbours in sides)


class Chain(GraphSettings):
    """The workers form a line, and each is linked to the next. The chain has |λ₂| = (1 + 2 cos(π/M))/3."""

    name: Literal["chain"] = "chain"

    def mean_degree(self, workers: int) -> float:
        return 2 * (workers - 1) / workers

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        return nx.path_graph(workers)


class Grid(GraphSettings):
    """A two-dimensional grid, in which each worker is linked to its horizontal and vertical neighbours.

    Worker i is in row ⌊i/columns⌋.

    Attributes:
        rows: The number of rows, which must divide the number of workers M. By default, the grid is as close to a
            square as M allows, and a prime M gives a single row.
    """

    periodic: ClassVar[bool] = False
    name: Literal["grid"] = "grid"
    rows: Count | None = None

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        if self.rows is not None and workers % self.rows:
            return f"{workers} workers cannot form {self.rows} equal rows"
        return None

    def shape(self, workers: int) -> tuple[int, int]:
        """Return the numbers of rows and columns."""
        rows = self.rows or max(rows for rows in range(1, math.isqrt(workers) + 1) if workers % rows == 0)
        return rows, workers // rows

    def mean_degree(self, workers: int) -> float:
        rows = workers**0.5 if self.rows is None else self.rows
        return 4 - 2 / rows - 2 * rows / workers

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        rows, columns = self.shape(workers)
        return nx.convert_node_labels_to_integers(
            nx.grid_2d_graph(rows, columns, periodic=self.periodic), ordering="sorted"
        )


class Torus(Grid):
    """A grid that wraps around in both directions, so that every worker has four neighbours.

    Let c be the length of the longer side. If both sides have at least 3 workers, then |λ₂| = (3 + 2 cos(2π/c))/5.
    """

    regular: ClassVar[bool] = True
    periodic: ClassVar[bool] = True
    name: Literal["torus"] = "torus"  # type: ignore[assignment]

    def mean_degree(self, workers: int) -> float:
        return min(4, workers - 1)


class Star(GraphSettings):
    """Worker 0 is linked to all others, which are linked only to it: |λ₂| = 1 − 1/M."""

    name: Literal["star"] = "star"

    def mean_degree(self, workers: int) -> float:
        return 2 * (workers - 1) / workers

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        return nx.star_graph(workers - 1)


class Hypercube(GraphSettings):
    """Workers are linked if their indices differ in one bit. With d = log₂ M neighbours each, |λ₂| = (d − 1)/(d +
    1).
    """

    regular: ClassVar[bool] = True
    name: Literal["hypercube"] = "hypercube"

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        return f"needs a power of two as the number of workers, not {workers}" if workers & (workers - 1) else None

    def mean_degree(self, workers: int) -> float:
        return workers.bit_length() - 1

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        return nx.convert_node_labels_to_integers(nx.hypercube_graph(workers.bit_length() - 1), ordering="sorted")
