"""The Base-(k + 1) graph: a sequence of sparse graphs that averages exactly in finitely many rounds, for any M.

For M from 2 to 27 and k from 1 to 4, the number of rounds and the eigenvalues of each matrix match those of the
authors' public code (yukiTakezawa/BaseGraph).
Source: Takezawa et al. 2023, arXiv:2305.11420, algorithms 1 to 3.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, Literal

import numpy as np

from ...base.validation.fields import Count
from ...readers.matrices.entries import SparseMatrix
from .base import Topology, TopologySettings
from .mixing import with_diagonal
from .spectral import worst_deviation

if TYPE_CHECKING:
    import networkx as nx

WeightedEdge = tuple[int, int, float]
"""Two workers and the weight that each gives to the other."""
WeightedEdges = list[WeightedEdge]
"""The links of one round."""


class BaseK(TopologySettings):
    """A sequence of sparse graphs that gives all workers the exact mean in a few rounds, for any M.

    This is the Base-(k + 1) graph, where k = `degree`. The sequence repeats after at most 2 log_{k+1}(M) + 2 rounds.
    If possible, gossim splits M into factors that are at most k + 1, and uses one round per factor. For example, with
    k = 2, twelve workers need three rounds, because 12 = 2 · 2 · 3. With `degree: 1`, this topology reaches the exact
    mean for every M, whereas `one_peer_exponential` reaches it only if M is a power of two. The construction defines
    symmetric, doubly stochastic weights, so there is no `mixing` parameter.

    Attributes:
        degree: The maximum number k of links that a worker has in one round.
    """

    example: ClassVar[dict[str, Any]] = {"degree": 1}
    name: Literal["base_k"] = "base_k"
    degree: Count

    @property
    def is_static(self) -> bool:
        return False

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        if self.degree >= workers:
            return f"degree = {self.degree}: must be below the number of workers, {workers}"
        return None

    def mean_degree(self, workers: int) -> float:
        return self.degree

    def build(self, workers: int, seed: int) -> Topology:
        return PeriodicBaseGraph(self, workers, seed)


class PeriodicBaseGraph(Topology):
    """A topology that cycles through the rounds of a Base-(k + 1) graph."""

    spectrum_of: ClassVar[str] = "a whole period, W(τ−1)···W(0)"
    settings: BaseK

    def __init__(self, settings: BaseK, workers: int, seed: int):
        super().__init__(settings, workers, seed)
        self.period = base_graph(list(range(workers)), settings.degree) or [[]]
        self._neighbours = [_neighbours(links, workers) for links in self.period]
        self._matrices = [_matrix(links, workers) for links in self.period]

    def neighbours(self, worker: int, round: int = 0) -> Sequence[int]:
        return self._neighbours[round % len(self.period)][worker]

    def graph(self, round: int = 0) -> nx.Graph:
        import networkx as nx

        graph = nx.empty_graph(self.workers)
        graph.add_edges_from((i, j) for i, j, _ in self.period[round % len(self.period)])
        return graph

    def entries(self, round: int = 0) -> SparseMatrix:
        return self._matrices[round % len(self.period)]

    def phase(self, round: int) -> int:
        return round % len(self.period)

    @property
    def rounds_per_gap(self) -> int:
        return len(self.period)

    def spectral_gap(self) -> float:
        """Return 1 − ‖W(τ−1)···W(0) − J‖₂ for a period of τ rounds, which is 1 up to rounding. Dense, O(M³)."""
        return 1 - worst_deviation(self._matrices)


def _neighbours(links: WeightedEdges, workers: int) -> list[tuple[int, ...]]:
    adjacency: list[list[int]] = [[] for _ in range(workers)]
    for i, j, _ in links:
        adjacency[i].append(j)
        adjacency[j].append(i)
    return [tuple(sorted(peers)) for peers in adjacency]


def _matrix(links: WeightedEdges, workers: int) -> SparseMatrix:
    i, j, weights = (np.array(column) for column in zip(*links, strict=True)) if links else (np.zeros(0, int),) * 3
    return with_diagonal(workers, np.concatenate([i, j]), np.concatenate([j, i]), np.concatenate([weights, weights]))


def base_graph(nodes: Sequence[int], degree: int) -> list[WeightedEdges]:
    """Return the rounds of the shorter of two sequences (algorithm 3).

    The first sequence averages over all nodes directly. The second averages within groups and then across them, where
    the number of groups has no prime factor above `degree` + 1.
    """
    smooth = _smooth_part(len(nodes), degree)
    size = len(nodes) // smooth
    groups = [nodes[start : start + size] for start in range(0, len(nodes), size)]
    within = _merge_sequences(simple_base_graph(group, degree) for group in groups)
    across = _merge_sequences(hyper_hypercube([group[index] for group in groups], degree) for index in range(size))
    at_once = simple_base_graph(nodes, degree)
    return at_once if len(at_once) < len(within) + len(across) else within + across


def hyper_hypercube(nodes: Sequence[int], degree: int) -> list[WeightedEdges]:
    """Return the rounds of the hyper-hypercube graph (algorithm 1).

    The number of nodes is factorized, and node positions are written in the resulting mixed radix. There is one round
    per factor, in which the nodes that differ only in that digit average.
    """
    factors = []
    rest = len(nodes)
    stride = 1
    for factor in range(degree + 1, 1, -1):
        while rest % factor == 0:
            factors.append(factor)
            rest //= factor
    rounds = []
    for factor in reversed(factors):
        first = [index for index in range(len(nodes)) if index // stride % factor == 0]
        rounds.append(_clique_links([nodes[index + stride * digit] for digit in range(factor)] for index in first))
        stride *= factor
    return rounds


def simple_base_graph(nodes: Sequence[int], degree: int) -> list[WeightedEdges]:
    """Return the rounds of the Simple Base-(k + 1) graph (algorithm 2).

    The nodes are split into sets V_1, V_2, … of a_l (k + 1)^{p_l} nodes, with descending p_l. First, each set averages
    internally. Then each set in turn is linked to all later sets: every later node gets a_l links, one to each of the
    a_l parts of the set. After that round, the mean of the later nodes equals the global mean. So does the mean of each
    part, which averages internally in the remaining rounds.
    """
    if _smooth_part(len(nodes), degree) == len(nodes):
        return hyper_hypercube(nodes, degree)

    parts = _split_by_digits(nodes, degree + 1)
    sets = [[node for part in set_parts for node in part] for set_parts in parts]
    whole = [hyper_hypercube(members, degree) for members in sets]
    inner = [
        _merge_sequences(hyper_hypercube(part, degree) for part in set_parts) if len(set_parts[0]) > 1 else whole[index]
        for index, set_parts in enumerate(parts)
    ]

    rounds = [[link for cube in whole if cube for link in cube[m % len(cube)]] for m in range(len(whole[0]))]
    for m in range(1 + len(inner[0])):
        links = _links_to_later(parts, sets, m, degree) if m < len(sets) - 1 else []
        for index, sequence in enumerate(inner[: m + 1]):
            begun = m - index - (index < len(sets) - 1)
            links += sequence[begun % len(sequence)] if sequence and begun >= 0 else []
        rounds.append(links)
    return rounds


def _links_to_later(parts: list[list[Sequence[int]]], sets: list[list[int]], index: int, degree: int) -> WeightedEdges:
    """Return the links between set `index` and all later sets. The unmatched nodes of the set average in groups."""
    remaining = [list(part) for part in parts[index]]
    share = len(sets[index]) / sum(map(len, sets[index:])) / len(remaining)
    later = [node for later_set in sets[index + 1 :] for node in later_set]
    links = [(node, part.pop(), share) for node in later for part in remaining]
    unmatched = [node for part in remaining for node in part]
    return links + _clique_links(unmatched[at : at + degree + 1] for at in range(0, len(unmatched), degree + 1))


def _split_by_digits(nodes: Sequence[int], base: int) -> list[list[Sequence[int]]]:
    """Split the nodes according to the digits of their count in base `base`, most significant digit first.

    A digit a at position p gives a set of a parts, each with base^p nodes.
    """
    sets = []
    begin = 0
    size = 1
    while size * base <= len(nodes):
        size *= base
    while size:
        count = (len(nodes) - begin) // size
        if count:
            sets.append([nodes[begin + size * part : begin + size * (part + 1)] for part in range(count)])
            begin += count * size
        size //= base
    return sets


def _smooth_part(number: int, degree: int) -> int:
    """Return the largest divisor without a prime factor above `degree` + 1."""
    smooth = 1
    for factor in range(2, min(degree + 1, number) + 1):
        while number % factor == 0:
            number //= factor
            smooth *= factor
    return smooth


def _clique_links(groups: Iterator[Sequence[int]]) -> WeightedEdges:
    return [(i, j, 1 / len(group)) for group in groups for i, j in itertools.combinations(group, 2)]


def _merge_sequences(sequences: Iterator[list[WeightedEdges]]) -> list[WeightedEdges]:
    """Merge equally long sequences on disjoint nodes into one sequence, round by round."""
    return [[link for links in rounds for link in links] for rounds in zip(*sequences, strict=True)]
