"""The problems of `gossim.problems.closed_form`, for one worker's array at a time."""

from __future__ import annotations

from collections.abc import Sequence
from copy import copy
from typing import Self

import numpy as np

from ...base.errors import NeedsTorch, RunError
from ...base.rng import Purpose, key
from ...problems.models.average import Average
from ...problems.models.quadratic import Quadratic
from ...problems.points import Points, array_of
from ...problems.scores import Losses
from ...timing.settings import Settings
from .counter_random import normals


class ArrayProblem:
    """An objective with parameters of shape `(dim,)`. `Problem` describes the methods that both have.

    Attributes:
        start: x⁰. A program overwrites it for the workers that have their own starts.
        true_mean: For plain averaging, the mean of the workers' values, `(dim,)`, in float64.
    """

    true_mean: np.ndarray | None = None
    large_rows = False

    def __init__(self, start: np.ndarray):
        self.start = start
        self.dim = len(start)
        self.dtype = start.dtype
        self.layers = {"x": self.dim}

    def initial(self) -> np.ndarray:
        return self.start

    def gradient(self, x: np.ndarray, worker: int, step: int) -> np.ndarray:
        return self.exact_gradient(x, worker)

    def gradients(self, x: np.ndarray, step: int) -> np.ndarray:
        """Return the `gradient` of every worker at its row of `x`, `(workers, dim)`."""
        return np.stack([self.gradient(row, worker, step) for worker, row in enumerate(x)])

    def exact_gradient(self, x: np.ndarray, worker: int) -> np.ndarray:
        """Return the gradient of `worker_loss`, without noise."""
        return np.zeros_like(x)

    def worker_loss(self, x: np.ndarray, worker: int) -> float:
        """Return the value of `w.loss`."""
        raise RunError("w.loss: this problem has no loss")

    def losses(self, x: np.ndarray) -> Losses:
        return Losses(None, None, None)

    def local_losses(self, x: np.ndarray, worker: int, part: str | None = None) -> Losses:
        return self.losses(x)

    def among(self, workers: Sequence[int]) -> Self:
        return self


class ArrayAverage(ArrayProblem):
    """Plain averaging of `values`, `(workers, dim)`."""

    def __init__(self, values: np.ndarray):
        super().__init__(values[0])
        self.values = values
        self.true_mean = values.mean(axis=0, dtype=np.float64)

    def gradients(self, x: np.ndarray, step: int) -> np.ndarray:
        return np.zeros_like(x)

    def among(self, workers: Sequence[int]) -> Self:
        return type(self)(self.values[list(workers)])


class ArrayQuadratic(ArrayProblem):
    """The mean over the workers of ½ (x − x⋆_m)ᵀ A_m (x − x⋆_m), minus its minimum.

    Attributes:
        own_curvatures: A_m: diagonals `(workers, dim)` or matrices `(workers, dim, dim)`.
        own_optima: x⋆_m, `(workers, dim)`.
        curvatures: The mean of the A_m.
        optimum: The minimizer of the mean loss.
    """

    def __init__(self, spec: Quadratic, start: np.ndarray, batch_sizes: Sequence[int], seed: int):
        super().__init__(start)
        workers = len(batch_sizes)
        points = spec.points()
        if spec.hessian is not None:
            curvatures = array_of(spec.hessian).reshape(-1, spec.dim, spec.dim)
        elif spectrum := points["spectrum"]:
            curvatures = spectrum.rows(workers, seed)
        else:
            curvatures = np.logspace(0, 1, spec.dim, base=spec.condition_number)[None]
        optima = (points["optimum"] or Points(1.0, spec.dim)).rows(workers, seed)
        self.own_curvatures = np.broadcast_to(curvatures.astype(self.dtype), (workers, *curvatures.shape[1:]))
        self.own_optima = np.broadcast_to(optima.astype(self.dtype), (workers, spec.dim))
        self._is_shared = len(curvatures) == 1, len(optima) == 1
        self._measure_by(curvatures, optima)
        self.gradient_norm = spec.gradient_norm
        self.deviations = [spec.gradient_noise / size**0.5 for size in batch_sizes]
        self.streams = [key(seed, Purpose.GRADIENT_NOISE, worker) for worker in range(workers)]

    def _measure_by(self, curvatures: np.ndarray, optima: np.ndarray) -> None:
        """Set the mean loss. Each argument has one row per worker, or a single one that they share."""
        self.curvatures = curvatures.mean(axis=0).astype(self.dtype)
        total = curvatures.sum(axis=0)
        if len(optima) == 1 or len(curvatures) == 1:
            optimum = optima.mean(axis=0)
        elif curvatures.ndim == 2:
            optimum = (curvatures * optima).sum(axis=0) / np.where(total > 0, total, 1)
        else:
            inverse = np.linalg.pinv(total, hermitian=True, rtol=len(total) * np.finfo(total.dtype).eps)
            optimum = inverse @ np.einsum("mij,mj->i", curvatures, optima)
        self.optimum = optimum.astype(self.dtype)

    def among(self, workers: Sequence[int]) -> Self:
        shares_curvature, shares_optimum = self._is_shared
        curvatures = self.own_curvatures[[0] if shares_curvature else list(workers)]
        optima = self.own_optima[[0] if shares_optimum else list(workers)]
        problem = copy(self)
        problem._measure_by(curvatures.astype(np.float64), optima.astype(np.float64))
        return problem

    def exact_gradient(self, x: np.ndarray, worker: int) -> np.ndarray:
        return _times(self.own_curvatures[worker], x - self.own_optima[worker])

    def gradient(self, x: np.ndarray, worker: int, step: int) -> np.ndarray:
        gradient = self.exact_gradient(x, worker)
        if not self.deviations[worker]:
            return gradient
        return gradient + self.deviations[worker] * normals(self.streams[worker], step, x)

    def worker_loss(self, x: np.ndarray, worker: int) -> float:
        return float(((x - self.own_optima[worker]) * self.exact_gradient(x, worker)).sum() / 2)

    def losses(self, x: np.ndarray) -> Losses:
        distance = x - self.optimum
        with np.errstate(all="ignore"):
            gradient = _times(self.curvatures, distance)
            loss = float((gradient * distance).sum() / 2)
            others = {"test_gradient_norm": float(np.linalg.norm(gradient))} if self.gradient_norm else {}
        return Losses(loss, loss, None, others)


def _times(curvature: np.ndarray, offset: np.ndarray) -> np.ndarray:
    """Multiply a vector by a matrix, or by the diagonal of one."""
    return curvature * offset if curvature.ndim == 1 else (curvature * offset).sum(axis=1)


def problem_of(arm: Settings, seed: int) -> ArrayProblem:
    """Build the problem of an arm. Raises NeedsTorch unless it is plain averaging or a quadratic."""
    if arm.problem is None or not isinstance(arm.problem.model, Average | Quadratic):
        name = "none" if arm.problem is None else arm.problem.model.name
        raise NeedsTorch(f"problem.model = {name}: without PyTorch, the model must be average or quadratic")
    if arm.precision == "tf32":
        raise NeedsTorch("dtype = tf32: without PyTorch, it must be float32 or float64")
    spec = arm.problem.model
    points = arm.problem.given_start() or Points(0.0, spec.dim)
    starts = points.rows(arm.workers, seed).astype(arm.precision)
    if isinstance(spec, Average):
        return ArrayAverage(starts)
    return ArrayQuadratic(spec, starts[0], arm.problem.batch_sizes(arm.workers), seed)
