"""Decide whether two ways of computing a gradient disagree, or only round differently.

A tolerance cannot decide this in float32. Among millions of ReLU units, rounding moves a few across zero, and each of
them changes the gradient by far more than a rounding error. A mismatch therefore counts only if it recurs in float64.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple, Protocol, Self, TypeVar

import torch
from torch.overrides import TorchFunctionMode

from ...errors import InputError, error_line
from ..counter_random import normals
from ..problem import Problem
from ..threads import one_thread
from ..tolerance import different_layer

PERTURBATIONS = 2
"""The number of random directions in which parameters are perturbed to measure the rounding errors of a gradient."""


class _Convertible(Protocol):
    def in_float64(self) -> Self: ...


Subject = TypeVar("Subject", bound=_Convertible)


class Case(NamedTuple):
    """Parameters and a minibatch. `far` marks parameters so large that the model may be unable to compute with them."""

    x: torch.Tensor
    worker: int
    step: int
    far: bool = False


class _Float64(TorchFunctionMode):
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


def confirmed(subject: Subject, compare: Callable[[Subject, bool], str | None]) -> str | None:
    """Return the mismatch that `compare(subject, strict)` finds, unless rounding explains it.

    The first comparison is strict. If it finds a mismatch, it is repeated in float64, allowing for the measured
    sensitivity of the model to rounding.

    Raises:
        InputError: If there is a mismatch and the model cannot be computed in float64.
    """
    if (mismatch := compare(subject, True)) is None:
        return None
    try:
        precise = subject.in_float64()
        with one_thread(), _Float64():  # the mode applies only to this thread
            return compare(precise, False)
    except Exception as error:  # a custom model may raise anything
        raise InputError(
            f"problem.model: two ways of computing it disagree ({mismatch}), and it cannot be computed in float64 to "
            f"rule out rounding as the cause: {error_line(error)}"
        ) from None


def mismatched_layer(
    problem: Problem, cases: Sequence[Case], gradients: Iterable[torch.Tensor], strict: bool
) -> str | None:
    """Return a layer in which one of `gradients` differs from `problem.gradient` for its case, or None.

    See `tolerance.different_layer` for `strict`.
    """
    for case, gradient in zip(cases, gradients, strict=True):
        expected = problem.gradient(case.x, case.worker, case.step)
        if name := different_layer(problem.layers, expected, gradient, _perturbed_gradients(problem, case), strict):
            return name
    return None


def batching_mismatch(problem: Problem, cases: Sequence[Case], strict: bool) -> str | None:
    """Return a layer whose gradient differs between computing the cases one at a time and all at once, or None."""
    cases = [case._replace(x=case.x.to(problem.dtype)) for case in cases]
    rows, workers, steps, _ = zip(*cases, strict=True)
    return mismatched_layer(problem, cases, problem.gradients(torch.stack(rows), workers, steps), strict)


def _perturbed_gradients(problem: Problem, case: Case) -> Iterator[torch.Tensor]:
    """Yield the gradients for parameters that differ from those of `case` in their last digits.

    Each direction is taken with both signs, so that a unit within rounding distance of a kink crosses it.
    """
    digits = 8 * torch.finfo(case.x.dtype).eps * (1 + case.x.abs())
    for key in range(PERTURBATIONS):
        change = digits * normals(torch.tensor([key], device=case.x.device), problem.dim, case.x.dtype)[0]
        for sign in (1, -1):
            yield problem.gradient(case.x + sign * change, case.worker, case.step)
