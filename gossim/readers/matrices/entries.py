"""A square sparse matrix in NumPy arrays. SciPy is slow to import, and a browser does not have it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np

if TYPE_CHECKING:
    from scipy.sparse import csr_array

AnyMatrix = Any
"""A square matrix: `SparseMatrix`, an array of NumPy, or a sparse array of SciPy."""


@dataclass(frozen=True, eq=False)
class SparseMatrix:
    """The stored entries of a matrix, ordered by row and then by column. Use `sparse` for linear algebra.

    Attributes:
        size: The number of rows, and of columns.
        rows: The row of each entry.
        columns: The column of each entry.
        values: The value of each entry, in float64. It may be 0.
    """

    size: int
    rows: np.ndarray
    columns: np.ndarray
    values: np.ndarray

    @classmethod
    def summed(cls, size: int, rows: np.ndarray, columns: np.ndarray, values: np.ndarray) -> SparseMatrix:
        """Return the matrix of entries in any order. Those at the same position are added."""
        positions, inverse = np.unique(rows.astype(np.int64) * size + columns, return_inverse=True)
        sums = np.bincount(inverse, values, minlength=len(positions)).astype(np.float64, copy=False)
        return cls(size, positions // size, positions % size, sums)

    @classmethod
    def of(cls, matrix: AnyMatrix) -> SparseMatrix:
        """Convert a matrix in any form."""
        if isinstance(matrix, SparseMatrix):
            return matrix
        if hasattr(matrix, "tocoo"):
            coo = matrix.tocoo()
            return cls.summed(matrix.shape[0], coo.row, coo.col, coo.data.astype(np.float64))
        rows, columns = np.nonzero(matrix)
        return cls(len(matrix), rows, columns, np.asarray(matrix)[rows, columns].astype(np.float64))

    def sparse(self) -> csr_array:
        from scipy.sparse import csr_array

        return csr_array((self.values, (self.rows, self.columns)), shape=(self.size, self.size))

    def toarray(self) -> np.ndarray:
        dense = np.zeros((self.size, self.size))
        dense[self.rows, self.columns] = self.values
        return dense

    def at(self, row: int, column: int) -> float:
        return float(self.values[(self.rows == row) & (self.columns == column)].sum())

    def diagonal(self) -> np.ndarray:
        return self.only(self.rows == self.columns).row_sums()

    def row_sums(self) -> np.ndarray:
        return np.bincount(self.rows, self.values, minlength=self.size).astype(np.float64, copy=False)

    def row_starts(self) -> list[int]:
        """Return the index of the first entry of each row, followed by the number of entries."""
        return np.searchsorted(self.rows, np.arange(self.size + 1)).tolist()

    def only(self, kept: np.ndarray) -> SparseMatrix:
        """Return the matrix of the entries that a mask selects."""
        return SparseMatrix(self.size, self.rows[kept], self.columns[kept], self.values[kept])

    def without_zeros(self) -> SparseMatrix:
        return self.only(self.values != 0)

    def with_values(self, values: np.ndarray) -> SparseMatrix:
        return SparseMatrix(self.size, self.rows, self.columns, values.astype(np.float64, copy=False))

    def transposed(self) -> SparseMatrix:
        order = np.argsort(self.columns, kind="stable")
        return SparseMatrix(self.size, self.columns[order], self.rows[order], self.values[order])

    def minus_transposed(self) -> SparseMatrix:
        """Return W − Wᵀ."""
        rows = np.concatenate([self.rows, self.columns])
        columns = np.concatenate([self.columns, self.rows])
        return SparseMatrix.summed(self.size, rows, columns, np.concatenate([self.values, -self.values]))

    def times(self, dense: np.ndarray) -> np.ndarray:
        """Return the product with a dense matrix. Unlike that of a BLAS, its rounding is the same on every machine."""
        product = np.zeros_like(dense)
        for row, column, value in zip(self.rows.tolist(), self.columns.tolist(), self.values.tolist(), strict=True):
            product[row] += value * dense[column]
        return product
