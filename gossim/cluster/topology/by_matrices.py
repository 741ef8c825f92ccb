"""Topologies that are defined by their mixing matrices, from which the links follow."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar

from ...readers.matrices.entries import SparseMatrix
from .base import Topology, TopologySettings
from .given_weights import product
from .mixing import graph_of
from .spectral import second_modulus

if TYPE_CHECKING:
    import networkx as nx


class ByMatrices(Topology):
    """A topology in which worker j sends to worker i whenever W_ij is not 0."""

    def neighbours(self, worker: int, round: int = 0) -> Sequence[int]:
        return tuple(self.shares(worker, round))

    def graph(self, round: int = 0) -> nx.Graph:
        return graph_of(self.entries(round), self.settings.is_directed)


class Periodic(ByMatrices):
    """A topology that cycles through a sequence of matrices."""

    spectrum_of: ClassVar[str] = "a whole period, W(τ−1)···W(0)"

    def __init__(self, settings: TopologySettings, seed: int, matrices: Sequence[SparseMatrix]):
        super().__init__(settings, matrices[0].size, seed)
        self.matrices = matrices

    @property
    def rounds_per_gap(self) -> int:
        return len(self.matrices)

    def phase(self, round: int) -> int:
        return round % len(self.matrices)

    def entries(self, round: int = 0) -> SparseMatrix:
        return self.matrices[self.phase(round)]

    def spectral_gap(self) -> float:
        """Return 1 − |λ₂| of the product of the matrices. It is negative if the workers move apart."""
        return 1 - second_modulus(product(self.matrices))


class Fixed(Periodic):
    """A topology with one matrix."""

    spectrum_of: ClassVar[str] = "W"
