"""Compare numbers that were computed in different ways and therefore have different rounding errors."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from itertools import chain
from typing import Any

import torch
from torch.overrides import TorchFunctionMode

RTOL = 1e-3
ATOL = 1e-4
"""The relative and absolute tolerance for gradients and outputs. `ATOL` is a fraction of the largest magnitude."""

ROUNDING_FACTOR = 100.0
"""The allowed difference between two gradients, as a multiple of the change caused by perturbing the last digits of x.

For gradients that consist only of rounding errors, such as that of a bias before BatchNorm, the measured multiple is at
most 5. For wrong gradients it is more than 10,000.
"""

CANCELLATION = 1e-8
"""The rounding error of a float64 gradient that is a small difference of large terms, as a fraction of these terms.

The gradient of a model that fits its samples is such a difference: softmax(z) − 1 has the absolute error of |z|.
"""

SMALL_LAYER = 8
"""In layers with fewer parameters, the rounding errors may by chance be the same after each perturbation."""


class InFloat64(TorchFunctionMode):
    """Within a `with` block, replaces float32 by float64 in the arguments and results of every operation.

    Converting the parameters is not enough for a model that calls `x.float()` or creates its hidden state itself.
    """

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: dict[str, Any] | None = None) -> Any:
        func = torch.Tensor.double if func is torch.Tensor.float else func
        named = {name: _promote_float32(value) for name, value in (kwargs or {}).items()}
        return _promote_float32(func(*map(_promote_float32, args), **named))


def _promote_float32(value: Any) -> Any:
    if type(value) in (list, tuple):
        return type(value)(map(_promote_float32, value))
    if isinstance(value, torch.Tensor) and value.dtype == torch.float32:
        return value.double()
    return torch.float64 if value is torch.float32 else value


def is_close(expected: torch.Tensor, actual: torch.Tensor, computed_from: torch.Tensor | None = None) -> bool:
    """Return whether two tensors are equal up to the rounding of sums, and of the values they are `computed_from`."""
    atol = ATOL * _max_abs(expected)
    if computed_from is not None:
        atol += ROUNDING_FACTOR * torch.finfo(expected.dtype).eps * _max_abs(computed_from.nan_to_num(0.0, 0.0, 0.0))
    return torch.allclose(expected, actual, rtol=RTOL, atol=atol, equal_nan=True)


def identical(one: torch.Tensor, other: torch.Tensor) -> bool:
    """Return whether two tensors are exactly equal. NaN counts as equal to NaN."""
    return torch.equal(one, other) or torch.allclose(one, other, rtol=0.0, atol=0.0, equal_nan=True)


def same_values(one: torch.Tensor, other: torch.Tensor) -> bool:
    """Return whether two tensors of any layout and dtype are exactly equal. NaN counts as equal to NaN."""
    if (one.layout, one.dtype, one.is_nested) != (other.layout, other.dtype, other.is_nested):
        return False
    if not one.is_nested and one.shape != other.shape:
        return False
    first = dense_parts(one)
    second = dense_parts(other)
    return len(first) == len(second) and all(map(_same_dense_values, first, second))


def _same_dense_values(one: torch.Tensor, other: torch.Tensor) -> bool:
    if one.is_set_to(other):  # shared frozen weights may be large
        return True
    return one.shape == other.shape and bool(((one == other) | ((one != one) & (other != other))).all())


def dense_parts(tensor: torch.Tensor) -> list[torch.Tensor]:
    """Return ordinary dense tensors that hold the contents of a tensor of any layout."""
    tensor = tensor.detach()
    if tensor.is_meta:
        return []
    if tensor.is_nested:
        return list(tensor.unbind())
    if tensor.is_mkldnn:
        return [tensor.to_dense()]
    if tensor.is_quantized:
        return [tensor.dequantize()]
    if tensor.layout != torch.strided:
        sparse = tensor.to_sparse_coo().coalesce()
        return [sparse.indices(), sparse.values()]
    return [tensor]


def different_layer(
    layers: Mapping[str, int],
    expected: torch.Tensor,
    actual: torch.Tensor,
    allowances: Iterable[Mapping[str, float]],
    strict: bool,
) -> str | None:
    """Return a layer in which two gradients differ by more than rounding, or None.

    Each layer is compared at its own scale, so that errors in layers with small gradients are detected too.

    Args:
        layers: The number of parameters in each layer, in the order of the gradient.
        expected: A gradient of shape `(dim,)`.
        actual: The same gradient, computed in another way.
        allowances: Estimates of the difference that rounding may cause in each layer. They are consumed only while a
            difference remains unexplained.
        strict: Whether the gradients must also satisfy `is_close`, however sensitive they are to rounding.
    """
    if torch.equal(expected, actual):
        return None
    errors = _by_layer(layers, _distances(expected, actual))
    scales = _by_layer(layers, expected)
    if strict and not is_close(expected, actual):
        return max(errors, key=errors.__getitem__)
    tiny = ROUNDING_FACTOR * torch.finfo(expected.dtype).eps * max(scales.values())
    least = {name: tiny if size < SMALL_LAYER or not scales[name] else 0.0 for name, size in layers.items()}
    suspects = list(layers)
    for allowed in chain([least], allowances):
        suspects = [name for name in suspects if errors[name] > RTOL * scales[name] + allowed[name]]
        if not suspects:
            return None
    return max(suspects, key=errors.__getitem__)


def sensitivity(layers: Mapping[str, int], gradient: torch.Tensor, perturbed: torch.Tensor) -> dict[str, float]:
    """Return the allowance of each layer, given the gradient for parameters that differ in their last digits."""
    changes = _by_layer(layers, _distances(gradient, perturbed))
    return {name: ROUNDING_FACTOR * change for name, change in changes.items()}


def cancellation(layers: Mapping[str, int], unfitted: torch.Tensor, saturated: bool) -> dict[str, float]:
    """Return the allowance of each layer in float64, given the gradient of an equally large model that fits nothing.

    Args:
        layers: The number of parameters in each layer.
        unfitted: The gradient of that model, in which the terms do not cancel.
        saturated: Whether the parameters are so large that a layer's gradient may vanish in that model too.
    """
    scales = _by_layer(layers, unfitted.nan_to_num(0.0, 0.0, 0.0))
    share = CANCELLATION if saturated else ROUNDING_FACTOR * torch.finfo(torch.float64).eps
    shared = share * max(scales.values())
    return {name: CANCELLATION * scale + shared for name, scale in scales.items()}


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
