"""Base classes for topology settings and for the graphs that they describe."""

from __future__ import annotations

import itertools
from abc import ABC, abstractmethod
from collections.abc import Sequence
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Self

from pydantic import BeforeValidator, Discriminator, Tag, model_validator

from ...base.errors import RunError
from ...base.validation.fields import Frozen, SomeProbability, named
from ...base.validation.violations import broken_at, rule_error
from ...readers.matrices.entries import SparseMatrix
from ...readers.matrices.mixing import fraction_or_nan
from .given_weights import GivenWeights, WeightUse
from .mixing import CHOSEN_MIXING, DIRECTED_MIXING, MIXING, UNDIRECTED_MIXING, constant
from .spectral import DENSE, second_modulus

if TYPE_CHECKING:
    import networkx as nx
    from scipy.sparse import csr_array


CACHED_ROUNDS = 64
"""The number of rounds whose weights are cached. Workers are rarely more rounds apart than this."""


def _rule_or_weight(value: Any) -> Any:
    if isinstance(value, dict | list):
        raise rule_error("must be the name of a rule, or the weight of each neighbour; a worker keeps the rest")
    return fraction_or_nan(value) if isinstance(value, str) and "/" in value else value


Mixing = Annotated[
    Annotated[str, named("mixing", UNDIRECTED_MIXING), Tag("a rule")] | Annotated[SomeProbability, Tag("a number")],
    Discriminator(lambda value: "a rule" if isinstance(value, str) else "a number"),
    BeforeValidator(_rule_or_weight),
]


class TopologySettings(Frozen):
    """A topology: which workers may send to each other, and with which weights neighbours are averaged."""

    example: ClassVar[dict[str, Any]] = {}
    """Example values for the required parameters, used by `gossim list` and by tests."""
    is_random: ClassVar[bool] = False
    """Whether the graph is random, that is, depends on the seed."""
    carries_replies: ClassVar[bool] = False
    """Whether a reply can go back along a directed link, which then says only who may start an exchange."""
    name: str

    @property
    def gives_weights(self) -> bool:
        """Whether the scenario states the weights, so that an algorithm must use them or be rejected."""
        return False

    def given_weights(self, workers: int) -> GivenWeights:
        """Return the weights of a topology that `gives_weights`; for a random graph, those of seed 0."""
        raise NotImplementedError

    def unfit_weights(self, workers: int, use: WeightUse, undirected: bool = False) -> str | None:
        """Return why an algorithm cannot use the weights that the scenario states, or None if it can.

        Args:
            workers: The number of workers.
            use: What the algorithm does with a mixing matrix.
            undirected: Whether it needs a symmetric one.
        """
        return self.given_weights(workers).unfit(use, undirected) if self.gives_weights and workers > 1 else None

    def weight_warnings(self, workers: int) -> list[str]:
        """Return warnings about the weights that the scenario states, such as that workers will not agree."""
        return self.given_weights(workers).warnings() if self.gives_weights and workers > 1 else []

    def ignored_mixing(self, use: WeightUse) -> str | None:
        """Return the rule `mixing` if it is not the default and an algorithm with this `use` runs without it."""
        return None

    @property
    def is_directed(self) -> bool:
        """Whether a worker may send to another that cannot send to it."""
        return False

    @property
    def is_static(self) -> bool:
        """Whether the graph is the same in every round."""
        return True

    def unfit(self, workers: int) -> str | None:
        """Return the reason why this topology is incompatible with the number of workers, or None.

        Every topology is compatible with a single worker, which has no peers.
        """
        return self.multi_worker_incompatibility(workers) if workers > 1 else None

    def describe_out_of_range(self, workers: int) -> str | None:
        """Describe a setting that refers to a worker outside 0 … workers − 1, or return None if all are in range."""
        return None

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        return None

    def unfit_to_average(self, undirected: bool = False) -> str | None:
        """Return the reason why x_i ← Σ_j W_ij x_j does not preserve the workers' mean, or None if it does.

        The mean is preserved if W is doubly stochastic. The workers then converge to consensus, because all topologies
        are connected.

        Args:
            undirected: Whether the algorithm also requires an undirected graph, so that workers can reply to senders.
        """
        if undirected and self.is_directed:
            return f"the topology '{self.name}' is directed, but this algorithm needs links in both directions"
        return None

    def unfit_for_modes(self, workers: int) -> str | None:
        """Return why disagreement cannot be divided among the eigenvectors of W, or None if it can."""
        if workers == 1:
            return None
        if workers > DENSE:
            return f"needs all eigenvectors of the mixing matrix, and at most {DENSE:,} workers"
        if not self.is_static:
            return f"needs one fixed mixing matrix, but the topology '{self.name}' changes from round to round"
        if self.unfit_to_average(undirected=True):
            return f"needs a symmetric mixing matrix, which this '{self.name}' does not have"
        return self.unfit_weights(workers, "average", undirected=True)

    def mean_degree(self, workers: int) -> float:
        """Return the mean number of neighbours per worker, estimated without building the graph."""
        return workers - 1

    def build(self, workers: int, seed: int) -> Topology:
        """Return the topology of M workers.

        Raises:
            RunError: If a sampled random graph is not connected.
        """
        raise NotImplementedError


class GraphSettings(TopologySettings):
    """A topology based on a single graph.

    Attributes:
        mixing: How the links are weighted. Give the weight of each neighbour, or the name of a rule that computes the
            weights from the graph. The rules are `metropolis_hastings`, `lazy`, `uniform`, `push_sum`, `local_degree`,
            `max_degree` and `best_constant`. The manual's page on topologies gives their formulas.
    """

    regular: ClassVar[bool] = False
    """Whether all workers have the same degree, for every M."""
    mixing: Mixing = "metropolis_hastings"

    @property
    def gives_weights(self) -> bool:
        return not isinstance(self.mixing, str) or self.mixing in CHOSEN_MIXING

    def given_weights(self, workers: int) -> GivenWeights:
        def matrices() -> list[SparseMatrix]:
            return [self.weights_on(self.multi_worker_graph(workers, seed=0))]

        return GivenWeights(matrices, workers, "mixing: metropolis_hastings", by_rule=True, must_average=False)

    def ignored_mixing(self, use: WeightUse) -> str | None:
        default = "uniform" if self.is_directed else type(self).model_fields["mixing"].default
        if self.gives_weights or self.mixing == default or use in ("average", "convex"):
            return None
        is_push_sum = self.mixing == "push_sum" or (self.mixing == "uniform" and self.regular)
        return None if use == "push_sum" and is_push_sum else str(self.mixing)

    def unfit(self, workers: int) -> str | None:
        if self.mixing == "best_constant" and workers > DENSE:
            return f"best_constant needs all eigenvalues, and at most {DENSE:,} workers; give `mixing` as a number"
        return super().unfit(workers)

    def weights_on(self, graph: nx.Graph) -> SparseMatrix:
        """Return the mixing matrix for the result of `graph`."""
        return MIXING[self.mixing](graph) if isinstance(self.mixing, str) else constant(graph, self.mixing)

    def unfit_to_average(self, undirected: bool = False) -> str | None:
        reason = super().unfit_to_average(undirected)
        if reason:
            return reason
        if self.mixing in ("uniform", "push_sum") and not self.regular:
            advice = "" if self.is_directed else "; use metropolis_hastings or lazy"
            return (
                f"the mixing matrix is not doubly stochastic: '{self.mixing}' needs all workers to have the same "
                f"degree, which the topology '{self.name}' does not guarantee{advice}; to run it anyway, give "
                "the matrix as a `mixing_matrix` with `must_average: false`"
            )
        return None

    def graph(self, workers: int, seed: int) -> nx.Graph:
        """Return a graph on the nodes 0 to M − 1. The same `seed` gives the same graph.

        Raises:
            RunError: If the graph is not connected.
        """
        import networkx as nx

        graph = self.multi_worker_graph(workers, seed) if workers > 1 else nx.empty_graph(1)
        count = parts(graph)
        if count > 1:
            raise RunError(
                f"the topology '{self.name}' drawn with seed {seed} has {count} disconnected components; "
                "more links or another seed may connect them"
            )
        return graph

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        raise NotImplementedError

    def neighbour_lists(self, workers: int, seed: int) -> tuple[tuple[int, ...], ...]:
        """Return the neighbours of each worker in `graph`, in ascending order."""
        graph = self.graph(workers, seed)
        return tuple(tuple(sorted(graph[worker])) for worker in range(workers))

    def build(self, workers: int, seed: int) -> Topology:
        return Static(self, workers, seed)


class MaybeDirected(GraphSettings):
    """A graph that is directed on request. If it is directed, `mixing` defaults to `uniform`, and may be `push_sum`."""

    directed: bool = False

    @model_validator(mode="before")
    @classmethod
    def _uniform_if_directed(cls, data: Any) -> Any:
        return {"mixing": "uniform", **data} if isinstance(data, dict) and data.get("directed") is True else data

    @model_validator(mode="after")
    def _check_directed_mixing(self) -> Self:
        if self.directed and self.mixing not in DIRECTED_MIXING:
            raise broken_at(("mixing",), self.mixing, f"a directed graph needs {' or '.join(DIRECTED_MIXING)}")
        return self

    @property
    def is_directed(self) -> bool:
        return self.directed


class Topology(ABC):
    """The communication graph of M workers in each round.

    Each worker counts rounds separately: its t-th communication uses the graph of round t.
    """

    spectrum_of: ClassVar[str]
    """The name of the matrix to which `spectral_gap` refers, for display."""

    def __init__(self, settings: TopologySettings, workers: int, seed: int):
        self.settings = settings
        self.workers = workers
        self.seed = seed

        # Every worker requests one row, and workers are usually within a round or two, so all rows of a phase are kept.
        self._rows = lru_cache(CACHED_ROUNDS)(self._rows_of)
        self._diagonal = lru_cache(CACHED_ROUNDS)(lambda phase: self.entries(phase).diagonal().tolist())

    @abstractmethod
    def neighbours(self, worker: int, round: int = 0) -> Sequence[int]:
        """Return the workers to which `worker` may send in a round, in ascending order."""

    @abstractmethod
    def graph(self, round: int = 0) -> nx.Graph:
        """Return the graph of a round. It is a DiGraph if the topology is directed."""

    @abstractmethod
    def entries(self, round: int = 0) -> SparseMatrix:
        """Return the entries of `mixing`, without importing SciPy."""

    def mixing(self, round: int = 0) -> csr_array:
        """Return the `(M, M)` mixing matrix W of a round. Row i holds the weights in x_i ← Σ_j W_ij x_j."""
        return self.entries(round).sparse()

    @abstractmethod
    def spectral_gap(self) -> float:
        """Return 1 minus the asymptotic factor by which one round shrinks the consensus distance."""

    @property
    def rounds_per_gap(self) -> int:
        """The number of rounds to which `spectral_gap` refers."""
        return 1

    def phase(self, round: int) -> int:
        """Return a round that has the same mixing matrix; an earlier one if the matrices repeat."""
        return round

    def weights(self, worker: int, round: int = 0) -> dict[int, float]:
        """Return row `worker` of W without the diagonal: the weight of each worker that sends to it."""
        return self._rows(self.phase(round), False)[worker]

    def own_weight(self, worker: int, round: int = 0) -> float:
        """Return the diagonal entry of W: the weight that `worker` gives to its own value."""
        weight: float = self._diagonal(self.phase(round))[worker]
        return weight

    def shares(self, worker: int, round: int = 0) -> dict[int, float]:
        """Return column `worker` of W without the diagonal: the weight that each of its receivers gives it."""
        return self._rows(self.phase(round), True)[worker]

    def _rows_of(self, phase: int, transposed: bool) -> list[dict[int, float]]:
        matrix = self.entries(phase).transposed() if transposed else self.entries(phase)
        columns = matrix.columns.tolist()
        values = matrix.values.tolist()
        return [
            {j: w for j, w in sorted(zip(columns[a:b], values[a:b], strict=True)) if j != i and w}
            for i, (a, b) in enumerate(itertools.pairwise(matrix.row_starts()))
        ]

    def random_peer(self, worker: int, uniform: float, round: int = 0) -> int | None:
        """Return a uniformly random neighbour, or None if the worker has no neighbour in this round.

        Args:
            worker: The worker that selects a peer.
            uniform: A uniform random number in [0, 1) that determines the choice.
            round: The round.
        """
        neighbours = self.neighbours(worker, round)
        return neighbours[int(uniform * len(neighbours))] if neighbours else None


class Static(Topology):
    """A topology with the same graph in every round."""

    spectrum_of: ClassVar[str] = "W"
    settings: GraphSettings

    def __init__(self, settings: GraphSettings, workers: int, seed: int):
        super().__init__(settings, workers, seed)
        # The graph itself is not stored, because its dictionaries take ten times the memory.
        self._neighbours = settings.neighbour_lists(workers, seed)

    def neighbours(self, worker: int, round: int = 0) -> Sequence[int]:
        return self._neighbours[worker]

    def graph(self, round: int = 0) -> nx.Graph:
        return self.settings.graph(self.workers, self.seed)

    def entries(self, round: int = 0) -> SparseMatrix:
        return self._mixing

    def phase(self, round: int) -> int:
        return 0

    @cached_property
    def _mixing(self) -> SparseMatrix:
        return self.settings.weights_on(self.graph())

    def spectral_gap(self) -> float:
        """Return 1 − |λ₂(W)|, where λ₂ is the eigenvalue of second largest modulus."""
        return 1 - second_modulus(self.entries())


def parts(graph: nx.Graph) -> int:
    """Return the number of connected components (strongly connected components if the graph is directed)."""
    import networkx as nx

    return (nx.number_strongly_connected_components if graph.is_directed() else nx.number_connected_components)(graph)
