"""The interface of a gradient method, which decides how the gradients of a wave are computed."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple, Self

import torch

from ...program.expressions import Selection
from ..device import allowed_bytes, is_gpu, thresholds_of
from ..problem import Factor, Numbers, Problem, Tensors, move
from ..thresholds import WAVE_SHARE
from .batch import Batch
from .dropout import keyed_draws
from .network_problem import Chunks, NetworkProblem
from .norms import Statistics
from .objective import Convention, Prediction
from .sampled import SampledProblem
from .trial import ModelTraits


class Choice(NamedTuple):
    """The `method` for a model and its data, the `reason` for it, and what the trials have found out about the model.

    Other problems with the same model and data take it over, and skip the trials.

    Attributes:
        is_costly: Whether a gradient is too much work to be batched with others on a CPU.
        is_replayable: Whether a GPU can replay the gradients. All passes then take the branches of a capture.
        obstacle: Why a GPU cannot, or None if it can, or has no reason to.
    """

    method: type[GradientMethod]
    reason: str
    convention: Convention
    traits: ModelTraits = ModelTraits()
    is_costly: bool = False
    is_replayable: bool = False
    obstacle: str | None = None


class GradientMethod(ABC):
    """Computes the gradients and outputs of a model. The defaults call the problem's own module, one row at a time.

    A method keeps no reference to its problem. Problems that differ only in their workers' samples can therefore share
    one, and no reference cycle keeps tensors alive after a run.

    Attributes:
        name: Its name in the manifest.
        obstacle: Why a GPU does not replay the gradients, or None if it does, or has no reason to.
        is_batched: Whether it computes the gradients of a wave in another way than a single one.
        has_formulas: As in `Problem`.
        warm_up_waves: As in `Problem`.
        activation_bytes: As in `Problem`.
    """

    name: str
    obstacle: str | None = None
    is_batched = True
    has_formulas = False
    warm_up_waves = 0
    activation_bytes: int

    @classmethod
    @abstractmethod
    def of(cls, problem: SampledProblem, choice: Choice) -> Self:
        """Create the method for a problem that has adopted the traits of this choice."""

    def gradient(self, problem: SampledProblem, x: torch.Tensor, batch: Batch) -> torch.Tensor:
        """Return ∇L at `x`, `(dim,)`, from an ordinary forward and backward pass."""
        leaves = leaves_at(problem, x.detach())
        with keyed_draws(problem.draws, batch.key):
            loss = problem.objective.mean(problem.at(leaves), batch.inputs, batch.labels)
            grads = torch.autograd.grad(loss, list(leaves.values()), allow_unused=True, materialize_grads=True)
        return torch.cat([grad.flatten() for grad in grads])

    @abstractmethod
    def gradients(self, problem: SampledProblem, x: torch.Tensor, workers: Numbers, steps: Numbers) -> torch.Tensor:
        """Return the gradients at all rows of `x`, `(rows, dim)`, whose minibatches have the same size."""

    def write_gradients(
        self, problem: SampledProblem, x: Tensors, workers: Numbers, steps: Numbers, out: Tensors
    ) -> None:
        """Write the gradient at each row of `x` into the corresponding row of `out`, without stacking the rows."""
        Problem.write_gradients(problem, x, workers, steps, out)

    def descend(
        self, problem: SampledProblem, x: torch.Tensor, workers: Numbers, steps: Numbers, keep: Factor, rate: Factor
    ) -> None:
        """Update x ← keep · x − rate · ∇L at each row of `x`, in place."""
        move(x, problem.gradients(x, workers, steps), keep, rate)

    def selected_gradients(
        self, problem: SampledProblem, x: torch.Tensor, selections: Sequence[tuple[int, Selection]]
    ) -> torch.Tensor:
        """Return the gradient at each row of `x`, for pairs `(worker, selection)`."""
        return Problem.selected_gradients(problem, x, selections)

    def predictions(
        self, problem: SampledProblem, x: torch.Tensor, statistics: Statistics, chunks: Chunks
    ) -> Iterator[Prediction]:
        """Yield the prediction in eval mode for each chunk."""
        return NetworkProblem.predictions(problem, x, statistics, chunks)

    def fixed_batches(self, workers: int) -> list[range]:
        """Return groups of workers to compute together if a gradient's rounding depends on its batch, or else none."""
        return []

    def require_gradients(self, names: Iterable[str]) -> None:
        """Make later gradients raise RunError if one of these parameters gets a gradient from only some minibatches.

        In a batched computation, the samples cannot decide which parameters are used.
        """
        return

    def for_float64(self, precise: SampledProblem) -> GradientMethod:
        """Return a method with the same arithmetic for the problem in float64."""
        return self


def leaves_at(problem: NetworkProblem, x: torch.Tensor) -> dict[str, torch.Tensor]:
    """Return the parameters in `x`, `(..., dim)`, by name, as tensors that require gradients."""
    return {name: part.detach().requires_grad_() for name, part in problem.unflatten(problem.protected(x)).items()}


def rows_per_wave(problem: Problem, activation_bytes: int) -> int:
    """Return how many gradients one batched call may compute, given the activations of one gradient."""
    rows = thresholds_of(problem.device).wave_bytes // activation_bytes
    if is_gpu(problem.device):
        # Activations are measured without `vmap`, which can double them, and the backward pass needs as much again.
        rows = min(rows, allowed_bytes(problem.device, WAVE_SHARE) // (problem.row_bytes + activation_bytes))
    return max(1, rows)
