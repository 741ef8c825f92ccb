"""Compress the vectors that a node sends, with optional error feedback."""

from __future__ import annotations

from typing import Any
from weakref import WeakSet

from ...base.errors import AlgorithmError
from ..state.protocols import Compression, CoordinateSelection
from ..vectors.values import Vector, as_vector
from .node import Node

LOST_FEEDBACK = (
    "error feedback is lost, because each call of `w.compressor` or `w.group` starts with an empty memory; "
    "call it once, before the loop"
)


def compressed(node: Node, vector: Vector, compression: Compression | None, part: CoordinateSelection | None) -> Vector:
    """Return Q(v) with its size on the network. See `Worker.compress`."""
    part = unless_whole(part)
    if part is None and compression is None:
        return vector

    row = node._copy_to_row(vector)
    if part is None and compression is not None:
        compression.compress(node, row)
        return _sized_vector(node, row, compression.sent_bytes(node))
    if part is not None:
        node._apply(row, part, (row,))
        if compression is not None:
            compression.compress(node, row, part)
    return _sized_vector(node, row, _sent_bytes(node, compression, part))


def unless_whole(part: CoordinateSelection | None) -> CoordinateSelection | None:
    """Return a part, or None if it is the only fragment of a vector."""
    return None if getattr(part, "parts", None) == 1 else part


def _sent_bytes(node: Node, compression: Compression | None, part: CoordinateSelection | None) -> int | None:
    if compression is not None:
        return compression.sent_bytes(node, part)
    return None if part is None else part.sent_bytes(node)


def _sized_vector(node: Node, row: int, size_bytes: int | None) -> Vector:
    """Return a vector that takes over a row, and has this size unless that is no smaller than a whole vector."""
    vector = Vector.stored_in(node.context.leases.adopt(row))
    if size_bytes is not None and size_bytes < node.context.message_bytes:
        vector.size_bytes = size_bytes
    return vector


class _LostFeedbackCheck:
    """Notices if a node replaces its compressors again and again, so that their errors are never fed back."""

    def __init__(self, node: Node):
        self._node = node
        self._created = 0
        self._alive: WeakSet[RowCompressor] = WeakSet()

    def add(self, compressor: RowCompressor) -> None:
        self._created += 1
        self._alive.add(compressor)
        if self._created > len(self._alive) + 1:
            self._node.context.mistakes[LOST_FEEDBACK] = None


class RowCompressor:
    """Compresses a sequence of rows in place, and keeps the error feedback memory e.

    Args:
        node: The node that sends the rows.
        compression: The compression Q, or None.
        feedback: The factor β of the error feedback.
        part: The only coordinates in which the rows are not zero. Defaults to all.
        droppable: Whether the receiver may discard a row. This enables `take_back`.
        sums_factors: Whether an all-reduce sums the factors of `low_rank`. It must be named with `attach`.
    """

    def __init__(
        self,
        node: Node,
        compression: Compression | None,
        feedback: float = 0.0,
        part: CoordinateSelection | None = None,
        droppable: bool = False,
        sums_factors: bool = False,
    ):
        settings = node.context.settings
        is_active = compression is not None and not compression.is_identity and settings.workers > 1
        self.w = node
        self.part = part
        self.compression = compression if is_active else None
        self.feedback = feedback if is_active else 0.0
        self.sums_factors = sums_factors and is_active

        if self.sums_factors and not (droppable or settings.faults or settings.byzantine):
            self.memory = None  # every row counts, so the all-reduce keeps the mean of all e
        elif self.feedback:
            self.memory = node._draft()
        else:
            self.memory = None
        if self.memory is not None:
            node.state(_LostFeedbackCheck).add(self)
        self.previous_memory = None  # for `take_back`
        if self.feedback and droppable:
            self.previous_memory = node._draft()

        self._mean: Any = None
        self._compress = None
        if self.compression is not None and not self.sums_factors:
            self._compress = self.compression.for_messages(node, part)
        self.size_bytes = _sent_bytes(node, self.compression, part)

    def attach(self, group: Any) -> None:
        """Name the all-reduce that gets the rows. With `low_rank`, it sums the factors P and then the factors Q."""
        if self.sums_factors and self.compression is not None:
            self._mean = self.compression.sum_in(group, self.w, self.feedback if self.memory is None else 0.0)

    def __call__(self, row: int) -> None:
        """Set v = row + βe, row ← Q(v) and e ← v − Q(v). An all-reduce that sums factors applies Q itself, later."""
        if self.memory is not None:
            if self.previous_memory is not None:
                self.w._combine(self.previous_memory, (1.0, self.memory))
            self.w._combine(row, (1.0, row), (self.feedback, self.memory))
            self.w._combine(self.memory, (1.0, row))
            if self._mean is not None:
                self._mean.memories[row] = self.memory

        if self._compress is not None:
            self._compress(row)
            if self.memory is not None:
                self.w._combine(self.memory, (1.0, self.memory), (-1.0, row))

    def take_back(self) -> None:
        """Restore e to its value before the last call, because that row was discarded."""
        if self.memory is not None and self.previous_memory is not None:
            self.w._combine(self.memory, (1.0, self.previous_memory))


class VectorCompressor:
    """The function that `Worker.compressor` returns."""

    def __init__(
        self,
        node: Node,
        compression: Compression,
        error_feedback: float,
        part: CoordinateSelection | None,
        can_take_back: bool,
    ):
        self._node = node
        self._rows = RowCompressor(node, compression, error_feedback, unless_whole(part), can_take_back)
        self._can_take_back = can_take_back

    def __call__(self, vector: Vector) -> Vector:
        """Return the vector to send, with its compressed size."""
        vector = as_vector(vector, "a compressor", self._node.context.leases)
        part = self._rows.part
        if self._rows.compression is None and part is None:
            return vector

        row = self._node._copy_to_row(vector)
        if part is not None:
            self._node._apply(row, part, (row,))  # zero the coordinates outside the part
        self._rows(row)
        return _sized_vector(self._node, row, self._rows.size_bytes)

    def take_back(self) -> None:
        """Restore the error feedback to its state before the last call, because that vector was discarded."""
        if not self._can_take_back:
            raise AlgorithmError("`take_back` needs a compressor that was created with `can_take_back=True`")
        self._rows.take_back()
