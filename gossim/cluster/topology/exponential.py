"""Exponential graphs: each worker sends to the workers 1, 2, 4, … positions ahead, either to all or one per round.

Source: Assran et al. 2019, arXiv:1811.10792; Ying et al. 2021, arXiv:2110.13363.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Annotated, ClassVar, Literal

from ...base.validation.fields import named
from ...readers.matrices.entries import SparseMatrix
from .base import GraphSettings, Topology
from .mixing import DIRECTED_MIXING, MIXING
from .spectral import worst_deviation

if TYPE_CHECKING:
    import networkx as nx


def circulant_graph(workers: int, hops: Sequence[int]) -> nx.DiGraph:
    """Return the graph i → i + h modulo M, for each of the hops h."""
    import networkx as nx

    graph = nx.empty_graph(workers, create_using=nx.DiGraph)
    graph.add_edges_from((worker, (worker + hop) % workers) for worker in range(workers) for hop in hops)
    return graph


def hops_of(workers: int) -> list[int]:
    """Return the ⌈log₂ M⌉ powers of two below M: 1, 2, 4, …."""
    return [2**k for k in range((workers - 1).bit_length())]


class StaticExponential(GraphSettings):
    """Worker i sends to i + 2^k modulo M for all k < ⌈log₂ M⌉.

    The graph is directed, and |λ₂| = (⌈log₂ M⌉ − 1)/(⌈log₂ M⌉ + 1) for even M.

    Attributes:
        mixing: The rule for the weights, either `uniform` or `push_sum`. On this graph, both rules give equal weights
            to a worker and its neighbours.
    """

    regular: ClassVar[bool] = True
    name: Literal["static_exponential"] = "static_exponential"
    mixing: Annotated[str, named("mixing", DIRECTED_MIXING)] = "uniform"

    @property
    def is_directed(self) -> bool:
        return True

    def mean_degree(self, workers: int) -> float:
        return (workers - 1).bit_length()

    def multi_worker_graph(self, workers: int, seed: int) -> nx.DiGraph:
        return circulant_graph(workers, hops_of(workers))


class OnePeerExponential(StaticExponential):
    """In each round, every worker sends a single message, to a peer whose distance doubles from round to round.

    In round t, worker i sends to worker (i + 2^k) mod M. Here, k = t mod ⌈log₂ M⌉, so the distances repeat in a cycle.

    The graph is directed. If M is a power of two, all workers have the exact mean after log₂ M rounds.
    """

    name: Literal["one_peer_exponential"] = "one_peer_exponential"  # type: ignore[assignment]

    @property
    def is_static(self) -> bool:
        return False

    def mean_degree(self, workers: int) -> float:
        return 1

    def build(self, workers: int, seed: int) -> Topology:
        return CyclicHops(self, workers, seed)


class CyclicHops(Topology):
    """A topology that cycles through the hops of the exponential graph, one per round."""

    spectrum_of: ClassVar[str] = "a whole period, W(τ−1)···W(0)"
    settings: OnePeerExponential

    def __init__(self, settings: OnePeerExponential, workers: int, seed: int):
        super().__init__(settings, workers, seed)
        self.hops = hops_of(workers)
        self._mixing = lru_cache(maxsize=None)(self._mixing_of)

    def neighbours(self, worker: int, round: int = 0) -> Sequence[int]:
        return ((worker + self._hops(round)[0]) % self.workers,) if self.hops else ()

    def graph(self, round: int = 0) -> nx.DiGraph:
        return circulant_graph(self.workers, self._hops(round))

    def entries(self, round: int = 0) -> SparseMatrix:
        return self._mixing(self._hops(round))

    @property
    def rounds_per_gap(self) -> int:
        return max(1, len(self.hops))

    def spectral_gap(self) -> float:
        """Return 1 − ‖W(τ−1)···W(0) − J‖₂ for a whole period of τ = ⌈log₂ M⌉ rounds. Dense, O(M³)."""
        return 1 - worst_deviation([self.entries(round) for round in range(self.rounds_per_gap)])

    def _mixing_of(self, hops: tuple[int, ...]) -> SparseMatrix:
        return MIXING[self.settings.mixing](circulant_graph(self.workers, hops))

    def _hops(self, round: int) -> tuple[int, ...]:
        """Return a tuple with the hop of a round; it is empty if there is only one worker."""
        return (self.hops[round % len(self.hops)],) if self.hops else ()
