"""Topologies that are given as a list of links."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Literal, Self

import numpy as np
from pydantic import model_validator

from ...base.errors import InputError
from ...base.files import trust
from ...base.validation.fields import FileName
from ...base.validation.violations import broken_at, rule_error, truncated_yaml
from ...readers.from_file import FromFile, Reading, cache_by_file
from ...readers.matrices.edges import Edge, read_edges
from ...readers.matrices.entries import SparseMatrix
from ...readers.matrices.graph_files import is_graph_file, read_graph
from ..selection import one_based_hint
from .base import MaybeDirected, parts
from .given_weights import ANYWAY, HOW_TO_SPLIT, GivenWeights
from .inline import Inline, inline_edges

if TYPE_CHECKING:
    import networkx as nx


class EdgeList(MaybeDirected, FromFile):
    """Any graph: a `file` with one link `i,j` per line, a GraphML or GML file, or inline `edges`.

    A link that is listed twice counts once, and a link from a worker to itself is ignored. Arms with different numbers
    of workers can share a graph. The largest of these arms must have all the workers that the graph mentions. Smaller
    arms use only the workers with the lowest indices. The links between these workers must still form a connected
    graph.

    With `weighted: true`, the line `i,j,w` describes an edge from worker i to worker j. When worker j averages, it
    gives the parameters of worker i the weight w. This is the entry in row j and column i of the mixing matrix. In an
    undirected graph, the same weight applies in both directions. The entry `i,i,w` sets W_ii; by default, W_ii is
    chosen so that row i sums to 1.

    Attributes:
        directed: If true, the link `i,j` lets i send to j, but not j to i. A directed graph needs `mixing: uniform` or
            `mixing: push_sum`. A directed GraphML or GML file changes the default to true, unless it has every link
            in both directions.
        file: The path of a file with one link `i,j` per line, or of a GraphML or GML file. Give either this key or
            `edges`.
        edges: The links as an inline list, such as `[[0, 1], [1, 2]]`, in place of `file`.
        weighted: Whether each link has a third number, which is its weight in W and replaces `mixing`.
        must_average: Whether the columns of W must sum to 1 and the graph must be connected, so that the workers agree
            on their mean. Setting it to false needs `weighted: true`.
    """

    name: Literal["edge_list"] = "edge_list"
    file: FileName | None = None
    edges: Inline = None
    weighted: bool = False
    must_average: bool = True

    @model_validator(mode="before")
    @classmethod
    def _directed_if_the_file_says_so(cls, data: Any) -> Any:
        file = data.get("file") if isinstance(data, dict) and "directed" not in data else None
        if isinstance(file, str) and is_graph_file(file) and trust.current_trust().files:
            with suppress(InputError):  # `read` reports it
                if _has_directions(read_graph(file), bool(data.get("weighted"))):
                    return {"mixing": "uniform", "directed": True, **data}
        return data

    @model_validator(mode="after")
    def _check_keys(self) -> Self:
        if bool(self.file) == (self.edges is not None):
            raise rule_error("must have exactly one of file and edges; an arm can set the other to null")
        if self.weighted and self.mixing != ("uniform" if self.directed else "metropolis_hastings"):
            raise broken_at(("mixing",), self.mixing, "cannot be combined with `weighted: true`")
        if not (self.weighted or self.must_average):
            raise broken_at(("must_average",), False, "needs `weighted: true`")
        return self

    def read(self) -> Reading[tuple[Edge, ...]]:
        if not self.file:
            return Reading((), []) if self.edges is None else inline_edges(self.edges, self.weighted)
        edges, notes = read_edges(self.file, self.weighted)
        if is_graph_file(self.file):
            if self.directed and not edges.directed:
                raise InputError(f"{self.file}: is an undirected graph, which contradicts `directed: true`")
        elif edges.directed not in (None, self.directed):
            notes = [*notes, *_direction_notes(self.file, self.weighted)]
        return Reading(edges.links, notes)

    def labelled_inputs(self) -> dict[str, tuple[str, ...]]:
        return {self.file: read_edges(self.file, self.weighted).content.labels} if self.file else {}

    def _links(self, workers: int) -> list[Edge]:
        """Return the links among the first workers. A weight of 0 is no link, and neither is one on the diagonal."""
        return [link for link in self.read().content if link.i != link.j and link.weight != 0 and _fits(link, workers)]

    @property
    def gives_weights(self) -> bool:
        return self.weighted or super().gives_weights

    def given_weights(self, workers: int) -> GivenWeights:
        if not self.weighted:
            return super().given_weights(workers)
        return GivenWeights(lambda: [self._matrix(workers)], workers, "weighted: false", must_average=self.must_average)

    def weights_on(self, graph: nx.Graph) -> SparseMatrix:
        return self._matrix(len(graph)) if self.weighted and len(graph) > 1 else super().weights_on(graph)

    def unfit_to_average(self, undirected: bool = False) -> str | None:
        return None if self.weighted else super().unfit_to_average(undirected)  # `unfit_weights` names the row

    def _matrix(self, workers: int) -> SparseMatrix:
        """Return the matrix of the listed weights. Raises InputError if a link has two different ones."""

        listed: dict[tuple[int, int], Edge] = {}
        for link in filter(lambda link: _fits(link, workers), self.read().content):
            positions = [(link.j, link.i)]
            if not self.directed:
                positions.append((link.i, link.j))
            for entry in positions:
                before = listed.setdefault(entry, link)
                if before.weight != link.weight:
                    hint = "" if before.i == link.i else "; for a weight in each direction, write `directed: true`"
                    raise InputError(
                        f"{link.location}: gives the link of {link.i} and {link.j} the weight {link.weight:g}, but it "
                        f"already has {before.weight:g}{hint}"
                    )

        rows, columns = np.array(list(listed), dtype=np.int64).reshape(-1, 2).T
        weights = np.array([link.weight for link in listed.values()], dtype=np.float64)

        rest = np.setdiff1d(np.arange(workers), rows[rows == columns])
        diagonal = 1 - np.bincount(rows, weights, minlength=workers)[rest]
        rows = np.concatenate([rows, rest])
        columns = np.concatenate([columns, rest])
        return SparseMatrix.summed(workers, rows, columns, np.concatenate([weights, diagonal])).without_zeros()

    def describe_out_of_range(self, workers: int) -> str | None:
        link = next((link for link in self.read().content if not _fits(link, workers)), None)
        if link and (labels := self.labelled_inputs().get(self.file or "")):
            degrees = Counter(labels[node] for edge in self.read().content for node in (edge.i, edge.j))
            rarest = truncated_yaml(sorted(degrees, key=degrees.__getitem__))
            return f"has {len(labels)} nodes (rarest first: {rarest}), so {labels[workers]!r} is worker {workers}"
        return None if link is None else f"{link.location}: links {link.i} and {link.j}{self._one_based_hint(workers)}"

    def _one_based_hint(self, workers: int) -> str:
        return one_based_hint({worker for link in self.read().content for worker in (link.i, link.j)}, workers)

    def _gap_hint(self) -> str:
        """Return how to renumber the nodes if their ids have gaps, and an empty string otherwise."""
        ids = {worker for link in self.read().content for worker in (link.i, link.j)}
        if max(ids) < len(ids):
            return ""
        return (
            f"; the {len(ids)} nodes have ids up to {max(ids)}: renumber them from 0 to {len(ids) - 1}, or save the "
            "graph as GraphML, whose nodes gossim numbers in ascending order"
        )

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        linked = {worker for link in self._links(workers) for worker in (link.i, link.j)}
        alone = next((worker for worker in range(workers) if worker not in linked), None)
        if alone is not None and self.must_average:
            hint = self._one_based_hint(workers) or self._gap_hint() or f"; {HOW_TO_SPLIT}"
            return f"worker {alone} has no link to any other of the {workers} workers{hint}"
        if self.weighted:
            try:
                self._matrix(workers)
            except InputError as error:
                return str(error)

        count = parts(self.multi_worker_graph(workers, seed=0))
        if count == 1 or not self.must_average:
            return None
        kind = "strongly connected" if self.directed else "disconnected"
        remedy = f"{ANYWAY}; {HOW_TO_SPLIT}" if self.weighted else HOW_TO_SPLIT
        return f"the {workers} workers form {count} {kind} components; {remedy}"

    def mean_degree(self, workers: int) -> float:
        links = {(link.i, link.j) for link in self._links(workers)}
        return len(links if self.directed else links | {(j, i) for i, j in links}) / workers

    def graph(self, workers: int, seed: int) -> nx.Graph:
        if self.must_average:
            return super().graph(workers, seed)
        return self.multi_worker_graph(workers, seed)  # it need not be connected

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        graph = nx.empty_graph(workers, create_using=nx.DiGraph if self.directed else nx.Graph)
        graph.add_edges_from((link.i, link.j) for link in self._links(workers))
        return graph


@cache_by_file
def _direction_notes(file: str, weighted: bool) -> list[str]:
    """Return the note for a table that states another direction than the scenario, unless all links go both ways."""
    edges = read_edges(file, weighted).content
    pairs = {(link.i, link.j) for link in edges.links}
    if all((j, i) in pairs for i, j in pairs):
        return []
    if edges.directed:
        return [f"{file}: says that it is directed, but each link is used in both directions; write `directed: true`"]
    return [f"{file}: says that it is undirected, but with `directed: true`, each link is used in one direction only"]


def _fits(link: Edge, workers: int) -> bool:
    return max(link.i, link.j) < workers


def _has_directions(graph: nx.Graph, is_weighted: bool) -> bool:
    """Return whether a graph differs from its reverse. Weights may differ by direction, so they always count."""
    return graph.is_directed() and (is_weighted or not all(graph.has_edge(j, i) for i, j in graph.edges()))
