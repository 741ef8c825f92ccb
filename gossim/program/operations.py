"""The operations of a program, on numbered rows.

A row is one parameter vector of shape `(dim,)`. Three operations suffice for every linear algorithm; `Apply` is for
everything else.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

INITIAL_ROW = 0
"""The row that holds the initial parameters x⁰ when a program starts; the program itself copies it to the workers."""


class Grad(NamedTuple):
    """row `out` ← ∇L at row `at`, on the minibatch of `worker`'s `step`-th gradient."""

    out: int
    at: int
    worker: int
    step: int


class LocalSteps(NamedTuple):
    """`steps` times row ← keep · row − rate · ∇L at row, on the minibatches of `worker` from number `first` on.

    This is the same as a `Grad` and a `Combine` for each step, in one operation; see `expanded`.
    """

    row: int
    worker: int
    first: int
    steps: int
    keep: float
    rate: float

    def expanded(self) -> Iterator[Grad | Combine]:
        """Return the same steps as single operations, which use a row that nothing else uses."""
        gradient = -1 - self.row
        for step in range(self.first, self.first + self.steps):
            yield Grad(gradient, self.row, self.worker, step)
            yield Combine(self.row, ((self.keep, self.row), (-self.rate, gradient)))


class Combine(NamedTuple):
    """row `out` ← Σ coefficient · row over `terms`, which are `(coefficient, row)`. An empty sum is the zero vector."""

    out: int
    terms: tuple[tuple[float, int], ...]


class Apply(NamedTuple):
    """row `out` ← f(rows), for a function f that is not linear. `out` may be one of `rows`.

    `function` names f and its parameters: a NamedTuple of plain values, none of which depends on the content of a row.
    Its type says how many rows there are. `gossim.execute.functions` computes f for many rows at once.
    """

    out: int
    function: tuple[Any, ...]
    rows: tuple[int, ...]


class Probe(NamedTuple):
    """Measure `rows`, the parameters of the workers in order, as they are at this point. `stats` is passed on
    unchanged.
    """

    rows: tuple[int, ...]
    stats: Any


Op = Grad | LocalSteps | Combine | Apply | Probe


def expanded(ops: Iterable[Op]) -> Iterator[Grad | Combine | Apply | Probe]:
    """Return the same program with every `LocalSteps` expanded."""
    for op in ops:
        if isinstance(op, LocalSteps):
            yield from op.expanded()
        else:
            yield op
