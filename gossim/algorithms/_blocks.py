"""Blocks of a model's tensors, and the functions that work on their cosine transforms."""

from __future__ import annotations

import math
from typing import NamedTuple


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
