"""Readers for mixing matrices: tables, NumPy's and SciPy's files, and Matrix Market."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from ...base.errors import InputError
from ...base.limits import MIXING_ROWS, MIXING_SEQUENCE, MIXING_TABLE_CELLS, MIXING_WEIGHTS
from ...base.validation.fields import LARGEST_NUMBER
from ..from_file import Reading, cache_by_file
from ..text.cells import Line, TableText, require_table_size, without_trailing_comment
from ..text.numerals import Rule, is_failed_number, number_or_nan, numbers_in, readings, require
from .arrays import array_errors, array_names, load_arrays, require_array_size
from .entries import SparseMatrix
from .labels import (
    Labelled,
    are_distinct,
    as_integers,
    column_order,
    have_same_labels,
    is_numbering,
    matching_order,
    order_note,
    worker_order,
)
from .layout import column_labels, reject_pairs, without_summaries

WEIGHT = Rule("a number, such as 0, 0.25 or 1/3", lambda x: abs(x) <= LARGEST_NUMBER)


def fraction_or_nan(text: str) -> float:
    """Return the value of a fraction such as `1/3`, or NaN if `text` is not one."""
    numerator, _, denominator = text.replace("−", "-").partition("/")
    return number_or_nan(numerator) / (number_or_nan(denominator) or math.nan)


def weights_in(cells: Sequence[str], separator: str, where: Callable[[int], str], notes: list[str]) -> list[float]:
    """Parse cells as numbers or fractions. Raises InputError, which begins with `where(index)` of the bad cell."""
    numbers = numbers_in(["0" if "/" in cell else cell for cell in cells], separator, where, notes)
    numbers = [fraction_or_nan(cell) if "/" in cell else number for cell, number in zip(cells, numbers, strict=True)]
    require(WEIGHT, numbers, cells, where)
    return numbers


def weight_of(value: Any, prefix: str) -> float:
    """Return a number, or the text of a number or fraction, as a float. Raises InputError."""
    return weights_in([str(value)], ",", lambda _: prefix, [])[0]


@cache_by_file
def read_weights(file: str) -> Reading[tuple[Labelled[SparseMatrix], ...]]:
    """Read the square matrices in a file, in order. A sparse file never becomes a dense array.

    Raises:
        InputError: If the file holds anything else. The message names the file and, in a table, line and column.
    """
    notes: list[str] = []
    if Path(file).suffix.lower() in (".npy", ".npz", ".mtx"):
        matrices = [Labelled(square_matrix(array, f"{file}: ")) for array in _read_arrays(file)]
    else:
        matrices = _read_table(file, notes)
    return Reading(tuple(matrices), notes)


def labelled_matrix(
    source: str, array: np.ndarray, rows: Sequence[str], columns: Sequence[str], notes: list[str]
) -> Labelled[SparseMatrix]:
    """Return a square array with its rows and columns in the order of the workers. Raises InputError.

    Args:
        source: The name of the table, for messages.
        array: The weights as they are listed.
        rows: The label of each row, or none.
        columns: The label of each column, or none.
        notes: The list to which assumptions are appended.
    """
    matrix = square_matrix(array, f"{source}: ")
    size = matrix.size
    matched = column_order(source, rows, columns, size, notes)
    labels = rows or columns
    if len(labels) != size:
        return Labelled(matrix)
    if as_integers(labels) and not are_distinct(labels):
        raise InputError(f"{source}: its rows and its columns must have the same labels, each once")

    order = worker_order(labels)
    labels = tuple(labels[index] for index in order)
    if order != sorted(order):
        notes.append(order_note(source, labels, "rows"))
    return Labelled(_permuted(matrix, order, [matched[index] for index in order]), labels)


def in_one_order(source: str, matrices: Sequence[Labelled[SparseMatrix]], notes: list[str]) -> list[SparseMatrix]:
    """Return a sequence of matrices in the order of the first one that has labels. Raises InputError."""
    first_labels = next((labels for _, labels in matrices if labels), ())
    ordered = []
    for matrix, labels in matrices:
        if labels != first_labels and len(labels) == len(first_labels):
            order = matching_order(first_labels, labels, f"{source}: the matrices of the sequence", notes)
            ordered.append(_permuted(matrix, order, order))
        else:
            ordered.append(matrix)
    return ordered


def _permuted(matrix: SparseMatrix, rows: list[int], columns: list[int]) -> SparseMatrix:
    """Return the matrix with these rows and columns of `matrix`, in this order."""
    return SparseMatrix.summed(
        matrix.size, np.argsort(rows)[matrix.rows], np.argsort(columns)[matrix.columns], matrix.values
    )


def square_matrix(array: Any, prefix: str = "") -> SparseMatrix:
    """Return a dense or sparse array as a float64 matrix without stored zeros. Raises InputError."""
    if array.ndim != 2 or array.shape[0] != array.shape[1] or not array.shape[0]:
        raise InputError(f"{prefix}has the shape {tuple(array.shape)}, but must be square")
    if array.dtype.kind not in "iufb":
        raise InputError(f"{prefix}has the type {array.dtype}, but must hold real numbers")

    source = prefix.removesuffix(": ") or "matrix"
    MIXING_ROWS.require(array.shape[0], source)
    is_sparse = hasattr(array, "nnz")
    MIXING_WEIGHTS.require(array.nnz if is_sparse else int(np.count_nonzero(array)), source)

    matrix = SparseMatrix.of(array).without_zeros()
    invalid = np.flatnonzero(~(np.abs(matrix.values) <= LARGEST_NUMBER))
    if len(invalid):
        index = invalid[0]
        where = f"row {matrix.rows[index]}, column {matrix.columns[index]}"
        raise InputError(f"{prefix}{where} is {matrix.values[index]}, but must be {WEIGHT.words}")
    return matrix


def _read_arrays(file: str) -> list[Any]:
    """Return the arrays in a binary or Matrix Market file. An array with three axes is a sequence of matrices."""
    import scipy.io
    import scipy.sparse

    with array_errors(file, "numpy.save, numpy.savez, scipy.sparse.save_npz or scipy.io.mmwrite"):
        if file.lower().endswith(".mtx"):
            rows, columns, entries, layout, *_ = scipy.io.mminfo(file)
            MIXING_ROWS.require(max(rows, columns), file)
            MIXING_WEIGHTS.require(rows * columns if layout == "array" else entries, file)
            return [scipy.io.mmread(file, spmatrix=False)]

        names = array_names(file)
        if names is not None and {"format", "shape", "data"} <= set(names):
            require_array_size(file, names)
            sparse = scipy.sparse.load_npz(file)
            if hasattr(sparse, "check_format"):  # SciPy's compiled code trusts the indices
                sparse.check_format(full_check=True)
            return [sparse]
        arrays = load_arrays(file, names)

    MIXING_SEQUENCE.require(sum(len(array) if array.ndim == 3 else 1 for array in arrays), file)
    matrices: list[Any] = []
    for array in arrays:
        matrices.extend(array if array.ndim == 3 else [array])
    if not matrices:
        raise InputError(f"{file}: is empty")
    return matrices


def _read_table(file: str, notes: list[str]) -> list[Labelled[SparseMatrix]]:
    """Return the matrix in a table, or the matrices if several are written below each other."""
    require_table_size(file, MIXING_TABLE_CELLS)
    text = TableText(file)
    separator = text.likely_separator()
    lines = [_unbracketed(line) for line in text.lines(separator)]
    above, rows = _titles_and_rows(file, [line for line in lines if any(line.cells)])
    reject_pairs(file, above, rows, "receiver", "sender")

    first = min(index for row in rows for index, cell in enumerate(row.cells) if cell)
    width = max(index for row in rows for index, cell in enumerate(row.cells) if cell) + 1 - first
    rows = [Line(row.number, (row.cells[first:] + [""] * width)[:width]) for row in rows]
    rows = without_summaries(file, above, rows, notes)
    top, side, rows = _without_labels(above, rows)

    size = len(rows[0].cells)
    if not size or len(rows) % size:
        hint = ""
        if size == len(rows) + 1 and not side:
            last = f"column {first + size}, which begins with '{rows[0].cells[-1]}'"
            hint = f"; if {last}, holds the labels of the rows, make it the first column"
        raise InputError(f"{file}: has {len(rows)} rows of {size} numbers, but a mixing matrix is square{hint}")
    MIXING_SEQUENCE.require(len(rows) // size, file)
    if len(rows) > size:
        notes.append(f"{file}: is read as {len(rows) // size} matrices of {size} rows, one for each round in turn")

    def where(index: int) -> str:
        row, column = divmod(index, size)
        first_column = first + (2 if side else 1)
        return f"{file}, line {rows[row].number}, column {first_column + column}: "

    numbers = weights_in([cell for row in rows for cell in row.cells], separator, where, notes)
    return [
        labelled_matrix(file, array, side[number * size : (number + 1) * size], top, notes)
        for number, array in enumerate(np.reshape(numbers, (-1, size, size)))
    ]


def _titles_and_rows(file: str, lines: list[Line]) -> tuple[list[Line], list[Line]]:
    """Return the lines above the numbers, and the lines from the first to the last that has many numbers."""
    rows = [without_trailing_comment(line) for line in lines if not line.is_comment]
    counts = [sum(is_weight(cell) or is_failed_number(cell) for cell in row.cells) for row in rows]
    most = max(counts, default=0)
    numeric = [index for index, count in enumerate(counts) if count and 2 * count >= most]
    if not numeric:
        raise InputError(f"{file}: has no numbers")
    rows = rows[numeric[0] : numeric[-1] + 1]
    return [line for line in lines if line.number < rows[0].number], rows


def _unbracketed(line: Line) -> Line:
    """Remove the brackets with which NumPy and Python print a matrix."""
    cells = [cell.strip("[] ") for cell in line.cells if not cell or cell.strip("[] ")]
    return Line(line.number, cells)


def is_weight(cell: str) -> bool:
    """Return whether a cell is a number or a fraction."""
    return bool(readings(cell)) or not math.isnan(fraction_or_nan(cell))


def _are_ids(cells: Sequence[str]) -> bool:
    """Return whether the cells are distinct integers, which the weights in a row hardly ever are."""
    return len(cells) > 1 and bool(as_integers(cells)) and are_distinct(cells)


def _without_labels(above: list[Line], rows: list[Line]) -> tuple[list[str], list[str], list[Line]]:
    """Return the column labels, the row labels, and the rows of weights. Either list of labels may be empty.

    Args:
        above: The lines of text above the numbers.
        rows: The lines with numbers, all of the same length.
    """
    first = rows[0].cells
    width = len(first)
    below = [row.cells[0] for row in rows[1:]]
    is_corner = not is_weight(first[0]) and not (is_failed_number(first[0]) and width <= 3)
    if below and is_corner and _has_ids_above(first[1:], below):
        return first[1:], below, _without_first_column(rows[1:])
    if not first[-1] and _are_ids(first[:-1]) and have_same_labels(first[:-1], below):  # R writes no corner
        return first[:-1], below, _without_first_column(rows[1:])
    if len(rows) == width + 1 and width > 1 and is_numbering(first):
        return first, [], rows[1:]

    side = [first[0], *below]
    top = column_labels(above, side, width - 1)
    is_named = not any(is_weight(label) or is_failed_number(label) for label in side)
    is_numbered = len(rows) == width - 1 > 1 and is_numbering(side)
    if is_named or is_numbered or (len(top) == width - 1 and have_same_labels(top, side)):
        return top, side, _without_first_column(rows)
    return column_labels(above, side, width), [], rows


def _has_ids_above(top: list[str], side: list[str]) -> bool:
    """Return whether the first row, without its corner, labels the columns of rows that begin with `side`."""
    if len(top) == 1:
        return top == side
    has_names = not all(map(is_weight, top))
    return (_are_ids(top) and len(side) % len(top) == 0) or (has_names and have_same_labels(top, side))


def _without_first_column(rows: list[Line]) -> list[Line]:
    return [Line(row.number, row.cells[1:]) for row in rows]
