"""The interface between a problem and the numeric plane, and the problems with closed-form gradients."""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from copy import copy
from types import MappingProxyType
from typing import Any, NamedTuple, Self

import numpy as np
import torch

from ..rng import Purpose
from .counter_random import StepKeys, normals
from .models.noise import Noise
from .models.quadratic import Quadratic
from .points import Points, array_of
from .tolerance import identical, is_close

Numbers = Sequence[int] | np.ndarray

Tensors = Sequence[torch.Tensor]

Factor = float | torch.Tensor
"""A scalar, or a tensor `(batch, 1)` with one value per row."""


def move(x: torch.Tensor, gradient: torch.Tensor, keep: Factor, rate: Factor) -> None:
    """Update x ← keep · x − rate · gradient in place. `gradient` is reshaped to match `x`, `(batch, size)`."""
    if isinstance(keep, torch.Tensor) or keep != 1.0:
        x.mul_(keep)
    if isinstance(rate, torch.Tensor):
        x.addcmul_(gradient.reshape_as(x), rate, value=-1)
    else:
        x.add_(gradient.reshape_as(x), alpha=-rate)


class Losses(NamedTuple):
    """Losses and metrics for one parameter vector. Those that the problem does not define are None.

    `others` holds any further values by column name, such as `test_<metric>` and `validation_loss`.
    """

    train_loss: float | None
    test_loss: float | None
    test_accuracy: float | None
    others: Mapping[str, float] = MappingProxyType({})

    def columns(self) -> dict[str, float | None]:
        """Return the value of each column of a probe."""
        standard = {"train_loss": self.train_loss, "test_loss": self.test_loss, "test_accuracy": self.test_accuracy}
        return {**standard, **self.others}

    @property
    def diverged(self) -> bool:
        """Whether a loss is not finite. A metric may be undefined without divergence."""
        return not all(loss is None or math.isfinite(loss) for loss in (self.train_loss, self.test_loss))


class Problem(ABC):
    """An objective with parameters of shape `(dim,)`. Its gradients depend only on (parameters, worker, step)."""

    dim: int
    dtype: torch.dtype
    device: torch.device
    keys: StepKeys
    needs_autograd: bool = True
    large_operations: bool = False
    """Whether a gradient is enough work to benefit from several cores."""
    piece_bytes: int = 2**25
    """The maximum total size of the rows in one batch. On a CPU, larger allocations would each need a system call."""
    large_rows: bool = False
    """Whether the model is so large that rows are stored separately; see `execute.large_rows`."""
    activation_bytes: int = 0
    """The memory that one gradient keeps for its backward pass."""
    deterministic: bool = True
    """Whether the device has a deterministic implementation of every operation of the model."""
    true_mean: torch.Tensor | None = None
    """For plain averaging, the mean of the workers' values, `(dim,)`, in float64."""

    @property
    def layers(self) -> dict[str, int]:
        """The named parts of a parameter vector, in order, with the number of parameters in each."""
        return {"x": self.dim}

    @abstractmethod
    def initial(self) -> torch.Tensor:
        """Return x⁰, `(dim,)`, where all workers start unless each has its own start."""

    @abstractmethod
    def gradient(self, x: torch.Tensor, worker: int, step: int) -> torch.Tensor:
        """Return ∇L at `x` on the `step`-th minibatch of `worker`, `(dim,)`, without batching."""

    @abstractmethod
    def gradients(self, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        """Return the gradients at all rows of `x`, `(batch, dim)`, computed together: `(batch, dim)`."""

    def write_gradients(self, x: Tensors, workers: Numbers, steps: Numbers, out: Tensors) -> None:
        """Write the gradient at each row of `x` into the corresponding row of `out`, without stacking the rows."""
        for row, worker, step, gradient in zip(x, workers, steps, out, strict=True):
            gradient.copy_(self.gradient(row, worker, step))

    def descend(self, x: torch.Tensor, workers: Numbers, steps: Numbers, keep: Factor, rate: Factor) -> None:
        """Update x ← keep · x − rate · ∇L at each row of `x`, `(batch, dim)`, in place."""
        move(x, self.gradients(x, workers, steps), keep, rate)

    @abstractmethod
    def losses(self, x: torch.Tensor) -> Losses:
        """Return the losses and metrics of `x`."""

    def losses_on(self, x: torch.Tensor, part: str) -> Losses:
        """Return the same values as `losses` for one part of the data. Those of the other parts may be missing."""
        return self.losses(x)

    def require_gradients(self, names: Iterable[str]) -> None:
        """Make later gradients raise RunError if one of these `layers` gets a gradient from only some minibatches."""
        return

    def in_float64(self) -> Self:
        """Return the same problem, computed by the same method in float64. Closed-form problems return themselves."""
        return self

    def is_repetition(self, first: torch.Tensor, second: torch.Tensor) -> bool:
        """Return whether two results of one computation match: exactly, unless a kernel is nondeterministic."""
        return (identical if self.deterministic else is_close)(first, second)

    def joined(self, problems: Sequence[Any]) -> Self:
        """Return a problem with the workers of all `problems`, numbered consecutively.

        The problems may differ from this one only in their workers' samples and random numbers, and all workers must
        have the same batch size.
        """
        joined = copy(self)
        joined.keys = self.keys.joined([problem.keys for problem in problems])
        return joined

    def among(self, workers: Sequence[int]) -> Self:
        """Return the problem by which these workers are measured if the others are faulty. Data sets stay whole."""
        return self

    def local_losses(self, x: torch.Tensor, worker: int) -> Losses:
        """Return `losses(x)`, plus the losses and metrics on the worker's local data if the problem has data."""
        return self.losses(x)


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

    def __init__(self, spec: Noise, workers: int, seed: int, dtype: torch.dtype, device: torch.device):
        self.dim, self.dtype, self.device = spec.dim, dtype, device
        self.keys = StepKeys(seed, Purpose.GRADIENT_NOISE, workers, device)

    def gradients(self, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        keys = self.keys(*(torch.tensor(numbers, device=self.device) for numbers in (workers, steps)))
        return normals(keys, self.dim, self.dtype)

    def losses(self, x: torch.Tensor) -> Losses:
        return Losses(None, None, None)


class AverageProblem(FormulaProblem):
    """∇L = 0; see `Average`. `values` holds the start of each worker, `(workers, dim)`, rounded to the dtype."""

    def __init__(self, values: np.ndarray, seed: int, dtype: torch.dtype, device: torch.device):
        self.dim, self.dtype, self.device = values.shape[1], dtype, device
        self.values = torch.from_numpy(values).to(device, dtype)
        self.start, self.true_mean = self.values[0], self.values.double().mean(dim=0)
        self.keys = StepKeys(seed, Purpose.GRADIENT_NOISE, 1, device)

    def among(self, workers: Sequence[int]) -> Self:
        problem = copy(self)
        problem.true_mean = self.values[list(workers)].double().mean(dim=0)
        return problem

    def gradients(self, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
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

    def __init__(
        self,
        spec: Quadratic,
        batch_sizes: Sequence[int],
        workers: int,
        seed: int,
        dtype: torch.dtype,
        device: torch.device,
    ):
        self.dim, self.dtype, self.device = spec.dim, dtype, device
        points, self.gradient_norm = spec.points(), spec.gradient_norm
        if spec.hessian is not None:
            curvatures = torch.from_numpy(array_of(spec.hessian)).reshape(-1, spec.dim, spec.dim)
        elif spectrum := points["spectrum"]:
            curvatures = torch.from_numpy(spectrum.rows(workers, seed))
        else:
            curvatures = torch.logspace(0, 1, spec.dim, spec.condition_number, dtype=dtype, device=device)[None]
        optima = torch.from_numpy((points["optimum"] or Points(1.0, spec.dim)).rows(workers, seed))
        self.own_curvatures, self.own_optima = curvatures.to(device, dtype), optima.to(device, dtype)
        self.curvatures = self.own_curvatures.mean(dim=0)
        self.optimum = _minimizer(curvatures, optima).to(device, dtype)
        self.deviation = [spec.gradient_noise / size**0.5 for size in batch_sizes]
        self.equal_batch_sizes = len(set(batch_sizes)) == 1
        self.keys = StepKeys(seed, Purpose.GRADIENT_NOISE, workers, device)
        self.by_worker = [
            key for key, rows in (("own_curvatures", curvatures), ("own_optima", optima)) if len(rows) > 1
        ]

    def joined(self, problems: Sequence[Any]) -> Self:
        joined = super().joined(problems)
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

    def gradients(self, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        curvatures, optima = self.own_curvatures, self.own_optima
        offsets = x - (optima[np.asarray(workers)] if len(optima) > 1 else optima)
        if curvatures.dim() == 2:
            gradient = (curvatures[np.asarray(workers)] if len(curvatures) > 1 else curvatures) * offsets
        else:  # one row at a time, so that its rounding does not depend on the batch
            own = (curvatures[worker if len(curvatures) > 1 else 0] for worker in workers)
            gradient = torch.stack([(matrix * row).sum(dim=1) for matrix, row in zip(own, offsets, strict=True)])
        if not self.deviation[0]:
            return gradient
        keys = self.keys(*(torch.tensor(numbers, device=self.device) for numbers in (workers, steps)))
        if self.equal_batch_sizes:
            return gradient + self.deviation[0] * normals(keys, self.dim, self.dtype)
        scales = torch.tensor([self.deviation[worker] for worker in workers], dtype=self.dtype, device=self.device)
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
