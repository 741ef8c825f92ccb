"""Readers for GraphML and GML files, and the numbering of the nodes of a networkx graph."""

from __future__ import annotations

import io
import re
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any
from xml.etree import ElementTree

from ...base.errors import InputError
from ...base.limits import GRAPH_BYTES, GRAPH_NESTING
from ..from_file import cache_by_file
from ..text.cells import decode_file, require_file_size
from .labels import Labelled, worker_order

if TYPE_CHECKING:
    import networkx as nx


GRAPHML_NAMESPACE = "{http://graphml.graphdrawing.org/xmlns}"

GML_TOKEN = re.compile(r'"[^"]*"|#.*|[\[\]]|[^\s\[\]"#]+')
GML_NUMBER = re.compile(r"(?P<digits>[-+]?\d+)(?P<exponent>[eE][-+]?\d+)?|[-+]?((\d+\.\d*|\.\d+)([eE][-+]?\d+)?|INF)")


def is_graph_file(file: str) -> bool:
    """Return whether the name of a file says that it is in GraphML or GML."""
    return Path(file).suffix.lower() in (".graphml", ".xml", ".gml")


@cache_by_file
def read_graph(file: str) -> nx.Graph:
    """Read a GraphML or GML file. Raises InputError."""
    import networkx as nx

    require_file_size(file, GRAPH_BYTES)
    kind = "GML" if file.lower().endswith(".gml") else "GraphML"
    try:
        graph = _read_gml(file) if kind == "GML" else _read_graphml(file)
    except InputError:
        raise
    except OSError as error:
        raise InputError(f"{file}: cannot be read: {error.strerror}") from None
    except (nx.NetworkXError, SyntaxError, ValueError, LookupError, TypeError, AttributeError) as error:
        raise InputError(f"{file}: is not valid {kind}: {' '.join(str(error).split())}") from None

    default = graph.graph.get("edge_default")
    if isinstance(default, dict) and default.get("weight") is not None:
        for *_, attributes in graph.edges(data=True):
            attributes.setdefault("weight", default["weight"])
    return graph


def _require_nesting(file: str, depth: int) -> None:
    if depth > GRAPH_NESTING.maximum:
        raise InputError(f"{file}: is nested too deeply: {GRAPH_NESTING.exceeded()}")


def _read_graphml(file: str) -> nx.Graph:
    """Read GraphML. Elements without a namespace are taken to be in that of GraphML."""
    import networkx as nx

    content = Path(file).read_bytes()
    depth = 0
    for event, element in ElementTree.iterparse(io.BytesIO(content), events=("start", "end")):
        depth += 1 if event == "start" else -1
        _require_nesting(file, depth)
        if not element.tag.startswith("{"):
            element.tag = GRAPHML_NAMESPACE + element.tag

    root = element  # the last element to end
    count = len(root.findall(f"{GRAPHML_NAMESPACE}graph"))
    if count != 1:
        namespace = GRAPHML_NAMESPACE.strip("{}")
        raise InputError(f"{file}: must have one <graph> in the namespace {namespace} or in none, but has {count}")
    return nx.parse_graphml(ElementTree.tostring(root, encoding="unicode"))


def _read_gml(file: str) -> nx.Graph:
    """Read GML. Nodes are named by their labels if these are distinct, and otherwise by their ids."""
    import networkx as nx

    text = _with_decimal_points(file, decode_file(file))
    # Real networks list parallel links without declaring a multigraph, which networkx rejects.
    if not re.search(r"\bmultigraph\s+\d", text):
        text = re.sub(r"\bgraph\s*\[", "graph [ multigraph 1", text, count=1)
    graph = nx.parse_gml(text, label=None)
    labels = {node: str(label) for node, label in graph.nodes(data="label") if label is not None}
    return nx.relabel_nodes(graph, labels) if len(set(labels.values())) == len(graph) else graph


def _with_decimal_points(file: str, text: str) -> str:
    """Return GML with `1e-05` written as `1.0e-05`. networkx would read the former as 1, followed by the key `e`.

    Raises:
        InputError: If a value only begins like a number, or the lists are nested too deeply.
    """
    depth = 0

    def checked(match: re.Match[str]) -> str:
        nonlocal depth
        token = match[0]
        if token == "[":
            depth += 1
            _require_nesting(file, depth)
        elif token == "]":
            depth -= 1

        if token[0] not in "+-.0123456789":
            return token
        number = GML_NUMBER.fullmatch(token)
        if number is None:
            line = text.count("\n", 0, match.start()) + 1
            raise InputError(f"{file}, line {line}: {token[:40]!r}: must be a number such as 0.25, or be in quotes")
        return f"{number['digits']}.0{number['exponent']}" if number["exponent"] else token

    return GML_TOKEN.sub(checked, text)


def worker_numbers(nodes: Iterable[Any]) -> Labelled[dict[Any, int]]:
    """Return the worker of each node, and the label of each worker. A node may be listed several times."""
    distinct = list(dict.fromkeys(nodes))
    ordered = [distinct[index] for index in worker_order([str(node) for node in distinct])]
    return Labelled({node: worker for worker, node in enumerate(ordered)}, tuple(map(str, ordered)))


def numbered_links(graph: nx.Graph, source: str) -> Labelled[list[tuple[int, int, Any]]]:
    """Return the two workers of each link, and its attribute `weight` or None. Raises InputError for a lone node."""
    if lone := [node for node, degree in graph.degree if not degree]:
        raise InputError(f"{source}: the node {lone[0]!r} has no link")
    workers, labels = worker_numbers(graph)
    return Labelled([(workers[u], workers[v], weight) for u, v, weight in graph.edges(data="weight")], labels)
