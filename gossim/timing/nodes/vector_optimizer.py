"""An optimizer that an algorithm applies to a vector of its own."""

from __future__ import annotations

from ...optimizers import Optimizer
from ..vectors.values import Vector, as_vector
from .node import Node


class VectorOptimizer:
    """An optimizer with its own parameters `x`. Get it with `optimizer_on`."""

    def __init__(self, node: Node, row: int, optimizer: Optimizer | None):
        self._node = node
        self._row = row
        self._optimizer = optimizer

    @property
    def x(self) -> Vector:
        """Its parameters. Assign to it to set them."""
        return self._node._vector(self._row)

    @x.setter
    def x(self, vector: Vector) -> None:
        as_vector(vector, "`optimizer.x`", self._node.context.leases).write_to(self._row)

    def step(self, gradient: Vector, at: float | None = None) -> None:
        """Take one step. `at` is the position in its schedule, and defaults to the number of its earlier steps."""
        lease = as_vector(gradient, "`optimizer.step`", self._node.context.leases).lease()
        if self._optimizer:
            self._optimizer.step(lease.row, at=at)
