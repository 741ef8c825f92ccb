"""Matrices and links that are written in a scenario: as lists or, if they are large, packed into one string."""

from __future__ import annotations

from functools import lru_cache
from typing import Annotated, Any

import numpy as np
from pydantic import AfterValidator

from ...base.errors import InputError
from ...base.limits import MIXING_SEQUENCE
from ...base.validation.violations import rule_error
from ...readers.from_file import Reading
from ...readers.matrices.edges import Edge, edges_of, reject_adjacency_matrix
from ...readers.matrices.entries import SparseMatrix
from ...readers.matrices.mixing import square_matrix, weight_of
from ...readers.matrices.packed import DAMAGED, PACKED, pack_bytes, unpack_bytes
from ...readers.text.numerals import RANK


def pack(triples: np.ndarray) -> str:
    """Return an array of shape `(count, 3)` as a string, exactly. A weight of NaN stands for none.

    The content is float64 values: all i, all j, and then all weights.
    """
    return pack_bytes(triples.T.astype("<f8").tobytes())


def _unpack(text: str) -> np.ndarray:
    if not text.startswith(PACKED):
        raise InputError("must be a list; give the name of a file as `file`")
    content = unpack_bytes(text)
    try:
        triples = np.frombuffer(content, "<f8").reshape(3, -1).T
    except ValueError:
        raise InputError(DAMAGED) from None
    indices = triples[:, :2]
    if not indices.size or not np.all((indices >= 0) & (indices < 2**31)):
        raise InputError(DAMAGED)
    return triples


@lru_cache(maxsize=16)
def inline_matrices(value: Any) -> tuple[SparseMatrix, ...]:
    """Return the matrices of a list of rows, of a packed matrix, or of a list of either. Raises InputError."""
    first = value[0] if isinstance(value, tuple) and value else None
    is_sequence = str(first).startswith(PACKED) or (isinstance(first, tuple) and first and isinstance(first[0], tuple))
    if is_sequence:
        MIXING_SEQUENCE.require(len(value), "matrix")
        return tuple(_matrix(matrix, f"matrix {number}: ") for number, matrix in enumerate(value))
    return (_matrix(value, ""),)


def _matrix(value: Any, location: str) -> SparseMatrix:
    if isinstance(value, str):
        from scipy.sparse import coo_array

        triples = _unpack(value)
        rows, columns = triples[:, :2].astype(np.int64).T
        return square_matrix(coo_array((triples[:, 2], (rows, columns))), location)
    if not (isinstance(value, tuple) and value and all(isinstance(row, tuple) for row in value)):
        raise InputError(f"{location}must be a list of rows, as in [[0.75, 0.25], [0.25, 0.75]]")
    for i, row in enumerate(value):
        if len(row) != len(value):
            raise InputError(f"{location}row {i} has {len(row)} weights, but there are {len(value)} rows")
    weights = [
        [weight_of(cell, f"{location}row {i}, column {j}: ") for j, cell in enumerate(row)]
        for i, row in enumerate(value)
    ]
    return square_matrix(np.array(weights), location)


@lru_cache(maxsize=16)
def inline_edges(value: Any, weighted: bool) -> Reading[tuple[Edge, ...]]:
    """Return the links of a list of `[i, j]` or `[i, j, weight]`, or of a packed one. Raises InputError."""
    if isinstance(value, str):
        links = [(int(i), int(j), None if np.isnan(weight) else weight) for i, j, weight in _unpack(value).tolist()]
        return edges_of(links, "edges", weighted)
    if not isinstance(value, tuple):
        raise InputError("edges: must be a list of links, as in [[0, 1], [1, 2]]")
    if all(isinstance(link, tuple) and len(link) == len(value) for link in value):
        reject_adjacency_matrix("edges", [[str(cell) for cell in link] for link in value])
    for number, link in enumerate(value):
        if not (isinstance(link, tuple) and len(link) in (2, 3) and all(map(_is_worker, link[:2]))):
            raise InputError(f"edges, link {number}: must be two workers and an optional weight, as in [0, 1, 0.25]")
    return edges_of([(int(i), int(j), next(iter(rest), None)) for i, j, *rest in value], "edges", weighted)


def _is_worker(value: Any) -> bool:
    return isinstance(value, int | float) and abs(value) < 2**53 and RANK.holds(float(value))


def _immutable(value: Any, depth: int = 0) -> Any:
    if isinstance(value, list | tuple) and depth < 3:
        return tuple(_immutable(inner, depth + 1) for inner in value)
    if isinstance(value, bool) or not (isinstance(value, int | float | str) or (value is None and not depth)):
        raise rule_error("must be a list of lists of numbers")
    return value


Inline = Annotated[Any, AfterValidator(_immutable)]
"""Nested lists, which become tuples, a packed string, or null."""
