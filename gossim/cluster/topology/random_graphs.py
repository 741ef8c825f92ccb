"""Random graphs. Each is sampled once per seed, so arms with the same seed use the same graph."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal

from ...base.errors import RunError
from ...base.rng import Purpose, stream
from ...base.validation.bounds import Bounds
from ...base.validation.fields import AS_INTEGER, Count, Probability, SomeProbability
from .base import GraphSettings, MaybeDirected
from .given_weights import HOW_TO_SPLIT

if TYPE_CHECKING:
    import networkx as nx


class KRegular(GraphSettings):
    """A random graph in which every worker has `degree` links. It is drawn almost uniformly from all such graphs.

    If degree² is much smaller than M, |λ₂| is close to (1 + 2√(degree − 1))/(degree + 1), independently of M. With
    degree 2, the graph usually consists of several disconnected rings.
    Source: Steger and Wormald 1999; Friedman 2008 for the eigenvalue.

    Attributes:
        degree: The number of neighbours of each worker. The degree must be below the number of workers, and either the
            degree or the number of workers must be even.
    """

    regular: ClassVar[bool] = True
    is_random: ClassVar[bool] = True
    example: ClassVar[dict[str, Any]] = {"degree": 4}
    name: Literal["k_regular"] = "k_regular"
    degree: Count

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        is_split = self.degree == 1 and workers > 2
        pairs = f"degree 1 gives disconnected pairs of workers; {HOW_TO_SPLIT}" if is_split else None
        return unfit_degree(workers, self.degree) or pairs

    def mean_degree(self, workers: int) -> float:
        return self.degree

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        return regular_graph(workers, self.degree, stream(seed, Purpose.TOPOLOGY))


def unfit_degree(nodes: int, degree: int, noun: str = "workers") -> str | None:
    """Return the reason why no regular graph with this many nodes and this `degree` exists, or None if one does."""
    if degree >= nodes:
        return f"{nodes} {noun} cannot have degree {degree}: each has only {nodes - 1} others"
    if nodes * degree % 2:
        return f"{nodes} {noun} of degree {degree} are impossible: one of the two numbers must be even"
    return None


def regular_graph(nodes: int, degree: int, random: Any) -> nx.Graph:
    """Sample a graph in which every node has `degree` links. `random` is a NumPy or Python random generator."""
    import networkx as nx

    absent = nodes - 1 - degree
    # The complement of a regular graph is regular too. Sampling the sparser of the two is fast for any degree.
    if absent < degree:
        return nx.complement(nx.random_regular_graph(absent, nodes, seed=random))
    return nx.random_regular_graph(degree, nodes, seed=random)


class KOut(MaybeDirected):
    """Each worker links to `degree` others, which it draws at random.

    By default, links work in both directions, so a worker is also linked to those that drew it. With `directed: true`,
    a worker can contact only the workers that it drew, as in a peer-to-peer system. Those workers can still reply.
    `adpsgd` needs replies, so it rejects most directed graphs, but it accepts this one.

    Attributes:
        directed: Whether a worker can start an exchange only with the workers that it drew. If true, `mixing` is
            `uniform` by default, and may also be `push_sum`.
        degree: The number of other workers that each worker draws.
    """

    is_random: ClassVar[bool] = True
    carries_replies: ClassVar[bool] = True
    example: ClassVar[dict[str, Any]] = {"degree": 3}
    name: Literal["k_out"] = "k_out"
    degree: Count

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        return unfit_degree(workers, self.degree) if self.degree >= workers else None

    def mean_degree(self, workers: int) -> float:
        return self.degree * (1 if self.directed else 2 - self.degree / max(workers - 1, self.degree))

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        random = stream(seed, Purpose.TOPOLOGY)
        graph = nx.empty_graph(workers, create_using=nx.DiGraph if self.directed else nx.Graph)
        for worker in range(workers):
            drawn = random.choice(workers - 1, self.degree, replace=False).tolist()
            graph.add_edges_from((worker, other + (other >= worker)) for other in drawn)
        return graph


class ErdosRenyi(GraphSettings):
    """Each pair of workers is linked independently with probability `edge_probability`.

    The graph is almost surely connected if this probability is well above ln(M)/M. A run whose graph is not connected
    stops with an error.
    Source: Erdős and Rényi 1960; Gilbert 1959.

    Attributes:
        edge_probability: The probability that a pair of workers is linked.
    """

    is_random: ClassVar[bool] = True
    example: ClassVar[dict[str, Any]] = {"edge_probability": 0.5}
    name: Literal["erdos_renyi"] = "erdos_renyi"
    edge_probability: SomeProbability

    def mean_degree(self, workers: int) -> float:
        return self.edge_probability * (workers - 1)

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        return nx.fast_gnp_random_graph(workers, self.edge_probability, seed=stream(seed, Purpose.TOPOLOGY))


class SmallWorld(GraphSettings):
    """A ring in which each worker is linked to its `neighbours` nearest workers, with some links rewired at random.

    If the graph is not connected, gossim draws it again, up to 100 times.
    Source: Watts and Strogatz 1998.

    Attributes:
        neighbours: The number of nearest workers to which each worker is linked before the rewiring, half of them on
            each side.
        rewiring_probability: The probability that one end of a link is moved to a random worker.
    """

    TRIES: ClassVar[int] = 100
    is_random: ClassVar[bool] = True
    example: ClassVar[dict[str, Any]] = {"neighbours": 4, "rewiring_probability": 0.1}
    name: Literal["small_world"] = "small_world"
    neighbours: Annotated[int, Bounds("an even number >= 2 (half on each side)", ge=2, multiple_of=2), AS_INTEGER]
    rewiring_probability: Probability

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        if self.neighbours >= workers:
            return f"{workers} workers cannot have {self.neighbours} neighbours: each has only {workers - 1} others"
        return None

    def mean_degree(self, workers: int) -> float:
        return self.neighbours

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        parameters = workers, self.neighbours, self.rewiring_probability
        try:
            return nx.connected_watts_strogatz_graph(*parameters, self.TRIES, seed=stream(seed, Purpose.TOPOLOGY))
        except nx.NetworkXError:
            raise RunError(
                f"the topology '{self.name}' drawn with seed {seed} was not connected in {self.TRIES} draws; "
                "more neighbours or less rewiring may help"
            ) from None
