"""Recover from the operations of one event how each row was computed, such as x ← ⅔ x + ⅓ x′ for a merge."""

from __future__ import annotations

from collections.abc import Sequence

from ..program import Apply, Combine, Grad, Op

Formula = dict[int, float]
"""A linear combination: the coefficient of each row, which stands for its content before the event."""


def formulas_of(ops: Sequence[Op]) -> dict[int, Formula | None]:
    """Return the formula of each row that `ops` write, or None for one that is not a linear combination."""
    formulas: dict[int, Formula | None] = {}
    for op in ops:
        if isinstance(op, Combine):
            formulas[op.out] = _substituted(op, formulas)
        elif isinstance(op, Grad | Apply):
            formulas[op.out] = None
    return formulas


def _substituted(op: Combine, formulas: dict[int, Formula | None]) -> Formula | None:
    total: Formula = {}
    for coefficient, row in op.terms:
        inner = formulas.get(row, {row: 1.0})
        if inner is None:
            return None
        for source, factor in inner.items():
            total[source] = total.get(source, 0.0) + coefficient * factor
    return total


def copies_in(ops: Sequence[Op]) -> dict[int, int]:
    """Return the source of each row that `ops` overwrite with a copy of another row."""
    sources = {}
    for op in ops:
        if isinstance(op, Combine) and len(op.terms) == 1:
            factor, source = op.terms[0]
            if factor == 1 and source != op.out:
                sources[op.out] = source
    return sources


def follow_gradients(ops: Sequence[Op], gradients: set[int]) -> None:
    """Update the set of rows that hold a gradient, or a linear combination of gradients."""
    for op in ops:
        if isinstance(op, Grad) or (isinstance(op, Combine) and op.terms and _only_reads(op, gradients)):
            gradients.add(op.out)
        elif isinstance(op, Combine | Apply):
            gradients.discard(op.out)


def _only_reads(op: Combine, rows: set[int]) -> bool:
    return all(row in rows for _, row in op.terms)
