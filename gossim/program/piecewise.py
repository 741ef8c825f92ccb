"""Functions that treat the parts of a row differently, for optimizers with parameter groups."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple


class WeightedSum(NamedTuple):
    """Σ coefficient · operand: the counterpart of `Combine` for a part of a row."""

    coefficients: tuple[float, ...]


class Piece(NamedTuple):
    """A function, and the positions of its `operands` among those of a `Piecewise`. Position 0 can only come first."""

    function: tuple[Any, ...]
    operands: tuple[int, ...]


UNCHANGED = Piece(WeightedSum((1.0,)), (0,))


class Piecewise(NamedTuple):
    """Divide the rows into consecutive segments of these `sizes`, and compute segment i with `pieces[owners[i]]`."""

    sizes: tuple[int, ...]
    owners: tuple[int, ...]
    pieces: tuple[Piece, ...]

    def with_numbers(self, convert: Callable[[Any], Any]) -> Piecewise:
        """Return a copy in which `convert` has been applied to each argument of each function."""

        def converted(function: Any) -> Any:
            if type(function) is WeightedSum:
                return WeightedSum(tuple(map(convert, function.coefficients)))
            return function._make(map(convert, function))

        return self._replace(
            pieces=tuple([Piece(converted(function), positions) for function, positions in self.pieces])
        )
