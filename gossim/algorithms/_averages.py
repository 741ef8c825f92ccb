"""Averages of the updates that a server has received."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ..sim.nodes.node import Node


class UnitFunction(NamedTuple):
    """v/‖v‖, or 0 if ‖v‖ is at most `roundings` times the machine epsilon."""

    roundings: float = 0.0


class NormFunction(NamedTuple):
    """A vector with ‖v‖ in every element."""


class ProductFunction(NamedTuple):
    """The element-wise product of u and v."""


def mean(node: Node, weights: Sequence[float], rows: Sequence[int]) -> int:
    """Return a new row with Σ w · row/Σ w."""
    average = node.draft()
    total = sum(weights)
    node.combine(average, *((weight / total, row) for weight, row in zip(weights, rows, strict=True)))
    return average


def norm_and_direction(node: Node, weights: Sequence[float], rows: Sequence[int]) -> int:
    """Return a new row with (Σ w · ‖row‖/Σ w) · unit(Σ w · unit(row)), or 0 if the directions cancel."""
    units = [node.draft() for _ in rows]
    norms = [node.draft() for _ in rows]
    for row, unit, norm in zip(rows, units, norms, strict=True):
        node.apply(unit, UnitFunction(), (row,))
        node.apply(norm, NormFunction(), (row,))
    length = mean(node, weights, norms)
    average = mean(node, weights, units)
    node.apply(average, UnitFunction(roundings=2.0 * len(rows)), (average,))
    node.apply(average, ProductFunction(), (length, average))
    for row in (*units, *norms, length):
        node.drop(row)
    return average
