"""Readers for data frames and series of pandas. Their labels mean the same as in a file that `to_csv` writes."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

import numpy as np

from ...base.errors import InputError
from ..text.header import fold_name
from .edges import endpoint_columns, reject_adjacency_matrix, weight_column
from .entries import SparseMatrix
from .graph_files import worker_numbers
from .labels import Labelled, as_integers, have_same_labels, named_ends
from .mixing import is_weight, labelled_matrix
from .vectors import arrange_values

if TYPE_CHECKING:
    import pandas as pd


def is_frame(value: Any) -> bool:
    return "pandas" in sys.modules and isinstance(value, sys.modules["pandas"].DataFrame)


def is_series(value: Any) -> bool:
    return "pandas" in sys.modules and isinstance(value, sys.modules["pandas"].Series)


def lists_links(frame: pd.DataFrame) -> bool:
    """Return whether the columns of a frame name the two ends of a link, and not the workers of a matrix."""
    if _has_ends_in_index(frame):
        return True
    columns = _strings(frame.columns)
    return named_ends(columns) is not None and set(columns) != set(_strings(frame.index))


def frame_matrix(frame: pd.DataFrame, source: str, notes: list[str]) -> Labelled[SparseMatrix]:
    """Return the mixing matrix in a frame. Raises InputError."""
    if frame.shape[1] == len(frame) + 1 and have_same_labels(_strings(frame.iloc[:, 0]), _strings(frame.columns[1:])):
        frame = frame.iloc[:, 1:].set_axis(frame.iloc[:, 0])  # as pandas.read_csv returns it without `index_col`

    rows = _strings(frame.index)
    columns = _strings(frame.columns)
    default = [str(number) for number in range(len(rows))]
    if rows == default and not as_integers(columns):
        rows = []
    elif columns == default and not as_integers(rows):
        columns = []
    return labelled_matrix(source, _numbers(frame, source), rows, columns, notes)


def frame_values(table: pd.DataFrame | pd.Series, source: str, notes: list[str]) -> Labelled[list[Any]]:
    """Return the values in a frame or a series as lists, in the order of the workers. Raises InputError."""
    frame = table.to_frame("value") if is_series(table) else table
    if frame.empty:
        raise InputError(f"{source}: has no numbers")

    levels = range(frame.index.nlevels)
    header = [*(_index_name(name) for name in frame.index.names), *_strings(frame.columns)]
    columns = [_strings(frame.index.get_level_values(level)) for level in levels]
    columns += [_strings(frame.iloc[:, column]) for column in range(frame.shape[1])]

    arrangement = arrange_values(source, header, columns, None, notes, index_columns=len(levels))
    if is_series(table):  # its items may be vectors
        return Labelled(table.iloc[arrangement.rows].tolist(), arrangement.labels)
    numbers = _numbers(frame.iloc[arrangement.rows, [column - len(levels) for column in arrangement.columns]], source)
    return Labelled(numbers.reshape(arrangement.shape).tolist(), arrangement.labels)


def frame_links(frame: pd.DataFrame, source: str) -> Labelled[list[tuple[Any, Any, Any]]]:
    """Return the two workers of the link in each row, and its weight or None. Raises InputError."""
    if _has_ends_in_index(frame):
        frame = frame.reset_index(allow_duplicates=True)
    header = [fold_name(name) for name in _strings(frame.columns)]
    if len(header) < 2:
        raise InputError(f"{source}: must have two columns of workers, such as `source` and `target`")
    rows = frame.astype(object).where(frame.notna(), None).to_numpy().tolist()
    if not lists_links(frame):
        reject_adjacency_matrix(source, [_strings(row) for row in rows])

    ends = endpoint_columns(header, len(header))
    pairs = [(row[ends[0]], row[ends[1]]) for row in rows]
    nodes = [node for pair in pairs for node in pair]
    if None in nodes:
        raise InputError(f"{source}, link {nodes.index(None) // 2}: lacks one of its two workers")

    labels: tuple[str, ...] = ()
    if integers := as_integers(_strings(nodes)):
        pairs = list(zip(integers[::2], integers[1::2], strict=True))
    elif not any(isinstance(node, int | float) for node in nodes):
        workers, labels = worker_numbers(nodes)
        pairs = [(workers[i], workers[j]) for i, j in pairs]

    column = weight_column(header, ends)
    if column is None and len(header) == max(ends) + 2 and any(is_weight(str(row[-1])) for row in rows):
        column = len(header) - 1
    links = [(i, j, None if column is None else row[column]) for (i, j), row in zip(pairs, rows, strict=True)]
    return Labelled(links, labels)


def frame_text(frame: pd.DataFrame) -> str:
    """Return a matrix as CSV, without an index that only counts the rows of named columns."""
    counts_rows = _strings(frame.index) == _strings(range(len(frame)))
    has_labels = not counts_rows or bool(as_integers(_strings(frame.columns)))
    return str(frame.to_csv(index=has_labels, lineterminator="\n", na_rep="nan"))


def _has_ends_in_index(frame: pd.DataFrame) -> bool:
    return named_ends(_strings(frame.index.names)) is not None


def _index_name(name: Any) -> str:
    return "" if name is None else str(name)


def _strings(labels: Any) -> list[str]:
    return [str(label) for label in labels]


def _numbers(frame: pd.DataFrame, source: str) -> np.ndarray:
    frame = frame.infer_objects()
    for name, dtype in frame.dtypes.items():
        if dtype.kind not in "iufb":
            raise InputError(f"{source}: the column {name!r} has the type {dtype}, but must hold real numbers")
    numbers: np.ndarray = frame.to_numpy(dtype=np.float64, na_value=np.nan)
    return numbers
