"""Losses: functions of a network's outputs and targets."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Any, ClassVar

import torch
from torch.nn.functional import cross_entropy, mse_loss

from ..errors import InputError, error_line
from .imported import function_of_outputs
from .tolerance import is_close


class Loss(ABC):
    """A loss of the outputs and targets of B samples. Its mean over the samples is minimised.

    `known` says that gossim reproduces torch's own loop for this loss, so that no run needs to check it.
    """

    known: ClassVar[bool] = True

    @abstractmethod
    def mean(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Return the mean over samples, as torch's own loop computes it."""

    def mean_for_vmap(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Return the same mean, computed with operations that `vmap` supports."""
        return self.mean(outputs, targets)

    @abstractmethod
    def of_samples(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Return the loss of each sample, `(B,)`, whose mean is `mean`."""


class CrossEntropy(Loss):
    """−log softmax(outputs)[target], in nats; for a sequence, the mean over its positions.

    Outputs are logits `(B, classes)` with labels `(B,)`, or `(B, length, classes)` with labels `(B, length)`.
    """

    def mean(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return cross_entropy(outputs.flatten(0, -2), targets.flatten())

    def mean_for_vmap(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        """Compute the mean without torch's own function, which `vmap` would decompose at a higher cost."""
        return (torch.logsumexp(outputs, dim=-1) - outputs.gather(-1, targets.unsqueeze(-1)).squeeze(-1)).mean()

    def of_samples(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        losses = cross_entropy(outputs.flatten(0, -2), targets.flatten(), reduction="none")
        return losses if targets.dim() == 1 else losses.view_as(targets).mean(dim=1)


class SquaredError(Loss):
    """The mean of (output − target)² over the outputs of a sample; outputs and targets are `(B, outputs)`."""

    def mean(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return mse_loss(outputs, targets)

    def mean_for_vmap(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return (outputs - targets).square().mean()

    def of_samples(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        return (outputs - targets).square().mean(dim=1)


FEW = 7
"""Samples in the smaller parts with which your own loss is checked."""


class CustomLoss(Loss):
    """Your own function `f(outputs, targets)`, which returns the loss of each sample, `(B,)`."""

    known: ClassVar[bool] = False

    def __init__(self, name: str, function: Callable[[torch.Tensor, torch.Tensor], Any]):
        self.name, self.function = name, function

    def mean(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        found: torch.Tensor = self.function(outputs, targets)
        return found.mean()

    def of_samples(self, outputs: torch.Tensor, targets: torch.Tensor) -> torch.Tensor:
        # Copies, because the function may write into both. Metrics also need the outputs, and all evaluations share the
        # targets.
        found: torch.Tensor = self.function(outputs.clone(), targets.clone())
        return found

    def check(self, outputs: torch.Tensor, targets: torch.Tensor) -> None:
        """Raise InputError unless the function returns one number per sample that depends on no other sample."""
        place = f"problem.loss = {self.name!r}"
        try:
            found = self.function(outputs.clone(), targets.clone())
            alone = [self.function(outputs[n : n + 1].clone(), targets[n : n + 1].clone()) for n in range(len(outputs))]
        except (Exception, SystemExit) as error:  # a user's function may do anything
            raise InputError(f"{place}: cannot be computed: {error_line(error)}") from None
        for some, count in ((found, len(outputs)), *((one, 1) for one in alone)):
            if not isinstance(some, torch.Tensor) or some.shape != (count,) or not some.is_floating_point():
                what = type(some).__name__
                if isinstance(some, torch.Tensor):
                    what = f"{some.dtype} of shape {tuple(some.shape)}"
                raise InputError(f"{place}: gives {what} for {count} samples, not a loss for each, of shape ({count},)")
        self._require_equal(found, alone)

    def require_independent(self, outputs: torch.Tensor, targets: torch.Tensor) -> None:
        """Raise InputError unless each sample's loss is the same among all of these samples and among a few of them.

        Two samples would not show a weight that follows from how often a label occurs.
        """
        some = zip(outputs.split(FEW), targets.split(FEW), strict=True)
        self._require_equal(self.of_samples(outputs, targets), [self.of_samples(*few) for few in some])

    def _require_equal(self, whole: torch.Tensor, parts: list[torch.Tensor]) -> None:
        if not is_close(whole, torch.cat(parts)):
            raise InputError(
                f"problem.loss = {self.name!r}: the loss of a sample depends on the other samples of its minibatch, "
                "or on earlier calls"
            )


LOSSES: dict[str, type[Loss]] = {"cross_entropy": CrossEntropy, "mse": SquaredError}
"""Every built-in loss by the name that scenarios use."""


def loss_named(name: str) -> Loss:
    """Return the loss with this name. Raises InputError if a function cannot be imported or used, or may not be."""
    if name in LOSSES:
        return LOSSES[name]()
    return CustomLoss(name, function_of_outputs("problem.loss", name))
