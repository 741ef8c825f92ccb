"""Elementwise operations on large rows, computed in place and tile by tile.

An optimizer step makes several passes over its operands. On a tile, all but the first find them in the cache.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import torch

from ..optimizers.adam import AdamStep, SquaredAverage
from ..optimizers.base import ClipNorm
from ..optimizers.muon import MuonStep
from ..problems.device import is_gpu, numbers_like
from ..program import MANY_TERMS
from ..program.piecewise import UNCHANGED, Piecewise, WeightedSum
from .kernels import clip_factor, norms, orthogonal_update

Kernel = Callable[[Any, torch.Tensor, torch.Tensor, Sequence[torch.Tensor]], None]
"""Computes one tile, as `kernel(parameters, out, scratch, operands)`. `out` may be the first operand, but no other."""


def combine(
    coefficients: Sequence[float], out: torch.Tensor, scratch: torch.Tensor, terms: Sequence[torch.Tensor]
) -> None:
    """Set `out` to Σ coefficient · term, with the same rounding as `ParameterBuffer`."""
    if not terms:
        out.zero_()
    elif len(terms) > MANY_TERMS:
        out.copy_(numbers_like(out, coefficients) @ torch.stack(list(terms)))
    elif len(terms) == 1:
        torch.mul(terms[0], coefficients[0], out=out)
    else:
        total = _scaled(terms[0], coefficients[0], out)
        for coefficient, term in zip(coefficients[1:], terms[1:], strict=True):
            total = torch.add(total, term, alpha=coefficient, out=out)


def _squared_average(
    function: SquaredAverage, out: torch.Tensor, scratch: torch.Tensor, operands: Sequence[torch.Tensor]
) -> None:
    v, g = operands
    torch.addcmul(_scaled(v, function.keep, out), g, g, value=function.add, out=out)


def _adam_step(function: AdamStep, out: torch.Tensor, scratch: torch.Tensor, operands: Sequence[torch.Tensor]) -> None:
    x, m, v = operands
    keep, rate, root, epsilon = function
    denominator = _sqrt(v, scratch).add_(epsilon * root)
    torch.addcdiv(_scaled(x, keep, out), m, denominator, value=-rate * root, out=out)


def _sqrt(tile: torch.Tensor, out: torch.Tensor) -> torch.Tensor:
    """Write the square root to `out`. On a CPU, PyTorch's is up to ten times slower if there are zeros.

    Adam's second moment is zero for every parameter that has had no gradient yet, as in the embedding of a rare token.
    """
    if not tile.is_cpu:
        return torch.sqrt(tile, out=out)
    np.sqrt(tile.numpy(), out=out.numpy())
    return out


def _scaled(tile: torch.Tensor, factor: float, out: torch.Tensor) -> torch.Tensor:
    """Return factor · tile, which is written to `out` unless the factor is 1."""
    return tile if factor == 1 else torch.mul(tile, factor, out=out)


def _weighted_sum(f: WeightedSum, out: torch.Tensor, scratch: torch.Tensor, terms: Sequence[torch.Tensor]) -> None:
    combine(f.coefficients, out, scratch, terms)


def _clip_norm(f: ClipNorm, out: torch.Tensor, scratch: torch.Tensor, operands: Sequence[torch.Tensor]) -> None:
    (g,) = operands
    factor = clip_factor(norms(g.unsqueeze(0))[0], f.max_norm)
    if out is not g or is_gpu(g.device) or factor != 1:  # the comparison would wait for a GPU
        torch.mul(g, factor, out=out)


def _muon_step(f: MuonStep, out: torch.Tensor, scratch: torch.Tensor, operands: Sequence[torch.Tensor]) -> None:
    x, g, m = operands
    torch.add(_scaled(x, f.keep, out), orthogonal_update(f, g, m), alpha=-f.rate, out=out)


def _piecewise(f: Piecewise, out: torch.Tensor, scratch: torch.Tensor, operands: Sequence[torch.Tensor]) -> None:
    for owner, result, *segments in zip(f.owners, *[row.split(f.sizes) for row in (out, *operands)], strict=True):
        piece = f.pieces[owner]
        function, positions = piece
        if piece == UNCHANGED and out is operands[0]:
            continue
        kernel = KERNELS[type(function)]
        arguments = [segments[position] for position in positions]
        if kernel in UNDIVIDED:
            kernel(function, result, scratch, arguments)
            continue
        for tile, *tiles in zip(*[segment.split(len(scratch)) for segment in (result, *arguments)], strict=True):
            kernel(function, tile, scratch[: len(tile)], tiles)


KERNELS: dict[type, Kernel] = {
    SquaredAverage: _squared_average,
    AdamStep: _adam_step,
    WeightedSum: _weighted_sum,
    ClipNorm: _clip_norm,
    MuonStep: _muon_step,
    Piecewise: _piecewise,
}
"""The functions of `Apply` that can be computed in place. All others are computed by `functions.apply`."""

UNDIVIDED = frozenset({_clip_norm, _muon_step, _piecewise})
"""The kernels that are not elementwise. They get whole operands instead of tiles, and a scratch tile of full size."""
