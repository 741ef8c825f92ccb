"""Compare numbers that were computed in different ways and therefore have different rounding errors."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping

import torch

RTOL, ATOL = 1e-3, 1e-4
"""The relative and absolute tolerance for gradients and outputs. `ATOL` is a fraction of the largest magnitude."""

ROUNDING_FACTOR = 100.0
"""The allowed difference between two gradients, as a multiple of the change caused by perturbing the last digits of x.

For gradients that consist only of rounding errors, such as that of a bias before BatchNorm, the measured multiple is at
most 5. For wrong gradients it is more than 10,000.
"""

SMALL_LAYER = 8
"""In layers with fewer parameters, the rounding errors may by chance be the same after each perturbation."""


def is_close(expected: torch.Tensor, actual: torch.Tensor) -> bool:
    """Return whether two tensors are equal up to the rounding of sums."""
    return torch.allclose(expected, actual, rtol=RTOL, atol=ATOL * _max_abs(expected), equal_nan=True)


def identical(one: torch.Tensor, other: torch.Tensor) -> bool:
    """Return whether two tensors are exactly equal. NaN counts as equal to NaN."""
    return torch.equal(one, other) or torch.allclose(one, other, rtol=0.0, atol=0.0, equal_nan=True)


def different_layer(
    layers: Mapping[str, int],
    expected: torch.Tensor,
    actual: torch.Tensor,
    perturbed: Iterable[torch.Tensor],
    strict: bool,
) -> str | None:
    """Return a layer in which two gradients differ by more than rounding, or None.

    Each layer is compared at its own scale, so that errors in layers with small gradients are detected too.

    Args:
        layers: The number of parameters in each layer, in the order of the gradient.
        expected: A gradient of shape `(dim,)`.
        actual: The same gradient, computed in another way.
        perturbed: `expected` for parameters that differ in their last digits. These show how large rounding errors
            are, and are consumed only while a difference remains unexplained.
        strict: Whether the gradients must also satisfy `is_close`, however sensitive they are to rounding.
    """
    if torch.equal(expected, actual):
        return None
    errors, scales = _by_layer(layers, _distances(expected, actual)), _by_layer(layers, expected)
    if strict and not is_close(expected, actual):
        return max(errors, key=errors.__getitem__)
    tiny = torch.finfo(expected.dtype).eps * max(scales.values())
    rounding = {name: tiny if size < SMALL_LAYER or not scales[name] else 0.0 for name, size in layers.items()}
    suspects, remaining = list(layers), iter(perturbed)
    while suspects := [
        name for name in suspects if errors[name] > RTOL * scales[name] + ROUNDING_FACTOR * rounding[name]
    ]:
        if (other := next(remaining, None)) is None:
            return max(suspects, key=errors.__getitem__)
        rounding = _by_layer(layers, _distances(expected, other))
    return None


def _distances(one: torch.Tensor, other: torch.Tensor) -> torch.Tensor:
    """Return the elementwise distance, which is infinite where only one of the two is NaN."""
    distances = (one - other).abs_()
    if not distances.sum().isnan():
        return distances
    same = (one == other) | (one.isnan() & other.isnan())
    return distances.nan_to_num_(math.inf).masked_fill_(same, 0.0)


def _by_layer(layers: Mapping[str, int], numbers: torch.Tensor) -> dict[str, float]:
    parts = numbers.split(list(layers.values()))
    return {name: _max_abs(part) for name, part in zip(layers, parts, strict=True)}


def _max_abs(numbers: torch.Tensor) -> float:
    return float(numbers.abs().nan_to_num_(0.0).max()) if numbers.numel() else 0.0
