"""The operations of a program.

A row is one parameter vector of shape `(dim,)`. `Grad`, `Combine` and `Probe` suffice for every linear algorithm.
`LocalSteps` abbreviates a sequence of SGD steps, and `Apply` covers everything nonlinear.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple, NoReturn

from ..base.errors import AlgorithmError

MANY_TERMS = 4
"""A `Combine` adds its terms from left to right. One with more terms than this is a matrix product instead."""

NO_ARITHMETIC = "a row is an integer handle, so arithmetic on it does not compute with its numbers: use `w.x`"


class Row(int):
    """The index of a row. It rejects arithmetic, whose result would be the index of an unrelated row."""

    __slots__ = ()

    def _reject(self, *_: object) -> NoReturn:
        raise AlgorithmError(NO_ARITHMETIC)

    __add__ = __sub__ = __mul__ = __truediv__ = __floordiv__ = __pow__ = __neg__ = __abs__ = _reject
    __radd__ = __rsub__ = __rmul__ = __rtruediv__ = __rfloordiv__ = __rpow__ = _reject


INITIAL_ROW: int = Row(0)
"""The row that holds the initial parameters x⁰. The program starts by copying it to the workers."""


class Grad(NamedTuple):
    """Compute a gradient: row `out` ← ∇L(row `at`), on minibatch number `step` of `worker`."""

    out: int
    at: int
    worker: int
    step: int


class LocalSteps(NamedTuple):
    """Take `steps` SGD steps: row ← keep · row − rate · ∇L(row).

    The steps use the minibatches of `worker` from number `first` on. This single operation is equivalent to one `Grad`
    and one `Combine` per step; see `expanded`.
    """

    row: int
    worker: int
    first: int
    steps: int
    keep: float
    rate: float

    def expanded(self) -> Iterator[Grad | Combine]:
        """Yield the equivalent `Grad` and `Combine` operations. Gradients go to a private, negative row index."""
        gradient = ~self.row
        for step in range(self.first, self.first + self.steps):
            yield Grad(gradient, self.row, self.worker, step)
            yield Combine(self.row, ((self.keep, self.row), (-self.rate, gradient)))


class Combine(NamedTuple):
    """Compute a linear combination: row `out` ← Σ coefficient · row.

    `terms` holds the `(coefficient, row)` pairs. An empty sum is the zero vector.
    """

    out: int
    terms: tuple[tuple[float, int], ...]


class Apply(NamedTuple):
    """Apply a nonlinear function: row `out` ← f(`rows`). `out` may be one of `rows`.

    `function` is a NamedTuple of plain values that never depend on the content of a row. Its type identifies f and the
    number of input rows, and its fields are the arguments of f. `gossim.numeric.functions` computes f in batches.
    """

    out: int
    function: tuple[Any, ...]
    rows: tuple[int, ...]


class Probe(NamedTuple):
    """Measure `rows`, the parameters of all nodes in order, at this point of the program.

    `stats` holds the probe statistics of the timing plane, and is passed on unchanged.
    """

    rows: tuple[int, ...]
    stats: Any


Op = Grad | LocalSteps | Combine | Apply | Probe


def expanded(ops: Iterable[Op]) -> Iterator[Grad | Combine | Apply | Probe]:
    """Yield `ops`, with every `LocalSteps` replaced by its individual operations."""
    for op in ops:
        if isinstance(op, LocalSteps):
            yield from op.expanded()
        else:
            yield op
