"""Conversion of arrays, data frames and graphs in a scenario to plain values, which can be stored and compared."""

from __future__ import annotations

import logging
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, TypeVar

import numpy as np

from ...base.errors import InputError
from ...base.limits import YAML_CHARACTERS
from ...readers.matrices.frames import (
    frame_links,
    frame_matrix,
    frame_text,
    frame_values,
    is_frame,
    is_series,
    lists_links,
)
from ...readers.matrices.graph_files import numbered_links
from ...readers.matrices.labels import Labelled, is_numbering, label_conflicts, order_note
from ...readers.matrices.matrix import packed_matrix
from ...readers.matrices.mixing import in_one_order, square_matrix, weight_of
from ...readers.matrices.packed import PACKED
from .inline import pack

READABLE = 1024
"""Up to this number of values, a matrix or a graph is stored as lists. The size of a scenario file is limited."""

POINTS = {("problem", "start")} | {
    ("problem", "model", key) for key in ("values", "start", "optimum", "spectrum", "hessian")
}
"""The keys that take one value or vector for each worker."""

LINKS = {("network", "latency_s"), ("network", "bandwidth_bytes_per_s")}

SECTIONS = {(), ("problem",), ("problem", "model"), ("network",), *LINKS}
"""The sections, besides the topologies, that are searched for objects."""

T = TypeVar("T")


@dataclass
class Findings:
    """The assumptions of a conversion, and the labels of each converted object, which a scenario does not store."""

    notes: list[str] = field(default_factory=list)
    labels: dict[str, tuple[str, ...]] = field(default_factory=dict)

    def unlabelled(self, labelled: Labelled[T], location: str, noun: str) -> T:
        """Record which worker each label becomes, and return the content."""
        if labelled.labels and not is_numbering(labelled.labels):
            self.labels[location] = labelled.labels
            self.notes.append(order_note(location, labelled.labels, noun))
        return labelled.content

    def log(self) -> None:
        for warning in dict.fromkeys([*self.notes, *label_conflicts(self.labels)]):
            logging.getLogger("gossim").warning("%s", warning)


def with_plain_topologies(data: Any) -> Any:
    """Replace the arrays, data frames and graphs in a scenario, in a sweep's grid, or in dotted overrides.

    These are the topologies, the values of the workers, and the matrices of the network. Assumptions about their
    labels are logged as warnings.

    Raises:
        InputError: If one is invalid, or if together they are too large for a scenario file.
    """
    findings = Findings()
    plain = _converted(data, (), findings)
    size = sum(map(len, set(_packed_strings(plain))))
    if size > 0.9 * YAML_CHARACTERS.maximum:
        raise InputError(
            f"topology: takes {size:,} characters, too many to store in the scenario; save it with numpy.save, "
            "scipy.sparse.save_npz or networkx.write_edgelist, and give its name as `file`"
        )
    findings.log()
    return plain


def _converted(value: Any, path: tuple[str, ...], findings: Findings) -> Any:
    """Convert the value at a path of keys. In a grid, a list holds the alternatives."""
    location = ".".join(path)
    keys = path[1:] if path[:1] == ("sweep",) else path
    keys = keys[2:] if keys[:1] == ("arms",) else keys

    if keys == ("topology", "matrix"):
        return _matrices(value, location, findings)
    if keys in POINTS:
        return _points(value, location, findings)
    if keys in LINKS and is_frame(value):
        return {"matrix": packed_matrix(frame_text(value), location)}
    if keys[:2] in LINKS and keys[2:] == ("matrix",) and is_frame(value):
        return packed_matrix(frame_text(value), location)

    is_topology = keys in (("topology",), ("topology", "base"))
    if not (is_topology or keys in SECTIONS) or len(path) > 5:
        return value
    if is_topology and (_is_graph(value) or (is_frame(value) and lists_links(value))):
        value = {"name": "edge_list", "edges": value}
    elif is_topology and (_is_array(value) or _is_rows(value)):
        value = {"name": "mixing_matrix", "matrix": value}

    if keys and isinstance(value, list):
        return [inner if _is_nested(inner, 5) else _converted(inner, path, findings) for inner in value]
    if not isinstance(value, Mapping) or (keys == ("problem", "model") and _is_custom(value.get("name"))):
        return value
    if is_topology and "edges" in value:
        value = {**value, **_edges(value["edges"], value.get("directed"), location, findings)}
    return {key: _converted(inner, (*path, *str(key).split(".")), findings) for key, inner in value.items()}


def _is_custom(name: Any) -> bool:
    """Return whether a model is the user's own, whose parameters may mean anything."""
    return callable(name) or ":" in str(name)


def _points(value: Any, location: str, findings: Findings) -> Any:
    """Return a data frame or a series as lists in the order of the workers. A list may hold several."""

    def plain(table: Any) -> Any:
        if not (is_frame(table) or is_series(table)):
            return table
        return findings.unlabelled(frame_values(table, location, findings.notes), location, "rows")

    return [plain(inner) for inner in value] if isinstance(value, list) else plain(value)


def _is_graph(value: Any) -> bool:
    return "networkx" in sys.modules and isinstance(value, sys.modules["networkx"].Graph)


def _is_array(value: Any) -> bool:
    return getattr(value, "ndim", 0) > 0


def _is_rows(value: Any) -> bool:
    """Return whether a value is a list of lists of numbers."""
    return _is_nested(value, 2) and not _is_nested(value, 3) and not _is_array(value[0][0] if value[0] else 0)


def _is_nested(value: Any, levels: int) -> bool:
    """Return whether the first items of a value are lists, to at least this number of levels."""
    if not isinstance(value, list | tuple):
        return False
    return levels == 1 or (bool(value) and _is_nested(value[0], levels - 1))


def _numpy(value: Any) -> Any:
    """Return a tensor or a matrix as a NumPy array. A sparse array of SciPy is unchanged."""
    if hasattr(value, "tocoo"):
        return value
    return np.asarray(value.detach().cpu().double().to_dense() if hasattr(value, "detach") else value)


def _matrices(value: Any, location: str, findings: Findings, count: int = 1) -> Any:
    """Return a matrix, or a sequence of `count` matrices in all, as lists or packed."""
    if _is_graph(value):
        raise InputError(f"{location}: is a graph; give it as {{'name': 'edge_list', 'edges': graph}}")
    if is_frame(value):
        value = findings.unlabelled(frame_matrix(value, location, findings.notes), location, "rows").sparse()
    elif isinstance(value, list | tuple) and any(map(is_frame, value)):
        value = _frames_in_one_order(value, location, findings)

    if _is_array(value) and value.ndim == 3:
        value = list(value)
    elif isinstance(value, list | tuple) and value and getattr(value[0], "ndim", 0) == 1:
        value = [row.tolist() if _is_array(row) else row for row in value]

    if _is_rows(value):
        is_square = all(isinstance(row, list | tuple) and len(row) == len(value) for row in value)
        if count * len(value) ** 2 <= READABLE or not is_square:
            return value
        if not all(type(cell) in (int, float) for row in value for cell in row):
            value = [[weight_of(cell, f"{location}: row {i}: ") for cell in row] for i, row in enumerate(value)]
        value = np.array(value)

    if isinstance(value, list | tuple) and count < READABLE**2 and not _is_nested(value, 5):
        return [_matrices(inner, location, findings, count * len(value)) for inner in value]
    if not _is_array(value):
        return value

    matrix = square_matrix(_numpy(value), f"{location}: ")
    if count * matrix.size**2 <= READABLE:
        return matrix.toarray().tolist()
    last = matrix.size - 1  # a zero in the last corner records the size
    return pack(np.vstack([np.column_stack([matrix.rows, matrix.columns, matrix.values]), [last, last, 0]]))


def _frames_in_one_order(values: Sequence[Any], location: str, findings: Findings) -> list[Any]:
    """Replace the data frames in a sequence of matrices by arrays, in the order of the first one's labels."""
    frames = [frame_matrix(value, location, findings.notes) for value in values if is_frame(value)]
    findings.unlabelled(frames[0], location, "rows")
    matrices = iter(in_one_order(location, frames, findings.notes))
    return [next(matrices).sparse() if is_frame(value) else value for value in values]


def _edges(value: Any, directed: Any, location: str, findings: Findings) -> dict[str, Any]:
    """Return `edges` for a graph, a data frame, an array or a list, and `directed` if a graph decides it."""
    decided = {}
    if _is_graph(value):
        links = findings.unlabelled(numbered_links(value, location), location, "nodes")
        if directed is True and not value.is_directed():
            links += [(j, i, weight) for i, j, weight in links if i != j]
        if directed is None and value.is_directed():
            decided = {"directed": True}
        value = _link_lists(links, location)
    elif is_frame(value):
        value = _link_lists(findings.unlabelled(frame_links(value, location), location, "nodes"), location)
    elif _is_array(value) and not hasattr(value, "tocoo"):
        value = _numpy(value).tolist()

    if _is_rows(value) and 3 * len(value) > READABLE and all(map(_is_link, value)):
        value = pack(np.array([(*link, np.nan)[:3] for link in value], dtype=np.float64))
    return {"edges": value, **decided}


def _link_lists(links: list[tuple[Any, Any, Any]], location: str) -> list[list[Any]]:
    return [[i, j] if w is None else [i, j, weight_of(w, f"{location}, link {i} to {j}: ")] for i, j, w in links]


def _is_link(link: Any) -> bool:
    """Return whether a link can be packed. Any other is left for validation to describe."""
    is_numbers = isinstance(link, list | tuple) and all(type(number) in (int, float) for number in link)
    return is_numbers and len(link) in (2, 3) and all(0 <= end < 2**31 and end == int(end) for end in link[:2])


def _packed_strings(value: Any, depth: int = 0) -> Iterator[str]:
    if isinstance(value, str) and value.startswith(PACKED):
        yield value
    elif isinstance(value, dict | list) and depth < 7:
        for inner in value.values() if isinstance(value, dict) else value:
            yield from _packed_strings(inner, depth + 1)
