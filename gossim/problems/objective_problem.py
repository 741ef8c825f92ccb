"""The gradients and losses of a custom objective without data."""

from __future__ import annotations

import copy
import inspect
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Self

import torch

from ..base.errors import InputError, error_line
from ..base.process.gc_control import collect_young_cycles
from ..base.process.global_rng import seeded
from ..base.rng import Purpose
from ..program.expressions import Selection
from .closed_form import FormulaProblem
from .counter_random import StepKeys
from .device import deterministic_algorithms, is_gpu
from .problem import Losses, Numbers

if TYPE_CHECKING:
    from .models.objective import Objective

AT_PROBES = -1
"""The step whose random numbers a worker's loss draws at every probe."""


class ObjectiveProblem(FormulaProblem):
    """The mean over the workers of a user's function; see `Objective`.

    Attributes:
        identities: For each worker, its index, the number of workers and the seed of its run.
        measured: The workers whose losses are averaged at a probe.
    """

    def __init__(self, spec: Objective, workers: int, seed: int, dtype: torch.dtype, device: torch.device):
        self.spec = spec
        self.dim = spec.dim
        self.dtype = dtype
        self.device = device
        self.keys = StepKeys(seed, Purpose.OBJECTIVE, workers)
        self.identities = [(worker, workers, seed) for worker in range(workers)]
        self.measured: Sequence[int] = range(workers)

        self.function = spec.imported()
        self.arguments = copy.deepcopy(spec.model_extra or {})
        try:
            self.wanted = set(inspect.signature(self.function).parameters)
        except TypeError:
            raise InputError(f"problem.model.loss = {spec.loss!r}: is not a function") from None
        except ValueError:  # C functions may have no signature
            self.wanted = set()

    def check(self) -> None:
        """Raise InputError unless the function has a loss and a gradient that are the same whenever it is called."""
        x = self.initial()
        where = f"problem.model.loss = {self.spec.loss!r}"
        try:
            results = [(self.gradient(x, 0, 0), x.new_tensor(self.losses(x).train_loss)) for _ in range(2)]
        except (Exception, SystemExit) as error:  # user code may raise anything
            raise InputError(f"{where}: {error if isinstance(error, InputError) else error_line(error)}") from None
        self.deterministic = not is_gpu(self.device) or self._has_deterministic_kernels()
        if not all(self.is_repetition(*pair) for pair in zip(*results, strict=True)):
            raise InputError(
                f"{where}: gives other numbers when it is called again; it may depend only on its arguments and on the "
                "global generators, as in torch.randn"
            )

    def _has_deterministic_kernels(self) -> bool:
        try:
            with deterministic_algorithms(warn_only=False):
                self.gradient(self.initial(), 0, 0)
        except RuntimeError:
            return False
        return True

    def concatenate(self, problems: Sequence[Any]) -> Self:
        joined = super().concatenate(problems)
        joined.identities = [identity for problem in problems for identity in problem.identities]
        return joined

    def among(self, workers: Sequence[int]) -> Self:
        problem = copy.copy(self)
        problem.measured = workers
        return problem

    def gradients(self, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        return torch.stack([gradient for _, gradient in self._evaluate(x, workers, steps, True, True)])

    def selected_gradient(self, x: torch.Tensor, worker: int, selection: Selection) -> torch.Tensor:
        gradient: torch.Tensor = self._evaluate(x.unsqueeze(0), [worker], [AT_PROBES], False, True)[0][1]
        return gradient

    def selected_loss(self, x: torch.Tensor, worker: int, selection: Selection) -> float:
        steps = selection.minibatches or (AT_PROBES,)
        count = len(steps)
        results = self._evaluate(x.expand(count, -1), [worker] * count, steps, bool(selection.minibatches), False)
        return sum(float(loss) for loss, _ in results) / count

    def losses(self, x: torch.Tensor) -> Losses:
        workers = self.measured if "worker" in self.wanted else [0]
        rows = x.expand(len(workers), -1)
        steps = [AT_PROBES] * len(workers)
        values, gradients = zip(*self._evaluate(rows, workers, steps, False, self.spec.gradient_norm), strict=True)
        loss = float(torch.stack(values).double().mean())
        if not self.spec.gradient_norm:
            return Losses(loss, loss, None)
        return Losses(loss, loss, None, {"test_gradient_norm": float(torch.stack(gradients).double().mean(0).norm())})

    def _evaluate(
        self, x: torch.Tensor, workers: Numbers, steps: Numbers, training: bool, differentiate: bool
    ) -> list[tuple[torch.Tensor, Any]]:
        """Return the loss at each row of `x`, with its gradient if `differentiate` is true."""
        collect_young_cycles()
        results = []
        for row, worker, key in zip(x, workers, self.keys(workers, steps), strict=True):
            offered = dict(zip(("worker", "workers", "seed"), self.identities[worker], strict=True), training=training)
            arguments = {name: value for name, value in offered.items() if name in self.wanted}
            at = row.detach().clone().requires_grad_(differentiate)
            with seeded(int(key), self.device), torch.enable_grad():
                loss = self.function(at, **arguments, **self.arguments)
                if not isinstance(loss, torch.Tensor) or loss.numel() != 1 or not loss.is_floating_point():
                    got = f"{loss.dtype} of shape {tuple(loss.shape)}" if torch.is_tensor(loss) else type(loss).__name__
                    raise InputError(f"must return a tensor with one real number, but returns {got}")
                gradient = None
                if differentiate and not loss.requires_grad:
                    raise InputError("its result must be computed from x with operations of torch")
                if differentiate:
                    (gradient,) = torch.autograd.grad(loss, at, materialize_grads=True)
            results.append((loss.detach().reshape(()), gradient))
        return results
