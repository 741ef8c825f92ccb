"""Blocks of a model's tensors, and the functions that work on their cosine transforms."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any, ClassVar, NamedTuple

from ..program import Program
from ..timing.nodes.worker import Worker
from ..timing.vectors.values import Vector
from ._compression import TopK


class Tiling(NamedTuple):
    """A matrix of `down` × `across` blocks, each of `height` × `width` elements."""

    down: int
    height: int
    across: int
    width: int


class Blocks(NamedTuple):
    """A partition of tensors with these `shapes` into blocks. Without shapes, the vector is one 1-D tensor.

    Each tensor is viewed as a matrix, with all axes after the first flattened. Each side of a block is the largest
    divisor of that side of the matrix that is at most `chunk`.
    """

    shapes: tuple[tuple[int, ...], ...]
    chunk: int

    def tilings(self, numbers: int) -> list[Tiling]:
        """Return the blocks of each tensor in a vector of `numbers` elements."""
        shapes = [shape for shape in self.shapes or [(numbers,)] if all(shape)]
        return [
            Tiling(
                *self._block_count_and_length(math.prod(shape[:1])), *self._block_count_and_length(math.prod(shape[1:]))
            )
            for shape in shapes
        ]

    def _block_count_and_length(self, length: int) -> tuple[int, int]:
        side = next(side for side in range(min(length, self.chunk), 0, -1) if length % side == 0)
        return length // side, side


class CosineFunction(NamedTuple):
    """The orthonormal DCT-II of each block along both axes. The coefficients are stored block after block."""

    blocks: Blocks


class BlockTopKFunction(NamedTuple):
    """Keep in each block the `kept` coefficients with the largest magnitude, and set the rest to zero."""

    blocks: Blocks
    kept: int


class NonzeroFunction(NamedTuple):
    """1 where v is not 0, and 0 elsewhere."""


class InverseCosineFunction(NamedTuple):
    """The inverse DCT of the coefficients u/v (0 where v is 0); with `sign`, the sign of the result.

    Values within the rounding error of their block become 0, so that no sign depends on rounding.
    """

    blocks: Blocks
    sign: bool


class BlockCosine:
    """Splits a model's tensors into blocks, and applies the discrete cosine transform to each block.

    Pass this object to `w.group` as `aggregate`, and contribute the results of `largest`. The group then averages each
    coefficient over the workers that sent it, and applies the inverse transform.

    Args:
        w: The worker.
        chunk: The largest side of a block; see `Blocks`.
        sign: Whether the aggregate is replaced by its sign.
    """

    name = "cosine"
    is_robust: ClassVar[bool] = True  # it is not linear
    is_weighted: ClassVar[bool] = True

    def __init__(self, w: Worker, chunk: int, sign: bool):
        self._w = w
        self._problem = w.context.settings.problem
        has_tensors = self._problem is not None and self._problem.data is not None
        self._blocks = Blocks(tuple(w.shapes.values()) if has_tensors else (), chunk)
        self._sign = sign
        self._sizes_bytes: dict[int, int] = {}

    def transform(self, vector: Vector) -> Vector:
        """Return the coefficients of a vector."""
        return Vector.stored_in(vector.leases.apply(CosineFunction(self._blocks), [vector.lease()]))

    def largest(self, coefficients: Vector, count: int) -> Vector:
        """Return the `count` largest coefficients of each block, with their size on the network as in `top_k`."""
        function = BlockTopKFunction(self._blocks, count)
        kept = Vector.stored_in(coefficients.leases.apply(function, [coefficients.lease()]))
        if count not in self._sizes_bytes:
            self._sizes_bytes[count] = TopK(fraction=self._kept_share(count)).sent_bytes(self._w)
        kept.size_bytes = self._sizes_bytes[count]
        return kept

    def _kept_share(self, count: int) -> float:
        if self._problem is None:
            return min(1.0, count / self._blocks.chunk**2)
        tilings = self._blocks.tilings(getattr(self._problem.model, "dim", 1))
        kept = sum(tiling.down * tiling.across * min(count, tiling.height * tiling.width) for tiling in tilings)
        return float(kept / sum(map(math.prod, tilings)))

    def keeps_any_of(self, vectors: int) -> bool:
        return True

    def reduction(self, program: Program, workers: int) -> Any:
        return self._decode

    def _decode(self, program: Program, mean: int, terms: Sequence[tuple[float, int]]) -> None:
        for _, row in terms:
            program.apply(row, NonzeroFunction(), (row,))
        senders = terms[0][1]
        program.combine(senders, terms)  # the fraction of workers that sent each coefficient
        program.apply(mean, InverseCosineFunction(self._blocks, self._sign), (mean, senders))
