"""The functions that `Apply` operations name, for one row at a time. Their classes state the formulas."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from ...algorithms._aggregation import ClippedMeanFunction, TrimmedMeanFunction
from ...algorithms._compression import FragmentFunction, RandomKFunction, SignFunction, TopKFunction, kept_count
from ...base.errors import NeedsTorch, located_error
from ...base.process.global_rng import seeded
from ...optimizers.adam import AdamStep, SquaredAverage
from ...optimizers.base import ClipNorm
from ...problems.indices import mix
from ...problems.starts import PointFunction
from ...program.expressions import Code, Expression, GradientFunction, LossFunction, MapFunction
from ...timing.network.noise import NoiseFunction
from .counter_random import normals, uniforms, words
from .problems import ArrayProblem


def _sign(v: np.ndarray) -> np.ndarray:
    """Return the sign as PyTorch does, which is 0 for NaN."""
    return np.nan_to_num(np.sign(v))


BINARY: dict[Code, Callable[..., Any]] = {
    Code.ADD: np.add,
    Code.SUBTRACT: np.subtract,
    Code.MULTIPLY: np.multiply,
    Code.DIVIDE: np.divide,
    Code.POWER: np.power,
    Code.MAXIMUM: np.maximum,
    Code.MINIMUM: np.minimum,
}

UNARY: dict[Code, Callable[..., Any]] = {
    Code.SQRT: np.sqrt,
    Code.ABS: np.abs,
    Code.SIGN: _sign,
    Code.NORM: np.linalg.norm,
    Code.SUM: np.sum,
    Code.MEAN: np.mean,
    Code.MAX: np.max,
    Code.MIN: np.min,
}


def evaluate(expression: Expression, rows: Sequence[np.ndarray], dtype: np.dtype) -> Any:
    """Return the value of an expression: an array `(dim,)`, or a scalar of NumPy."""
    inputs = iter(rows)
    numbers = iter(expression.numbers)
    stack = []
    for code in expression.code:
        if code == Code.VECTOR:
            stack.append(next(inputs))
        elif code == Code.SCALAR:
            stack.append(next(inputs)[0])
        elif code == Code.NUMBER:
            stack.append(dtype.type(next(numbers)))
        elif code in UNARY:
            stack.append(UNARY[code](stack.pop()))
        else:
            right = stack.pop()
            stack.append(BINARY[code](stack.pop(), right))
    return stack.pop()


class _Argument(np.ndarray):
    """An array for a user's function, whose `var` and `std` divide by n − 1, as those of a tensor do."""

    def var(self, *arguments: Any, **options: Any) -> Any:
        return np.asarray(self).var(*arguments, **{"ddof": 1, **options})

    def std(self, *arguments: Any, **options: Any) -> Any:
        return np.asarray(self).std(*arguments, **{"ddof": 1, **options})


def _mapped(f: MapFunction, *rows: np.ndarray) -> Any:
    """Call a user's function on copies of its arguments. These problems have one tensor, so `shapes` has no effect."""
    values = [row[0] if is_scalar else row for row, is_scalar in zip(rows, f.scalars, strict=True)]
    arguments = [np.array(value).view(_Argument) for value in values]
    location = f.callback.location
    try:
        f.callback.check()
        with seeded(f.key):
            returned = f.callback.function(*arguments)
        if returned is None:
            raise TypeError("it returns None")
        result = np.array(returned, rows[0].dtype)
    except Exception as error:  # a user's code may raise anything, and may be written for tensors
        raise NeedsTorch(f"{location}: the function failed on NumPy arrays: {located_error(error)}") from error
    shape = () if f.reduces else values[0].shape
    if result.shape != shape and not result.size == 1 == np.prod(shape):
        wanted = "one number" if f.reduces else f"an array of shape {shape}"
        raise NeedsTorch(f"{location}: the function must return {wanted}, but returns {result.shape}")
    return result.reshape(shape)


def _trimmed_mean(f: TrimmedMeanFunction, *vectors: np.ndarray) -> np.ndarray:
    kept = np.sort(vectors, axis=0)[f.trim : len(vectors) - f.trim]
    return sum(kept, np.zeros_like(vectors[0])) / len(kept)


def _clipped_mean(f: ClippedMeanFunction, centre: np.ndarray, *vectors: np.ndarray) -> np.ndarray:
    moved = np.zeros_like(centre)
    for weight, vector in zip(f.weights, vectors, strict=True):
        offset = vector - centre
        largest = np.abs(offset).max()
        direction = offset / largest  # its norm cannot overflow
        length = np.linalg.norm(direction)
        if np.isfinite(largest):
            moved += weight * (direction * (f.radius / length) if largest * length > f.radius else offset)
    return centre + moved


def _only_at(indices: Any, v: np.ndarray, function: Any = None) -> np.ndarray:
    """Return `v` with zeros except at `indices`, where an optional `function` is applied to it."""
    kept = np.zeros_like(v)
    kept[indices] = v[indices] if function is None else _implementation(function)(function, v[indices])
    return kept


def _top_k(f: TopKFunction, v: np.ndarray) -> np.ndarray:
    count = kept_count(f.fraction, len(v))
    order = np.argsort(np.abs(v))[::-1]
    if count < len(v) and abs(v[order[count - 1]]) == abs(v[order[count]]) != 0:
        raise NeedsTorch("top_k: coordinates have the same magnitude, and only PyTorch decides which of them to keep")
    return _only_at(order[:count], v)


def _random_k(f: RandomKFunction, v: np.ndarray) -> np.ndarray:
    key = mix(mix(words(f.seed, f.number)).sum(keepdims=True))
    indices = np.argsort(uniforms(key, len(v)))[-kept_count(f.fraction, len(v)) :]
    return _only_at(np.sort(indices), v, f.function)


FUNCTIONS: dict[type, Callable[..., Any]] = {
    PointFunction: lambda f, like: f.vector(len(like)),
    Expression: lambda f, *rows: evaluate(f, rows, rows[0].dtype),
    MapFunction: _mapped,
    NoiseFunction: lambda f, v: v + f.scale * normals(f.key, f.number, v),
    TrimmedMeanFunction: _trimmed_mean,
    ClippedMeanFunction: _clipped_mean,
    ClipNorm: lambda f, g: g * np.minimum(f.max_norm / (np.linalg.norm(g) + 1e-6), 1.0),
    SquaredAverage: lambda f, v, g: g * g * f.add + f.keep * v,
    AdamStep: lambda f, x, m, v: f.keep * x - f.rate * m / (np.sqrt(v) / f.root + f.epsilon),
    TopKFunction: _top_k,
    RandomKFunction: _random_k,
    SignFunction: lambda f, v: _sign(v) * np.abs(v).mean(),
    FragmentFunction: lambda f, v: _only_at(slice(*f.bounds(len(v))), v, f.function),
}
"""The implementation of each function type. It returns a vector or a scalar, and must not modify its arguments."""


def _implementation(function: tuple[Any, ...]) -> Callable[..., Any]:
    if type(function) not in FUNCTIONS:
        name = type(function).__name__.removesuffix("Function")
        raise NeedsTorch(f"the algorithm or the optimizer uses the operation {name}, which needs PyTorch")
    return FUNCTIONS[type(function)]


def apply(problem: ArrayProblem, function: tuple[Any, ...], rows: Sequence[np.ndarray]) -> np.ndarray:
    """Return the row that a function computes. A scalar is stored in the first element of a row of zeros."""
    result: Any
    if isinstance(function, GradientFunction):
        result = problem.exact_gradient(rows[0], function.worker)
    elif isinstance(function, LossFunction):
        result = problem.worker_loss(rows[0], function.worker)
    else:
        result = _implementation(function)(function, *rows)
    if np.ndim(result):
        return np.asarray(result, problem.dtype)
    row = np.zeros(problem.dim, problem.dtype)
    row[0] = result
    return row
