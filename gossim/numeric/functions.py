"""Batched tensor implementations of the functions that `Apply` operations name.

Each implementation takes a list of function objects, one per row, followed by one tensor `(count, dim)` per argument.
Workers with different function parameters, for example at different Adam steps, therefore share one call.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any

import torch
from torch import nn

from ..algorithms._aggregation import ClippedMeanFunction, TrimmedMeanFunction
from ..algorithms._blocks import BlockTopKFunction, CosineFunction, InverseCosineFunction, NonzeroFunction, Tiling
from ..algorithms._compression import (
    FragmentFunction,
    QuantizeFunction,
    RandomKFunction,
    SignFunction,
    TopKFunction,
    kept_count,
)
from ..algorithms._low_rank import PowerStepFunction, ProjectionFunction
from ..optimizers.adam import AdamStep, SquaredAverage
from ..optimizers.base import ClipNorm
from ..optimizers.from_torch import TorchStep
from ..optimizers.muon import MuonStep
from ..problems.counter_random import mix, uniforms
from ..problems.device import distinct_indices, numbers_like, numbers_on
from ..problems.problem import Problem
from ..problems.starts import InitialWeightsFunction, PointFunction
from ..program.expressions import Expression, GradientFunction, LossFunction, MapFunction
from ..program.piecewise import UNCHANGED, Piecewise, WeightedSum
from ..timing.network.noise import NoiseFunction
from .expressions import expression, mapped, selected_gradients, selected_losses
from .kernels import clip_norm, clipped_mean, initial_weights, muon_step, noise, point, trimmed_mean
from .low_rank import power_step, projection
from .torch_steps import torch_step

DCT_ERROR_EPS = 32
"""The error bound of a DCT and its inverse, in units of machine epsilon times the largest entry of a block."""


def cosine(functions: Sequence[CosineFunction], v: torch.Tensor) -> torch.Tensor:
    return _apply_per_tensor(_dct, functions, v)


def block_top_k(functions: Sequence[BlockTopKFunction], v: torch.Tensor) -> torch.Tensor:
    return _apply_per_tensor(_top_k_per_block, functions, v)


def inverse_cosine(functions: Sequence[InverseCosineFunction], u: torch.Tensor, v: torch.Tensor) -> torch.Tensor:
    return _apply_per_tensor(_inverse_dct, functions, torch.where(v > 0, u / v, 0))


def _apply_per_tensor(compute: Callable[..., torch.Tensor], functions: Sequence[Any], v: torch.Tensor) -> torch.Tensor:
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
    left = _dct_basis(tiling.height, tensor.dtype, tensor.device)
    right = _dct_basis(tiling.width, tensor.dtype, tensor.device)
    return left @ tensor.view(*tiling).transpose(1, 2) @ right.T


def _top_k_per_block(f: BlockTopKFunction, tiling: Tiling, tensor: torch.Tensor) -> torch.Tensor:
    blocks = tensor.view(-1, tiling.height * tiling.width)
    indices = torch.topk(blocks.abs(), min(f.kept, blocks.shape[1])).indices
    return torch.zeros_like(blocks).scatter_(1, indices, blocks.gather(1, indices))


def _inverse_dct(f: InverseCosineFunction, tiling: Tiling, tensor: torch.Tensor) -> torch.Tensor:
    left = _dct_basis(tiling.height, tensor.dtype, tensor.device)
    right = _dct_basis(tiling.width, tensor.dtype, tensor.device)
    blocks = left.T @ tensor.view(tiling.down, tiling.across, tiling.height, tiling.width) @ right
    error = DCT_ERROR_EPS * torch.finfo(blocks.dtype).eps * blocks.abs().amax(dim=(2, 3), keepdim=True)
    return torch.where(blocks.abs() < error, 0, blocks.sign() if f.sign else blocks).transpose(1, 2)


@lru_cache(maxsize=64)
def _dct_basis(side: int, dtype: torch.dtype, device: torch.device) -> torch.Tensor:
    """Return the matrix of the orthonormal DCT-II, with one frequency in each row."""
    indices = torch.arange(side, dtype=torch.float64, device=device)
    waves = torch.cos(torch.outer(indices, indices + 0.5) * (math.pi / side))
    return (waves / torch.linalg.vector_norm(waves, dim=1, keepdim=True)).to(dtype)


def apply(functions: Sequence[Any], *rows: torch.Tensor) -> torch.Tensor:
    """Apply one function per row. All must have the same type; each argument and the result are `(count, dim)`."""
    return FUNCTIONS[type(functions[0])](functions, *rows)


def apply_with_data(problem: Problem, functions: Sequence[Any], *rows: torch.Tensor) -> torch.Tensor:
    """Like `apply`, but the functions may also be those that use the workers' data."""
    data_function = DATA_FUNCTIONS.get(type(functions[0]))
    if data_function:
        return data_function(problem, functions, *rows)
    return apply(functions, *rows)


def squared_average(functions: Sequence[SquaredAverage], v: torch.Tensor, g: torch.Tensor) -> torch.Tensor:
    keep, add = columns(functions, v)
    return (g * g).mul_(add).add_(keep * v)


def adam_step(functions: Sequence[AdamStep], x: torch.Tensor, m: torch.Tensor, v: torch.Tensor) -> torch.Tensor:
    keep, rate, root, epsilon = columns(functions, x)
    moved = (rate * m).div_(v.sqrt().div_(root).add_(epsilon))
    return (keep * x).sub_(moved)


def weighted_sum(functions: Sequence[WeightedSum], *terms: torch.Tensor) -> torch.Tensor:
    first, *others = columns([f.coefficients for f in functions], terms[0])
    total = first * terms[0]
    for coefficient, term in zip(others, terms[1:], strict=True):
        total.add_(coefficient * term)
    return total


def piecewise(functions: Sequence[Piecewise], *rows: torch.Tensor) -> torch.Tensor:
    """Compute each segment for all rows at once, unless the functions differ in more than their numbers."""
    forms = {(f.sizes, f.owners, *[(type(g), positions) for g, positions in f.pieces]) for f in functions}
    if len(forms) > 1:
        return torch.cat([piecewise([f], *[row[i : i + 1] for row in rows]) for i, f in enumerate(functions)])

    sizes, owners, pieces = functions[0]
    by_piece = [[f.pieces[number].function for f in functions] for number in range(len(pieces))]
    is_unchanged = [all(f.pieces[number] == UNCHANGED for f in functions) for number in range(len(pieces))]
    split_rows = [row.split_with_sizes(sizes, dim=1) for row in rows]

    results = []
    for owner, *segments in zip(owners, *split_rows, strict=True):
        if is_unchanged[owner]:
            results.append(segments[0])
        else:
            operands = [segments[i] for i in pieces[owner].operands]
            results.append(apply(by_piece[owner], *operands))
    return torch.cat(results, dim=1)


def top_k(functions: Sequence[TopKFunction], v: torch.Tensor) -> torch.Tensor:
    if len(set(functions)) == 1:
        indices = torch.topk(v.abs(), kept_count(functions[0].fraction, v.shape[1])).indices
        return torch.zeros_like(v).scatter_(1, indices, v.gather(1, indices))
    return torch.stack([_keep_largest(row, row.abs(), f.fraction) for f, row in zip(functions, v, strict=True)])


def random_k(functions: Sequence[RandomKFunction], v: torch.Tensor) -> torch.Tensor:
    keys = mix(numbers_on(v.device, [[f.seed, f.number] for f in functions])).sum(dim=1)
    drawn = uniforms(mix(keys), v.shape[1])
    return torch.stack(
        [_keep_largest(row, u, f.fraction, f.function) for f, row, u in zip(functions, v, drawn, strict=True)]
    )


def _keep_largest(row: torch.Tensor, rank: torch.Tensor, fraction: float, function: Any = None) -> torch.Tensor:
    """Keep the ⌈fraction · dim⌉ entries of `row`, `(dim,)`, with the largest `rank`, and set the others to zero.

    If `function` is given, it is applied to the kept entries, in index order.
    """
    indices = torch.topk(rank, kept_count(fraction, len(row))).indices
    if function is None:
        kept = row[indices]
    else:
        indices = indices.sort().values
        kept = apply([function], row[indices].unsqueeze(0))[0]
    with distinct_indices(row):
        return torch.zeros_like(row).index_copy_(0, indices, kept)


def sign(functions: Sequence[SignFunction], v: torch.Tensor) -> torch.Tensor:
    return v.sign() * v.abs().mean(dim=1, keepdim=True)


def quantize(functions: Sequence[QuantizeFunction], v: torch.Tensor) -> torch.Tensor:
    keys = mix(numbers_on(v.device, [[f.seed, f.number] for f in functions])).sum(dim=1)
    drawn = uniforms(mix(keys), v.shape[1])
    return torch.stack([_quantized(f, row, u) for f, row, u in zip(functions, v, drawn, strict=True)])


def _quantized(f: QuantizeFunction, row: torch.Tensor, u: torch.Tensor) -> torch.Tensor:
    """Quantize `row`, `(dim,)`, with stochastic rounding, using the uniform random numbers `u`."""
    levels = 2 ** (f.bits - 1) - 1
    chunk = min(f.chunk, len(row))
    chunks = nn.functional.pad(row, (0, -len(row) % chunk)).view(-1, chunk)
    scales = chunks.abs().amax(dim=1, keepdim=True).expand_as(chunks).reshape(-1)[: len(row)]
    level = torch.floor(torch.where(scales > 0, row.abs() / scales, row.abs()) * levels + u.to(row.dtype))
    return row.sign() * scales * level.clamp_(max=levels) / levels


def fragment(functions: Sequence[FragmentFunction], v: torch.Tensor) -> torch.Tensor:
    kept = torch.zeros_like(v)
    for f, out, row in zip(functions, kept, v, strict=True):
        begin, end = f.bounds(v.shape[1])
        part = row[begin:end]
        if f.function is None:
            out[begin:end] = part
        else:
            out[begin:end] = apply([f.function], part.unsqueeze(0))[0]
    return kept


def nonzero(functions: Sequence[NonzeroFunction], v: torch.Tensor) -> torch.Tensor:
    return (v != 0).to(v.dtype)


def columns(functions: Sequence[tuple[float, ...]], like: torch.Tensor) -> torch.Tensor:
    """Stack the fields of `functions` into a tensor `(fields, count, 1)` with the dtype and device of `like`.

    Unpacking the result gives one column per field, which broadcasts against rows of shape `(count, dim)`.
    """
    return numbers_like(like, functions).T.unsqueeze(2)


FUNCTIONS: dict[type, Callable[..., torch.Tensor]] = {
    SquaredAverage: squared_average,
    AdamStep: adam_step,
    MuonStep: muon_step,
    TorchStep: torch_step,
    ClipNorm: clip_norm,
    WeightedSum: weighted_sum,
    Piecewise: piecewise,
    TopKFunction: top_k,
    RandomKFunction: random_k,
    SignFunction: sign,
    QuantizeFunction: quantize,
    PowerStepFunction: power_step,
    ProjectionFunction: projection,
    FragmentFunction: fragment,
    NonzeroFunction: nonzero,
    CosineFunction: cosine,
    BlockTopKFunction: block_top_k,
    InverseCosineFunction: inverse_cosine,
    PointFunction: point,
    InitialWeightsFunction: initial_weights,
    NoiseFunction: noise,
    TrimmedMeanFunction: trimmed_mean,
    ClippedMeanFunction: clipped_mean,
    Expression: expression,
    MapFunction: mapped,
}
"""The implementation of each function type. It must not modify its arguments, which may be views of live rows."""

DATA_FUNCTIONS: dict[type, Callable[..., torch.Tensor]] = {
    GradientFunction: selected_gradients,
    LossFunction: selected_losses,
}
"""The implementations that also take the problem, as their first argument."""
