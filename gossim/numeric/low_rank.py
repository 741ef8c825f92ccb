"""Tensor implementations of the functions of PowerSGD; see `gossim.algorithms._low_rank`.

Matrices are copied and processed one at a time, so that rounding depends neither on the batch nor on their alignment.
"""

from __future__ import annotations

from collections.abc import Sequence

import torch

from ..algorithms._low_rank import PowerStepFunction, ProjectionFunction
from ..problems.counter_random import GAMMA, mix, normals
from ..problems.device import upload

NEGLIGIBLE_EPS = 32
"""A direction of MQ is rounding noise if it is shorter than this many machine epsilons times the longest."""


def power_step(functions: Sequence[PowerStepFunction], v: torch.Tensor, factors: torch.Tensor) -> torch.Tensor:
    updated = torch.zeros_like(factors)
    for f, row, old, new in zip(functions, v, factors, updated, strict=True):
        for begin, height, width in f.matrices:
            middle = begin + height * f.rank
            matrix = _matrix(row, begin, height, width).clone()
            start = _fill_zero_columns(_matrix(old, middle, width, f.rank), f.seed, begin)
            left = _basis(matrix @ torch.linalg.qr(start).Q)
            _matrix(new, begin, height, f.rank).copy_(left)
            _matrix(new, middle, width, f.rank).copy_(matrix.T @ left)
    return updated


def projection(functions: Sequence[ProjectionFunction], v: torch.Tensor, factors: torch.Tensor) -> torch.Tensor:
    projected = v.clone()
    for f, row, stored in zip(functions, projected, factors, strict=True):
        for begin, height, width in f.matrices:
            left = _matrix(stored, begin, height, f.rank).clone()
            matrix = _matrix(row, begin, height, width)
            matrix.copy_(left @ (left.T @ matrix.clone()))
    return projected


def _matrix(row: torch.Tensor, begin: int, height: int, width: int) -> torch.Tensor:
    return row[begin : begin + height * width].view(height, width)


def _fill_zero_columns(right: torch.Tensor, seed: int, begin: int) -> torch.Tensor:
    """Replace the columns of Q that are zero by standard normal ones, which `seed` and the matrix's place determine."""
    is_zero = (right == 0).all(dim=0)
    if not right.is_cuda and not is_zero.any():  # the CPU would have to wait for a GPU's answer
        return right
    keys = upload(mix(torch.tensor([seed]) + torch.tensor([begin + 1]) * GAMMA), right.device)
    return torch.where(is_zero, normals(keys, right.numel(), right.dtype).view_as(right), right)


def _basis(columns: torch.Tensor) -> torch.Tensor:
    """Return an orthonormal basis of the span of `columns`, padded with zero columns.

    If a matrix has a lower rank than its factors, rounding would otherwise choose the remaining directions.
    """
    basis, triangle = torch.linalg.qr(columns)
    lengths = triangle.diagonal().abs()
    return torch.where(lengths <= NEGLIGIBLE_EPS * torch.finfo(lengths.dtype).eps * lengths.max(), 0, basis)
