"""Loss functions of a model's outputs and the targets."""

from __future__ import annotations

import copy
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import suppress
from typing import Any, ClassVar

import torch
from torch.nn.functional import cross_entropy, mse_loss

from ...base.errors import InputError, error_line
from ..device import is_gpu
from ..imported import function_of_outputs, ignored_label, loss_option
from ..sampling.samples import IGNORED
from ..tolerance import InFloat64, is_close


class Loss(ABC):
    """A loss function of the outputs and targets of B samples. Training minimizes its `mean`.

    `known` is True if gossim is known to match a plain PyTorch training loop for this loss, so that runs skip the
    check.
    """

    known: ClassVar[bool] = True

    @abstractmethod
    def mean(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Return the mean over the samples, computed as in a plain PyTorch training loop."""

    def mean_for_vmap(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Return the same mean, computed with operations that `vmap` supports."""
        return self.mean(outputs, targets)

    @abstractmethod
    def per_sample(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Return the loss of each sample, `(B,)`, whose mean is `mean` if no label is ignored."""

    @abstractmethod
    def for_any_shape(self) -> CustomLoss:
        """Return the same loss for all outputs and targets that PyTorch accepts."""


def scored_samples(targets: torch.Tensor) -> torch.Tensor | int:
    """Return the number of samples in a batch. A sequence counts with the fraction of its labels that are scored."""
    if targets.is_floating_point():
        return len(targets)
    return (targets != IGNORED).sum(dtype=torch.float64) / (targets.numel() // len(targets))


class CrossEntropy(Loss):
    """−log softmax(outputs)[target], in nats; for a sequence, the mean over its positions.

    Outputs are logits `(B, classes)` with labels `(B,)`, or `(B, length, classes)` with labels `(B, length)`.
    Labels of −100 are ignored: the loss of a batch is the mean over its other labels.
    """

    def mean(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return cross_entropy(outputs.flatten(0, -2), targets.flatten(0, outputs.dim() - 2))

    def mean_for_vmap(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Compute the mean without `cross_entropy`, whose decomposition under `vmap` is slower."""
        if targets.dim() == 1:  # data with ignored class labels never use `vmap`
            return (torch.logsumexp(outputs, dim=-1) - outputs.gather(-1, targets.unsqueeze(-1)).squeeze(-1)).mean()
        scored = targets != IGNORED
        losses = torch.logsumexp(outputs, dim=-1) - outputs.gather(-1, (targets * scored).unsqueeze(-1)).squeeze(-1)
        return torch.where(scored, losses, 0.0).sum() / scored.sum().clamp(min=1)

    def per_sample(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        losses = cross_entropy(outputs.flatten(0, -2), targets.flatten(0, outputs.dim() - 2), reduction="none")
        return losses if outputs.dim() == 2 else losses.view(len(targets), -1).mean(dim=1)

    def for_any_shape(self) -> CustomLoss:
        return CustomLoss("cross_entropy", cross_entropy)


class SquaredError(Loss):
    """The mean of (output − target)² over the outputs of a sample; outputs and targets are `(B, outputs)`."""

    def mean(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return mse_loss(outputs, targets)

    def mean_for_vmap(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return (outputs - targets).square().mean()

    def per_sample(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return (outputs - targets).square().reshape(len(targets), -1).mean(dim=1)

    def for_any_shape(self) -> CustomLoss:
        return CustomLoss("mse", _mse_without_broadcasting)


def _mse_without_broadcasting(outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
    if outputs.shape != targets.shape:
        raise ValueError("the shapes differ")
    return mse_loss(outputs, targets.to(outputs.dtype))


CHECK_BATCH_SIZE = 7
"""The size of the small batches used to check that a custom loss treats samples independently."""


class CustomLoss(Loss):
    """A user's function or module `f(outputs, targets)`, which returns a scalar or the loss of each sample."""

    known: ClassVar[bool] = False

    def __init__(self, name: str, function: Callable[..., Any]):
        self.name = name
        self.function = function
        self.reduction = loss_option(function, "reduction")
        self.ignored = ignored_label(function)
        self.class_weights = None if self.ignored is None else loss_option(function, "weight")
        self._converted: dict[tuple[torch.device, torch.dtype], torch.nn.Module] = {}

    def __call__(self, outputs: Any, targets: torch.Tensor) -> Any:
        """Return what the function returns. It gets its own `ignore_index` in place of `IGNORED`."""
        if self.ignored not in (None, IGNORED) and targets.dtype == torch.int64:
            targets = targets.masked_fill(targets == IGNORED, self.ignored)
        function = self.function
        if isinstance(function, torch.nn.Module) and isinstance(outputs, torch.Tensor):
            function = self._module_for(function, outputs)
        if isinstance(function, torch.nn.BCELoss) and isinstance(outputs, torch.Tensor):  # CUDA would assert instead
            return _passing_on_divergence(function, outputs, targets)

        try:
            return function(outputs, targets)
        except (RuntimeError, ValueError, AssertionError):
            with suppress(Exception):  # the outputs were not the cause
                return _passing_on_divergence(function, outputs, targets)
            raise

    def _module_for(self, module: torch.nn.Module, outputs: torch.Tensor) -> Any:
        """Return the loss module for these outputs. A GPU's is kept, because a replay cannot upload its buffers."""
        if not is_gpu(outputs.device):
            return _with_buffers_like(module, outputs)
        key = outputs.device, outputs.dtype
        if key not in self._converted:
            self._converted[key] = _with_buffers_like(module, outputs)
        return self._converted[key]

    def for_any_shape(self) -> CustomLoss:
        return self

    def mean(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        losses: torch.Tensor = self(outputs, targets)
        return losses.mean()

    def per_sample(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Return the loss of each sample, or the scalar of the batch."""
        # Pass copies, because the function may modify its arguments in place. The metrics reuse the outputs, and all
        # evaluations share the targets.
        losses: torch.Tensor = self(outputs.clone(), targets.clone())
        return losses.flatten(1).mean(dim=1) if losses.dim() > 1 else losses

    def divisor(self, targets: torch.Tensor) -> torch.Tensor | int:
        """Return what a scalar loss is a mean over: the weights of the labels that count, or else the samples."""
        if self.ignored is None or self.reduction != "mean" or targets.is_floating_point():
            return len(targets)
        labels = targets[(targets != IGNORED) & (targets != self.ignored)].long()
        if not isinstance(self.class_weights, torch.Tensor):
            return len(labels)
        return self.class_weights.to(labels.device)[labels].sum(dtype=torch.float64)

    def returns_scalar(self, outputs: Any, targets: torch.Tensor) -> bool:
        """Call the function once. Raises InputError unless it returns a scalar, or one loss per sample."""
        location = f"problem.loss = {self.name!r}"
        try:
            losses = self(outputs.clone() if isinstance(outputs, torch.Tensor) else outputs, targets.clone())
        except (Exception, SystemExit) as error:  # user code may raise anything
            given = f"the outputs are {described(outputs)}, and the targets {described(targets)}"
            raise InputError(f"{location}: cannot be computed: {error_line(error)}; {given}") from None

        if isinstance(losses, torch.Tensor) and losses.is_floating_point():
            if losses.shape[: 1 if self.reduction == "none" else None] == (len(targets),):
                return False
            if losses.numel() == 1:
                return True
        raise InputError(
            f"{location}: returns {described(losses)} for {len(targets)} samples, but must return a scalar tensor, or "
            "one loss per sample"
        )

    def require_independent(self, outputs: torch.Tensor, targets: torch.Tensor, size: int = CHECK_BATCH_SIZE) -> None:
        """Raise InputError unless each sample has the same loss in the full batch as in a batch of `size` samples.

        The losses of a trained model may be as small as their rounding errors, so a mismatch must recur in float64.
        """
        if is_close(*self._whole_and_in_parts(outputs, targets, size)):
            return
        with suppress(Exception), InFloat64():  # the function may not support float64
            whole, in_parts = self._whole_and_in_parts(outputs, targets, size)
            if is_close(whole, in_parts, computed_from=outputs):
                return
        raise InputError(
            f"problem.loss = {self.name!r}: the loss of a sample depends on the other samples of its minibatch, "
            "or on earlier calls"
        )

    def _whole_and_in_parts(
        self, outputs: torch.Tensor, targets: torch.Tensor, size: int
    ) -> tuple[torch.Tensor, torch.Tensor]:
        batches = zip(outputs.split(size), targets.split(size), strict=True)
        return self.per_sample(outputs, targets), torch.cat([self.per_sample(*batch) for batch in batches])


class Step(CustomLoss):
    """A user's function `f(model, batch)`, which calls the model itself and returns a scalar."""


def _passing_on_divergence(function: Callable[..., Any], outputs: torch.Tensor, targets: torch.Tensor) -> Any:
    """Call a loss that rejects non-finite outputs, and return NaN for them. The CPU reads no value of a GPU."""
    finite = outputs.nan_to_num(0.5, 0.5, 0.5)
    return function(finite, targets) + 0 * outputs.sum()


def described(value: object) -> str:
    return f"{value.dtype} of shape {tuple(value.shape)}" if isinstance(value, torch.Tensor) else type(value).__name__


def _with_buffers_like(module: Any, outputs: torch.Tensor) -> Any:
    """Return a loss module whose class weights suit the outputs. Threads share the original, so this is a copy."""
    if next(module.buffers(), None) is None:
        return module
    module = copy.copy(module)
    module._buffers = {name: _like(buffer, outputs) for name, buffer in module._buffers.items()}
    module._modules = {name: _with_buffers_like(inner, outputs) for name, inner in module.named_children()}
    return module


def _like(buffer: torch.Tensor | None, outputs: torch.Tensor) -> torch.Tensor | None:
    if buffer is None:
        return None
    return buffer.to(outputs) if buffer.is_floating_point() else buffer.to(outputs.device)


LOSSES: dict[str, type[Loss]] = {"cross_entropy": CrossEntropy, "mse": SquaredError}
"""The built-in losses, by the name used in scenarios."""


def loss_named(name: str) -> Loss:
    """Return a built-in or custom loss. Raises InputError if a custom one cannot be imported or is invalid."""
    if name in LOSSES:
        return LOSSES[name]()
    return CustomLoss(name, function_of_outputs("problem.loss", name))
