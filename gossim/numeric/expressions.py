"""Compute the functions of `gossim.program.expressions`, and the values that an algorithm reads."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import torch

from ..base.errors import RunError, located_error
from ..base.process.global_rng import seeded
from ..base.process.memory import is_out_of_memory
from ..problems.device import numbers_like, numbers_on
from ..problems.problem import Problem
from ..problems.threads import one_thread
from ..program.expressions import Code, Expression, GradientFunction, LossFunction, MapFunction, Request
from .kernels import norms

if TYPE_CHECKING:
    from .executor import Executor

READ_BYTES = 2**19
"""The total size of the rows that are gathered for one operand of a batch of reads, so that they stay in the cache."""


def _power(base: torch.Tensor, exponent: torch.Tensor) -> torch.Tensor:
    """Compute one row at a time, because the rounding of `pow` depends on the position of an element in its tensor."""
    exponents = exponent.flatten().tolist() if exponent.shape[1] == 1 else exponent  # a number allows exact squares
    return torch.stack([row.clone() ** power for row, power in zip(base, exponents, strict=True)])


BINARY: dict[Code, Callable[[torch.Tensor, torch.Tensor], torch.Tensor]] = {
    Code.ADD: torch.add,
    Code.SUBTRACT: torch.sub,
    Code.MULTIPLY: torch.mul,
    Code.DIVIDE: torch.div,
    Code.POWER: _power,
    Code.MAXIMUM: torch.maximum,
    Code.MINIMUM: torch.minimum,
}

UNARY: dict[Code, Callable[[torch.Tensor], torch.Tensor]] = {
    Code.SQRT: torch.sqrt,
    Code.ABS: torch.abs,
    Code.SIGN: torch.sign,
    Code.NORM: norms,
    Code.SUM: lambda v: v.sum(dim=1, keepdim=True),
    Code.MEAN: lambda v: v.mean(dim=1, keepdim=True),
    Code.MAX: lambda v: v.amax(dim=1, keepdim=True),
    Code.MIN: lambda v: v.amin(dim=1, keepdim=True),
}


def _evaluate(expressions: Sequence[Expression], rows: Sequence[torch.Tensor], like: torch.Tensor) -> torch.Tensor:
    """Evaluate expressions with the same code. Returns `(count, dim)` for vectors and `(count, 1)` for scalars."""
    inputs = iter(rows)
    numbers = zip(*[expression.numbers for expression in expressions], strict=True)
    stack: list[torch.Tensor] = []
    for code in expressions[0].code:
        if code == Code.VECTOR:
            stack.append(next(inputs))
        elif code == Code.SCALAR:
            stack.append(next(inputs)[:, :1])
        elif code == Code.NUMBER:
            stack.append(numbers_like(like, next(numbers)).unsqueeze(1))
        elif code in UNARY:
            stack.append(UNARY[code](stack.pop()))
        else:
            right = stack.pop()
            stack.append(BINARY[code](stack.pop(), right))
    return stack.pop()


def _as_rows(values: torch.Tensor, like: torch.Tensor) -> torch.Tensor:
    """Return vectors as they are, and scalars `(count, 1)` in the first column of rows that are otherwise zero."""
    if values.shape == like.shape:
        return values
    rows = torch.zeros_like(like)
    rows[:, :1] = values
    return rows


def expression(functions: Sequence[Expression], *rows: torch.Tensor) -> torch.Tensor:
    """Compute expressions, in one batch for each code."""
    by_code = defaultdict(list)
    for position, function in enumerate(functions):
        by_code[function.code].append(position)
    if len(by_code) == 1:
        return _as_rows(_evaluate(functions, rows, rows[0]), rows[0])

    out = torch.empty_like(rows[0])
    for positions in by_code.values():
        index = numbers_on(out.device, positions)
        out[index] = expression([functions[position] for position in positions], *[row[index] for row in rows])
    return out


def mapped(functions: Sequence[MapFunction], *rows: torch.Tensor) -> torch.Tensor:
    """Call a user's function for each row, on copies of its arguments. Raises RunError."""
    out = torch.zeros_like(rows[0])
    for function, result, *vectors in zip(functions, out, *rows, strict=True):
        with torch.inference_mode(False), seeded(function.key, out.device):
            arguments = [(v[0] if is_scalar else v).clone() for v, is_scalar in zip(vectors, function.scalars)]  # noqa: B905
            call = _call_per_tensor if function.shapes else _call
            values = call(function, arguments)
        if function.reduces:
            result[:1] = values
        else:
            result.copy_(values)
    return out


def _call_per_tensor(function: MapFunction, arguments: list[torch.Tensor]) -> torch.Tensor:
    sizes = [math.prod(shape) for shape in function.shapes]
    parts = [argument.split(sizes) if argument.dim() else None for argument in arguments]
    results = []
    for number, shape in enumerate(function.shapes):
        pairs = zip(arguments, parts, strict=True)
        tensors = [argument.clone() if part is None else part[number].view(shape) for argument, part in pairs]
        results.append(_call(function, tensors).reshape(-1))
    return torch.cat(results)


def _call(function: MapFunction, arguments: list[torch.Tensor]) -> torch.Tensor:
    """Return the result of one call, in the dtype of the first argument."""
    callback = function.callback
    like = arguments[0]
    shape = like.shape  # the function may change it in place

    try:
        result = callback.function(*arguments)
        callback.check()
    except Exception as error:  # a user's code may raise anything
        if is_out_of_memory(error):
            raise
        cause = str(error) if isinstance(error, RunError) else located_error(error)
        raise RunError(f"{callback.location}: the function that is passed here failed: {cause}") from error

    try:
        values = torch.as_tensor(result, dtype=like.dtype, device=like.device).detach()
    except (TypeError, ValueError, RuntimeError) as error:
        got = type(result).__name__
        raise RunError(f"{callback.location}: the function must return a tensor, but returns {got}") from error

    if function.reduces and values.numel() == 1:
        return values.reshape(())
    if not function.reduces and (values.shape == shape or values.numel() == 1 == shape.numel()):
        return values.reshape(shape)

    wanted = "one number" if function.reduces else f"a tensor of shape {tuple(shape)}"
    hint = "; for one number, use `v.reduce(function)`" if values.numel() == 1 and not function.shapes else ""
    raise RunError(f"{callback.location}: the function must return {wanted}, but returns {tuple(values.shape)}{hint}")


def selected_gradients(problem: Problem, functions: Sequence[GradientFunction], x: torch.Tensor) -> torch.Tensor:
    return problem.selected_gradients(x, functions)


def selected_losses(problem: Problem, functions: Sequence[LossFunction], x: torch.Tensor) -> torch.Tensor:
    with torch.inference_mode(False):
        losses = [problem.selected_loss(row.clone(), *function) for function, row in zip(functions, x, strict=True)]
    return _as_rows(numbers_like(x, losses).unsqueeze(1), x)


def read(problem: Problem, executor: Executor, requests: Sequence[Request]) -> list[Any]:
    """Return a float, or an array `(dim,)`, for each request."""
    if len(requests) == 1:
        return _read_batch(problem, executor, requests)

    by_code = defaultdict(list)
    for position, request in enumerate(requests):
        by_code[request.expression.code].append(position)

    values: list[Any] = [None] * len(requests)
    width = max(1, READ_BYTES // (problem.dim * problem.dtype.itemsize))
    for positions in by_code.values():
        for first in range(0, len(positions), width):
            part = positions[first : first + width]
            results = _read_batch(problem, executor, [requests[position] for position in part])
            for position, value in zip(part, results, strict=True):
                values[position] = value
    return values


def _read_batch(problem: Problem, executor: Executor, requests: Sequence[Request]) -> list[Any]:
    rows = [executor.peek(column) for column in zip(*[request.rows for request in requests], strict=True)]
    if rows and not len(rows[0]):  # in a divided run, only the first process gets values
        return [math.nan] * len(requests)

    like = rows[0] if rows else torch.empty(0, dtype=problem.dtype, device=problem.device)
    with one_thread():  # threads would divide a sum, which changes its rounding
        results = _evaluate([request.expression for request in requests], rows, like)
    if requests[0].is_vector:
        return [row.copy() for row in results.cpu().numpy()]
    numbers: list[float] = results.flatten().tolist()
    return numbers
