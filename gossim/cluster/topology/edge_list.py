"""Topologies read from an edge list file."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal

from pydantic import model_validator

from ...readers.edges import Edge, read_edges
from ...readers.from_file import FromFile, Reading
from ...schema.fields import FileName
from ...schema.violations import broken_at
from ..selection import one_based_hint
from .base import GraphSettings, parts
from .mixing import DIRECTED_MIXING

if TYPE_CHECKING:
    import networkx as nx


class EdgeList(GraphSettings, FromFile):
    """A graph read from a file with one link per line, written as `i,j` or `i j`.

    A header, comments and edge weights are ignored, and a link that is listed twice counts once. If `directed` is true,
    i sends to j but not the reverse, and `mixing` must be `uniform` or `push_sum`. An arm with fewer workers uses the
    subgraph of its workers, which must be connected.
    """

    name: Literal["edge_list"] = "edge_list"
    file: FileName
    directed: bool = False

    @model_validator(mode="before")
    @classmethod
    def _uniform_if_directed(cls, data: Any) -> Any:
        return {"mixing": "uniform", **data} if isinstance(data, dict) and data.get("directed") is True else data

    @model_validator(mode="after")
    def _check_directed_mixing(self) -> EdgeList:
        if self.directed and self.mixing not in DIRECTED_MIXING:
            raise broken_at(("mixing",), self.mixing, f"a directed graph needs {' or '.join(DIRECTED_MIXING)}")
        return self

    def read(self) -> Reading[tuple[Edge, ...]]:
        return read_edges(self.file)

    @property
    def is_directed(self) -> bool:
        return self.directed

    def describe_out_of_range(self, workers: int) -> str | None:
        links = self.read().content
        link = next((link for link in links if max(link.i, link.j) >= workers), None)
        if link is None:
            return None
        hint = one_based_hint({worker for edge in links for worker in (edge.i, edge.j)}, workers)
        return f"{self.file}, line {link.line}: links {link.i} and {link.j}{hint}"

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        linked = {worker for _, *link in self.read().content if max(link) < workers for worker in link}
        alone = next((worker for worker in range(workers) if worker not in linked), None)
        if alone is not None:
            hint = one_based_hint({worker for _, *link in self.read().content for worker in link}, workers)
            return f"worker {alone} has no link to any other of the {workers} workers{hint}"
        count = parts(self.multi_worker_graph(workers, seed=0))
        kind = "strongly connected" if self.directed else "disconnected"
        return f"the {workers} workers form {count} {kind} components" if count > 1 else None

    def mean_degree(self, workers: int) -> float:
        return 2 * len(self.read().content) / workers

    def multi_worker_graph(self, workers: int, seed: int) -> nx.Graph:
        import networkx as nx

        graph = nx.empty_graph(workers, create_using=nx.DiGraph if self.directed else nx.Graph)
        graph.add_edges_from((i, j) for _, i, j in self.read().content if max(i, j) < workers)
        return graph
