"""The problems whose gradients are formulas."""

from __future__ import annotations

from collections.abc import Sequence
from copy import copy
from typing import Any, Self

import numpy as np
import torch

from ..base.rng import Purpose
from ..program.expressions import Selection
from .counter_random import StepKeys, normals
from .device import numbers_like, upload
from .models.noise import Noise
from .models.quadratic import Quadratic
from .points import Points, array_of
from .problem import Losses, Numbers, Problem


class FormulaProblem(Problem):
    """A problem without data, whose gradient is evaluated for all rows at once. By default, it starts from x⁰ = 0."""

    start: torch.Tensor | None = None

    def starting_at(self, points: Points | None, workers: int, seed: int) -> Self:
        """Set x⁰ to the start of worker 0, if there are `points`, and return the problem."""
        if points is not None:
            self.start = torch.from_numpy(points.of(0, workers, seed)).to(self.device, self.dtype)
        return self

    def initial(self) -> torch.Tensor:
        return torch.zeros(self.dim, dtype=self.dtype, device=self.device) if self.start is None else self.start.clone()

    def gradient(self, x: torch.Tensor, worker: int, step: int) -> torch.Tensor:
        return self.gradients(x.unsqueeze(0), [worker], [step])[0]


class NoiseProblem(FormulaProblem):
    """∇L = z, a new standard normal vector for each (worker, step)."""

    has_formulas = True

    def __init__(self, spec: Noise, workers: int, seed: int, dtype: torch.dtype, device: torch.device):
        self.dim = spec.dim
        self.dtype = dtype
        self.device = device
        self.keys = StepKeys(seed, Purpose.GRADIENT_NOISE, workers)

    def gradients(self, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        keys = upload(self.keys(workers, steps), self.device)
        return normals(keys, self.dim, self.dtype)

    def losses(self, x: torch.Tensor) -> Losses:
        return Losses(None, None, None)


class AverageProblem(FormulaProblem):
    """∇L = 0; see `Average`. `values` holds the start of each worker, `(workers, dim)`, rounded to the dtype."""

    has_formulas = True

    def __init__(self, values: np.ndarray, seed: int, dtype: torch.dtype, device: torch.device):
        self.dim = values.shape[1]
        self.dtype = dtype
        self.device = device
        self.values = torch.from_numpy(values).to(device, dtype)
        self.start = self.values[0]
        self.true_mean = self.values.double().mean(dim=0)
        self.keys = StepKeys(seed, Purpose.GRADIENT_NOISE, 1)

    def among(self, workers: Sequence[int]) -> Self:
        problem = copy(self)
        problem.true_mean = self.values[list(workers)].double().mean(dim=0)
        return problem

    def gradients(self, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        return torch.zeros_like(x)

    def selected_gradient(self, x: torch.Tensor, worker: int, selection: Selection) -> torch.Tensor:
        return torch.zeros_like(x)

    def losses(self, x: torch.Tensor) -> Losses:
        return Losses(None, None, None)


class QuadraticProblem(FormulaProblem):
    """The mean over the workers of ½ (x − x⋆_m)ᵀ A_m (x − x⋆_m), minus its minimum; see `Quadratic`.

    Attributes:
        own_curvatures: A_m: diagonals `(workers, dim)` or matrices `(workers, dim, dim)`; only one if it is shared.
        own_optima: x⋆_m, `(workers, dim)`; only one if it is shared.
        curvatures: The mean of the A_m.
        optimum: The minimizer of the mean loss.
    """

    has_formulas = True

    def __init__(
        self,
        spec: Quadratic,
        batch_sizes: Sequence[int],
        workers: int,
        seed: int,
        dtype: torch.dtype,
        device: torch.device,
    ):
        self.dim = spec.dim
        self.dtype = dtype
        self.device = device

        points = spec.points()
        self.gradient_norm = spec.gradient_norm
        if spec.hessian is not None:
            curvatures = torch.from_numpy(array_of(spec.hessian)).reshape(-1, spec.dim, spec.dim)
        elif spectrum := points["spectrum"]:
            curvatures = torch.from_numpy(spectrum.rows(workers, seed))
        else:
            curvatures = torch.logspace(0, 1, spec.dim, spec.condition_number, dtype=dtype, device=device)[None]
        optima = torch.from_numpy((points["optimum"] or Points(1.0, spec.dim)).rows(workers, seed))

        self.own_curvatures = curvatures.to(device, dtype)
        self.own_optima = optima.to(device, dtype)
        self.curvatures = self.own_curvatures.mean(dim=0)
        self.optimum = _minimizer(curvatures, optima).to(device, dtype)

        self.deviation = [spec.gradient_noise / size**0.5 for size in batch_sizes]
        self.equal_batch_sizes = len(set(batch_sizes)) == 1
        self.keys = StepKeys(seed, Purpose.GRADIENT_NOISE, workers)

        self.by_worker = [
            key for key, rows in (("own_curvatures", curvatures), ("own_optima", optima)) if len(rows) > 1
        ]

    def concatenate(self, problems: Sequence[Any]) -> Self:
        joined = super().concatenate(problems)
        for key in self.by_worker:
            setattr(joined, key, torch.cat([getattr(problem, key) for problem in problems]))
        return joined

    def among(self, workers: Sequence[int]) -> Self:
        problem = copy(self)
        curvatures, optima = (
            rows[list(workers)] if len(rows) > 1 else rows for rows in (self.own_curvatures, self.own_optima)
        )
        problem.curvatures = curvatures.mean(dim=0)
        problem.optimum = _minimizer(curvatures.double(), optima.double()).to(self.dtype)
        return problem

    def _exact_gradients(self, x: torch.Tensor, workers: Numbers) -> torch.Tensor:
        curvatures = self.own_curvatures
        optima = self.own_optima
        index = upload(np.asarray(workers), self.device)
        offsets = x - (optima.index_select(0, index) if optima.shape[0] > 1 else optima)
        if curvatures.dim() == 2:
            return (curvatures.index_select(0, index) if curvatures.shape[0] > 1 else curvatures) * offsets
        # One row at a time, so that its rounding does not depend on the batch.
        own = (curvatures[worker if len(curvatures) > 1 else 0] for worker in workers)
        return torch.stack([(matrix * row).sum(dim=1) for matrix, row in zip(own, offsets, strict=True)])

    def selected_gradient(self, x: torch.Tensor, worker: int, selection: Selection) -> torch.Tensor:
        return self._exact_gradients(x.unsqueeze(0), [worker])[0]

    def selected_loss(self, x: torch.Tensor, worker: int, selection: Selection) -> float:
        optimum = self.own_optima[worker if len(self.own_optima) > 1 else 0]
        return float(((x - optimum) * self.selected_gradient(x, worker, selection)).sum() / 2)

    def gradients(self, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        gradient = self._exact_gradients(x, workers)
        if not self.deviation[0]:
            return gradient
        keys = upload(self.keys(workers, steps), self.device)
        if self.equal_batch_sizes:
            return gradient + self.deviation[0] * normals(keys, self.dim, self.dtype)
        scales = numbers_like(x, [self.deviation[worker] for worker in workers])
        return gradient + scales.unsqueeze(1) * normals(keys, self.dim, self.dtype)

    def losses(self, x: torch.Tensor) -> Losses:
        distance = x - self.optimum
        gradient = self.curvatures * distance if self.curvatures.dim() == 1 else (self.curvatures * distance).sum(dim=1)
        loss = float((gradient * distance).sum() / 2)
        return Losses(loss, loss, None, {"test_gradient_norm": float(gradient.norm())} if self.gradient_norm else {})


def _minimizer(curvatures: torch.Tensor, optima: torch.Tensor) -> torch.Tensor:
    """Return a point at which Σ_m A_m (x − x⋆_m) = 0, for the `own_curvatures` and `own_optima` of a quadratic."""
    if len(optima) == 1 or len(curvatures) == 1:
        return optima.mean(dim=0)
    total = curvatures.sum(dim=0)
    if curvatures.dim() == 2:
        return torch.where(total > 0, (curvatures * optima).sum(dim=0) / total, 0)
    return torch.linalg.pinv(total, hermitian=True) @ torch.einsum("mij,mj->i", curvatures, optima)
