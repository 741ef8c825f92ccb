"""The random numbers of `gossim.problems.counter_random`, computed with NumPy."""

from __future__ import annotations

from functools import lru_cache
from statistics import NormalDist

import numpy as np

from ...problems.indices import mix

GAMMA = np.uint64(0x9E3779B97F4A7C15)

BLOCK = 64
"""Vectors with fewer coordinates than this are drawn this many at a time, which saves most calls of NumPy."""

_quantile = NormalDist().inv_cdf


def words(*numbers: int) -> np.ndarray:
    """Return signed 64-bit integers as an array of unsigned ones, whose arithmetic wraps around."""
    return np.array(numbers, np.int64).view(np.uint64)


def uniforms(key: np.ndarray, count: int) -> np.ndarray:
    """Return `count` uniform numbers in (0, 1), for a key of shape `(1,)`, or for each of `(keys, 1)`."""
    positions = np.arange(1, count + 1, dtype=np.uint64)
    return ((mix(key + positions * GAMMA) >> np.uint64(12)).astype(np.float64) + 0.5) / 2**52


def normals(stream: int, number: int, like: np.ndarray) -> np.ndarray:
    """Return the standard normal vector with this `number` in a stream, with the size and the dtype of `like`."""
    dim = len(like)
    if dim < BLOCK:
        drawn = _block(stream, number // BLOCK, dim)[number % BLOCK]
    else:
        drawn = uniforms(_keys(stream, number, 1), dim)
    return np.array([_quantile(uniform) for uniform in drawn.tolist()], like.dtype)


@lru_cache(maxsize=256)
def _block(stream: int, block: int, dim: int) -> np.ndarray:
    return uniforms(_keys(stream, block * BLOCK, BLOCK)[:, None], dim)


def _keys(stream: int, first: int, count: int) -> np.ndarray:
    return mix(words(stream) + (words(first) + np.arange(1, count + 1, dtype=np.uint64)) * GAMMA)
