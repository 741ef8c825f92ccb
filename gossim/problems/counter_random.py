"""Counter-based random numbers, which depend only on a key and a position, not on the order of execution.

PyTorch has no stateless generator, and creating a generator for each (worker, step) would cost more than the step. The
i-th number of key k is the output of SplitMix64 after i steps from state k, which is one hash of k + iγ.
Source: Steele, Lea, Flood 2014, "Fast splittable pseudorandom number generators" (doi:10.1145/2660193.2660195).
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from copy import copy

import numpy as np
import torch

from ..base.rng import Purpose, key
from .device import thresholds_of


def _to_signed_int64(word: int) -> int:
    """Reinterpret an unsigned 64-bit word as a signed integer, so that it fits in an int64 tensor."""
    return word - (1 << 64) if word >> 63 else word


GAMMA = _to_signed_int64(0x9E3779B97F4A7C15)
MIX_1 = _to_signed_int64(0xBF58476D1CE4E5B9)
MIX_2 = _to_signed_int64(0x94D049BB133111EB)


def _shift_right(words: torch.Tensor, bits: int) -> torch.Tensor:
    """Apply a logical right shift. PyTorch's `>>` is an arithmetic shift, which extends the sign."""
    return (words >> bits) & ((1 << (64 - bits)) - 1)


def mix(words: torch.Tensor) -> torch.Tensor:
    """Apply SplitMix64's output function, a bijection on 64-bit words; int64 in and out, any shape."""
    words = (words ^ _shift_right(words, 30)) * MIX_1
    words = (words ^ _shift_right(words, 27)) * MIX_2
    return words ^ _shift_right(words, 31)


def uniforms(keys: torch.Tensor, count: int, first: int = 1) -> torch.Tensor:
    """Return uniform float64 numbers in (0, 1), `(..., count)`, for keys `(...)`, starting at position `first`."""
    positions = torch.arange(first, first + count, device=keys.device)
    words = mix(keys.unsqueeze(-1) + positions * GAMMA)
    return (_shift_right(words, 12).double() + 0.5) / 2**52


def normals(keys: torch.Tensor, count: int, dtype: torch.dtype = torch.float64) -> torch.Tensor:
    """Return `(batch, count)` standard normal numbers for keys of shape `(batch,)`.

    They are computed by inverse transform sampling in float64, and then rounded to `dtype`.
    """
    at_once = thresholds_of(keys.device).drawn_at_once
    if len(keys) * count <= at_once:
        return _normals(keys, count, 1).to(dtype)
    out = torch.empty(len(keys), count, dtype=dtype)
    height = max(1, at_once // count)
    width = min(count, at_once)
    for rows, row_keys in zip(out.split(height), keys.split(height), strict=True):
        for part, first in zip(rows.split(width, dim=1), range(1, count + 1, width), strict=True):
            part.copy_(_normals(row_keys, part.shape[1], first))
    return out


def _normals(keys: torch.Tensor, count: int, first: int) -> torch.Tensor:
    return math.sqrt(2) * torch.erfinv(2 * uniforms(keys, count, first) - 1)


class StepKeys:
    """Derives a key for every (worker, step) from the random stream (seed, purpose, worker).

    The keys are computed on the CPU, because a GPU would launch a kernel for each of their many small operations.
    """

    def __init__(self, seed: int, purpose: Purpose, workers: int):
        self.bases = torch.tensor([key(seed, purpose, worker) for worker in range(workers)])

    def concatenate(self, runs: Sequence[StepKeys]) -> StepKeys:
        """Combine the keys of several runs, with their workers numbered consecutively."""
        joined = copy(self)
        joined.bases = torch.cat([run.bases for run in runs])
        return joined

    def __call__(self, workers: Sequence[int] | np.ndarray, steps: Sequence[int] | np.ndarray) -> torch.Tensor:
        """Return keys of shape `(batch,)` for that many workers and steps."""
        return mix(self.bases[torch.tensor(workers)] + (torch.tensor(steps) + 1) * GAMMA)
