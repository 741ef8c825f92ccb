"""Batched tensor implementations of clipping, Muon, robust aggregation, noise and the starts of workers.

`functions.FUNCTIONS` lists them. Sums over the arguments are taken one argument at a time, so that their rounding does
not depend on the batch.
"""

from __future__ import annotations

import json
from collections.abc import Sequence

import numpy as np
import torch

from ..algorithms._aggregation import ClippedMeanFunction, TrimmedMeanFunction
from ..base.errors import RunError
from ..base.rng import Purpose, key
from ..optimizers.base import ClipNorm
from ..optimizers.muon import MuonStep
from ..problems.counter_random import GAMMA, mix, normals
from ..problems.device import is_gpu, numbers_like, numbers_on, thresholds_of, upload
from ..problems.settings import ProblemSettings
from ..problems.starts import InitialWeightsFunction, PointFunction
from ..timing.network.noise import NoiseFunction


def clip_factor(norm: torch.Tensor, max_norm: torch.Tensor | float) -> torch.Tensor:
    """Return the factor by which `torch.nn.utils.clip_grad_norm_` multiplies a gradient of this norm."""
    return (max_norm / (norm + 1e-6)).clamp_(max=1.0)


NORM_BLOCK = 2**17
"""A longer vector's norm is computed from those of blocks of this size, because a long sum in float32 loses digits."""


def norms(v: torch.Tensor) -> torch.Tensor:
    """Return the norm of each row of `v`, `(count, dim)`, as a column `(count, 1)`."""
    if is_gpu(v.device) and v.shape[1] * v.itemsize < thresholds_of(v.device).large_row_bytes:
        # A GPU orders a sum by the number of rows and by their alignment. In float64, that hardly ever changes a digit.
        return torch.linalg.vector_norm(v.double(), dim=1, keepdim=True).to(v.dtype)

    if v.shape[1] > NORM_BLOCK:
        whole = v.shape[1] - v.shape[1] % NORM_BLOCK
        blocks = torch.linalg.vector_norm(v[:, :whole].unflatten(1, (-1, NORM_BLOCK)), dim=2)
        v = torch.cat([blocks, norms(v[:, whole:])], dim=1)
    return torch.linalg.vector_norm(v, dim=1, keepdim=True)


def clip_norm(functions: Sequence[ClipNorm], g: torch.Tensor) -> torch.Tensor:
    return g * clip_factor(norms(g), numbers_like(g, functions))


def muon_step(functions: Sequence[MuonStep], x: torch.Tensor, g: torch.Tensor, m: torch.Tensor) -> torch.Tensor:
    """Update one matrix at a time, so that the rounding in bfloat16 does not depend on the batch."""
    updates = [orthogonal_update(f, g_row, m_row) for f, g_row, m_row in zip(functions, g, m, strict=True)]
    keep, rate = numbers_like(x, [f[:2] for f in functions]).T.unsqueeze(2)
    return (keep * x).sub_(rate * torch.stack(updates))


def orthogonal_update(f: MuonStep, g: torch.Tensor, m: torch.Tensor) -> torch.Tensor:
    """Return Muon's direction in bfloat16, for one flattened matrix."""
    matrix = g.lerp(m, f.share).bfloat16().view(f.height, -1)
    is_tall = f.height > matrix.shape[1]
    wide = matrix.T if is_tall else matrix  # has the smaller Gram matrix
    wide.div_(wide.norm().clamp(min=f.epsilon))
    for a, b, c in f.coefficients:
        gram = wide @ wide.T
        wide = torch.addmm(wide, torch.addmm(gram, gram, gram, beta=b, alpha=c), wide, beta=a)
    return (wide.T if is_tall else wide).reshape(-1)


SORTED_AT_ONCE = 2**20
"""The approximate number of elements in one call of `sort`, which needs several times their memory."""


def noise(functions: Sequence[NoiseFunction], v: torch.Tensor) -> torch.Tensor:
    streams, numbers = numbers_on(v.device, [(f.key, f.number) for f in functions]).T
    scales = numbers_like(v, [[f.scale] for f in functions])
    return v + scales * normals(mix(streams + (numbers + 1) * GAMMA), v.shape[1], v.dtype)


def trimmed_mean(functions: Sequence[TrimmedMeanFunction], *vectors: torch.Tensor) -> torch.Tensor:
    """Return the coordinate-wise trimmed mean. NaN sorts last, so it is discarded like the largest number."""
    out = torch.zeros_like(vectors[0])
    count = len(vectors)
    trims = numbers_on(out.device, [[f.trim] for f in functions])
    min_trim = min(f.trim for f in functions)
    width = max(1, SORTED_AT_ONCE // (count * len(out)))

    for total, *parts in zip(*(tensor.split(width, dim=1) for tensor in (out, *vectors)), strict=True):
        ordered = torch.stack(parts, dim=2).sort(dim=2).values
        for rank in range(min_trim, count - min_trim):
            total += torch.where(trims <= min(rank, count - 1 - rank), ordered[:, :, rank], 0)
    return out.div_(count - 2 * trims)


def clipped_mean(
    functions: Sequence[ClippedMeanFunction], centre: torch.Tensor, *vectors: torch.Tensor
) -> torch.Tensor:
    radius = numbers_like(centre, [[f.radius] for f in functions])
    weights = numbers_like(centre, [f.weights for f in functions]).T.unsqueeze(2)

    moved = torch.zeros_like(centre)
    for weight, vector in zip(weights, vectors, strict=True):
        offset = vector - centre
        largest = offset.abs().amax(dim=1, keepdim=True)
        direction = offset / largest  # its norm cannot overflow
        length = norms(direction)
        clipped = torch.where(largest * length > radius, direction * (radius / length), offset)
        moved += weight * torch.where(largest.isfinite(), clipped, 0)
    return centre + moved


def point(functions: Sequence[PointFunction], like: torch.Tensor) -> torch.Tensor:
    points = torch.from_numpy(np.stack([f.vector(like.shape[1]) for f in functions]))
    return upload(points.to(like.dtype), like.device)


def initial_weights(functions: Sequence[InitialWeightsFunction], like: torch.Tensor) -> torch.Tensor:
    """Build the model once per worker. Worker 0 gets the weights with which all workers would otherwise start."""
    problems = {text: ProblemSettings.model_validate(json.loads(text)) for text in {f.problem for f in functions}}
    rows = torch.empty_like(like)
    for f, row in zip(functions, rows, strict=True):
        seed = f.seed if f.worker == 0 else key(f.seed, Purpose.START, f.worker) % 2**62
        with torch.inference_mode(False), torch.enable_grad():
            network = problems[f.problem].built(seed)
            weights = torch.cat([p.detach().flatten() for p in network.parameters() if p.requires_grad])
        if len(weights) != len(row):
            raise RunError("problem.start = independent: the model's number of parameters must not be random")
        row.copy_(upload(weights, row.device))
    return rows
