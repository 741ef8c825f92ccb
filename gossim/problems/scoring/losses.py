"""Loss functions of a model's outputs and the targets."""

from __future__ import annotations

import copy
import inspect
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import suppress
from typing import Any, ClassVar

import torch
from torch.nn.functional import cross_entropy, mse_loss

from ...errors import InputError, error_line
from ...process.copies import COPIES
from ..imported import function_of_outputs
from ..sampling.samples import IGNORED
from ..tolerance import InFloat64, is_close


class Loss(ABC):
    """A loss function of the outputs and targets of B samples. Training minimizes its mean over the samples.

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
        return cross_entropy(outputs.flatten(0, -2), targets.flatten())

    def mean_for_vmap(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Compute the mean without `cross_entropy`, whose decomposition under `vmap` is slower."""
        if targets.dim() == 1:  # data with ignored class labels never use `vmap`
            return (torch.logsumexp(outputs, dim=-1) - outputs.gather(-1, targets.unsqueeze(-1)).squeeze(-1)).mean()
        scored = targets != IGNORED
        losses = torch.logsumexp(outputs, dim=-1) - outputs.gather(-1, (targets * scored).unsqueeze(-1)).squeeze(-1)
        return torch.where(scored, losses, 0.0).sum() / scored.sum().clamp(min=1)

    def per_sample(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        losses = cross_entropy(outputs.flatten(0, -2), targets.flatten(), reduction="none")
        return losses if targets.dim() == 1 else losses.view_as(targets).mean(dim=1)


class SquaredError(Loss):
    """The mean of (output − target)² over the outputs of a sample; outputs and targets are `(B, outputs)`."""

    def mean(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return mse_loss(outputs, targets)

    def mean_for_vmap(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return (outputs - targets).square().mean()

    def per_sample(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return (outputs - targets).square().mean(dim=1)


CHECK_BATCH_SIZE = 7
"""The size of the small batches used to check that a custom loss treats samples independently."""


class CustomLoss(Loss):
    """A user-defined function `f(outputs, targets)` that returns the loss of each sample, `(B,)`."""

    known: ClassVar[bool] = False

    def __init__(self, name: str, function: Callable[[torch.Tensor, torch.Tensor], Any]):
        self.name = name
        self.function = function

    def mean(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        losses: torch.Tensor = self.function(outputs, targets)
        return losses.mean()

    def per_sample(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        # Pass copies, because the function may modify its arguments in place. The metrics reuse the outputs, and all
        # evaluations share the targets.
        losses: torch.Tensor = self.function(outputs.clone(), targets.clone())
        return losses

    def check(self, outputs: torch.Tensor, targets: torch.Tensor) -> None:
        """Raise InputError unless the function returns one loss per sample, independent of the other samples."""
        place = f"problem.loss = {self.name!r}"
        try:
            batched = self.function(outputs.clone(), targets.clone())
            alone = [self.function(outputs[n : n + 1].clone(), targets[n : n + 1].clone()) for n in range(len(outputs))]
        except (Exception, SystemExit) as error:  # user code may raise anything
            raise InputError(f"{place}: cannot be computed: {error_line(error)}") from None
        for losses, count in ((batched, len(outputs)), *((one, 1) for one in alone)):
            if not isinstance(losses, torch.Tensor) or losses.shape != (count,) or not losses.is_floating_point():
                returned = type(losses).__name__
                if isinstance(losses, torch.Tensor):
                    returned = f"{losses.dtype} of shape {tuple(losses.shape)}"
                raise InputError(
                    f"{place}: returns {returned} for {count} samples, but must return one loss per sample, of shape "
                    f"({count},), as with reduction='none'"
                )
        self.require_independent(outputs, targets, 1)

    def require_independent(self, outputs: torch.Tensor, targets: torch.Tensor, size: int = CHECK_BATCH_SIZE) -> None:
        """Raise InputError unless each sample has the same loss in the full batch as in a batch of `size` samples.

        `check` is not enough: its two samples would not reveal class weights computed from label frequencies. The
        losses of a trained model may be as small as their rounding errors, so a mismatch must recur in float64.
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


class ReducedLoss(CustomLoss):
    """A loss module or function in the style of PyTorch, with the argument `reduction`."""

    def __init__(self, name: str, reduced: Callable[..., torch.Tensor]):
        super().__init__(name, self._of_samples)
        self.reduced = reduced

    def _call(self, outputs: torch.Tensor, targets: torch.Tensor, reduction: str) -> torch.Tensor:
        if not isinstance(self.reduced, torch.nn.Module):
            return self.reduced(outputs, targets, reduction=reduction)
        module: Any = copy.copy(self.reduced)  # threads share the original
        module.reduction = reduction
        module._buffers = {name: _like(buffer, outputs) for name, buffer in module._buffers.items()}
        losses: torch.Tensor = module(outputs, targets)
        return losses

    def _of_samples(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return self._call(outputs, targets, "none").reshape(len(outputs), -1).mean(dim=1)

    def require_independent(self, outputs: torch.Tensor, targets: torch.Tensor, size: int = CHECK_BATCH_SIZE) -> None:
        """Also raise InputError unless the loss of a minibatch is the plain mean over its samples."""
        super().require_independent(outputs, targets, size)
        if _option(self.reduced, "reduction") == "none":
            return
        if not is_close(self._call(outputs, targets, "mean"), self.mean(outputs, targets)):
            raise InputError(f"problem.loss = {self.name!r}: {NOT_A_MEAN}")


NOT_A_MEAN = (
    "with class weights or ignored labels, PyTorch divides by a number that depends on the minibatch, so workers would "
    "not share one objective; add reduction='none', and gossim takes the plain mean over the samples"
)


def _like(buffer: torch.Tensor | None, outputs: torch.Tensor) -> torch.Tensor | None:
    if buffer is None:
        return None
    return buffer.to(outputs) if buffer.is_floating_point() else buffer.to(outputs.device)


def _option(function: Any, name: str) -> Any:
    """Return an attribute of a loss module, or the default of a function's parameter, or None."""
    if isinstance(function, torch.nn.Module):
        return getattr(function, name, None)
    with suppress(KeyError, TypeError, ValueError):  # C functions may have no signature
        return inspect.signature(function).parameters[name].default
    return None


LOSSES: dict[str, type[Loss]] = {"cross_entropy": CrossEntropy, "mse": SquaredError}
"""The built-in losses, by the name used in scenarios."""


def loss_named(name: str) -> Loss:
    """Return a built-in or custom loss. Raises InputError if a custom one cannot be imported or is invalid."""
    if name in LOSSES:
        return LOSSES[name]()
    function = function_of_outputs("problem.loss", name)
    reduction = _option(function, "reduction") if name in COPIES else None
    if reduction is None:
        return CustomLoss(name, function)
    if reduction not in ("mean", "none"):
        rule = "gossim minimizes the mean over the samples; use reduction='mean', and scale the learning rate"
        raise InputError(f"problem.loss = {name!r}: has reduction={reduction!r}, but {rule}")
    ignored = _option(function, "ignore_index")
    if reduction == "mean" and ignored is not None and (ignored != IGNORED or _option(function, "weight") is not None):
        raise InputError(f"problem.loss = {name!r}: {NOT_A_MEAN}")
    return ReducedLoss(name, function)
