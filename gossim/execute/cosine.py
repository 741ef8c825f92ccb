"""Cosine transforms of the blocks of rows, `(count, dim)`."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any

import torch

from ..algorithms._blocks import BlockTopKFunction, CosineFunction, InverseCosineFunction, Tiling

DCT_ERROR_EPS = 32
"""The error bound of a DCT and its inverse, in units of machine epsilon times the largest entry of a block."""


def cosine(functions: Sequence[CosineFunction], v: torch.Tensor) -> torch.Tensor:
    return _by_tensor(_dct, functions, v)


def block_top_k(functions: Sequence[BlockTopKFunction], v: torch.Tensor) -> torch.Tensor:
    return _by_tensor(_top_k_per_block, functions, v)


def inverse_cosine(functions: Sequence[InverseCosineFunction], u: torch.Tensor, v: torch.Tensor) -> torch.Tensor:
    return _by_tensor(_inverse_dct, functions, torch.where(v > 0, u / v, 0))


def _by_tensor(compute: Callable[..., torch.Tensor], functions: Sequence[Any], v: torch.Tensor) -> torch.Tensor:
    """Apply `compute` to each tensor of each row.

    Rows are processed one at a time, so that rounding, and hence the choice of top coefficients, does not depend on the
    batch.
    """
    rows = []
    for f, row in zip(functions, v, strict=True):
        tilings = f.blocks.tilings(len(row))
        tensors = zip(tilings, row.clone().split([math.prod(tiling) for tiling in tilings]), strict=True)
        rows.append(torch.cat([compute(f, tiling, tensor).reshape(-1) for tiling, tensor in tensors]))
    return torch.stack(rows)


def _dct(f: CosineFunction, tiling: Tiling, tensor: torch.Tensor) -> torch.Tensor:
    left, right = (_dct_basis(side, tensor.dtype, tensor.device) for side in (tiling.height, tiling.width))
    return left @ tensor.view(*tiling).transpose(1, 2) @ right.T


def _top_k_per_block(f: BlockTopKFunction, tiling: Tiling, tensor: torch.Tensor) -> torch.Tensor:
    blocks = tensor.view(-1, tiling.height * tiling.width)
    places = torch.topk(blocks.abs(), min(f.kept, blocks.shape[1])).indices
    return torch.zeros_like(blocks).scatter_(1, places, blocks.gather(1, places))


def _inverse_dct(f: InverseCosineFunction, tiling: Tiling, tensor: torch.Tensor) -> torch.Tensor:
    left, right = (_dct_basis(side, tensor.dtype, tensor.device) for side in (tiling.height, tiling.width))
    blocks = left.T @ tensor.view(tiling.down, tiling.across, tiling.height, tiling.width) @ right
    error = DCT_ERROR_EPS * torch.finfo(blocks.dtype).eps * blocks.abs().amax(dim=(2, 3), keepdim=True)
    return torch.where(blocks.abs() < error, 0, blocks.sign() if f.sign else blocks).transpose(1, 2)


@lru_cache(maxsize=64)
def _dct_basis(side: int, dtype: torch.dtype, device: torch.device) -> torch.Tensor:
    """Return the matrix of the orthonormal DCT-II, with one frequency in each row."""
    places = torch.arange(side, dtype=torch.float64, device=device)
    waves = torch.cos(torch.outer(places, places + 0.5) * (math.pi / side))
    return (waves / torch.linalg.vector_norm(waves, dim=1, keepdim=True)).to(dtype)
