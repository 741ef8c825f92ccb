"""Decide whether two ways of computing a gradient disagree, or only round differently.

A tolerance cannot decide this in float32. Among millions of ReLU units, rounding moves a few across zero, and each of
them changes the gradient by far more than a rounding error. A mismatch therefore counts only if it recurs in float64.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple, Protocol, Self, TypeVar

import torch

from ...base.errors import InputError, error_line
from ..counter_random import normals
from ..problem import Problem
from ..threads import one_thread
from ..tolerance import InFloat64, cancellation, different_layer, sensitivity

PERTURBATIONS = 2
"""The number of random directions in which parameters are perturbed to measure the rounding errors of a gradient."""

SCRAMBLES = 8
"""The number of models with random signs that are tried, because one may fit a small minibatch by chance."""


class _Convertible(Protocol):
    def in_float64(self) -> Self: ...


Subject = TypeVar("Subject", bound=_Convertible)


class Case(NamedTuple):
    """Parameters and a minibatch. `far` marks parameters so large that the model may be unable to compute with them."""

    x: torch.Tensor
    worker: int
    step: int
    far: bool = False


def confirmed(subject: Subject, compare: Callable[[Subject, bool], str | None]) -> str | None:
    """Return the mismatch that `compare(subject, strict)` finds, unless rounding explains it.

    The first comparison is strict. If it finds a mismatch, it is repeated in float64, allowing for the measured
    sensitivity of the model to rounding.

    Raises:
        InputError: If there is a mismatch and the model cannot be computed in float64.
    """
    mismatch = compare(subject, True)
    if mismatch is None:
        return None
    try:
        precise = subject.in_float64()
        with one_thread(), InFloat64():  # the mode applies only to this thread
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
        name = different_layer(problem.layers, expected, gradient, _allowances(problem, case, expected, strict), strict)
        if name is not None:
            return name
    return None


def batching_mismatch(problem: Problem, cases: Sequence[Case], strict: bool) -> str | None:
    """Return a layer whose gradient differs between computing the cases one at a time and all at once, or None."""
    cases = [case._replace(x=case.x.to(problem.dtype)) for case in cases]
    rows, workers, steps, _ = zip(*cases, strict=True)
    return mismatched_layer(problem, cases, problem.gradients(torch.stack(rows), workers, steps), strict)


def _allowances(problem: Problem, case: Case, gradient: torch.Tensor, strict: bool) -> Iterator[dict[str, float]]:
    """Yield estimates of how much rounding may change each layer of the `gradient` of a case."""
    for perturbed in _perturbed_gradients(problem, case):
        yield sensitivity(problem.layers, gradient, perturbed)
    if strict:
        return
    for key in range(SCRAMBLES):
        signs = normals(torch.tensor([key], device=case.x.device), problem.dim, case.x.dtype)[0].sign()
        try:
            unfitted = problem.gradient(signs * case.x, case.worker, case.step)
        except Exception:  # a custom model may accept only some parameters
            continue
        yield cancellation(problem.layers, unfitted, case.far)


def _perturbed_gradients(problem: Problem, case: Case) -> Iterator[torch.Tensor]:
    """Yield the gradients for parameters that differ from those of `case` in their last digits.

    Each direction is taken with both signs, so that a unit within rounding distance of a kink crosses it.
    """
    digits = 8 * torch.finfo(case.x.dtype).eps * (1 + case.x.abs())
    for key in range(PERTURBATIONS):
        change = digits * normals(torch.tensor([key], device=case.x.device), problem.dim, case.x.dtype)[0]
        for sign in (1, -1):
            yield problem.gradient(case.x + sign * change, case.worker, case.step)
