"""Call a model on a batch, and turn what it returns into outputs and a loss."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any, Literal, NamedTuple

import torch
from torch.nn.functional import pad

from ..sampling.samples import IGNORED, Inputs, main_input
from ..scoring.losses import CustomLoss, Loss, scored_samples

Model = Callable[..., Any]
"""A module, or a function that calls one with other parameters."""

Passing = Literal["whole", "keywords", "value"]


class Convention(NamedTuple):
    """How a model is called, and what it returns. `problems.gradients.convention` determines it.

    Attributes:
        passing: Whether the model takes the `whole` inputs as one argument, the entries of a dictionary as `keywords`,
            or the only `value` of a dictionary.
        takes_labels: Whether it also takes the targets, as `labels`.
        has_loss: Whether it returns its loss with the logits.
        shifts: Whether this loss scores each position against the next label, as in a causal language model.
        outputs: The number of outputs per sample, over all positions.
    """

    passing: Passing = "whole"
    takes_labels: bool = False
    has_loss: bool = False
    shifts: bool = False
    outputs: int = 1

    def call(self, model: Model, inputs: Inputs, targets: torch.Tensor) -> Any:
        """Return what the model returns for a batch."""
        if self.passing == "whole":
            return model(inputs)
        if self.passing == "value":
            return model(main_input(inputs))
        assert isinstance(inputs, dict)
        if not self.takes_labels:
            return model(**inputs)
        labels = targets.squeeze(1) if targets.is_floating_point() else targets  # one real target is a scalar
        return model(**inputs, labels=labels.clone())


class Prediction(NamedTuple):
    """The outputs for a batch, the targets that they predict, and the model's own mean loss if that is used."""

    outputs: torch.Tensor
    targets: torch.Tensor
    loss: torch.Tensor | None = None


def field_of(returned: Any, name: str) -> Any:
    """Return an entry of a dictionary or an attribute of an output object, or None if it is absent."""
    return returned.get(name) if isinstance(returned, Mapping) else getattr(returned, name, None)


def outputs_in(returned: Any) -> Any:
    """Return a tensor unchanged, and the `logits` of anything else, or None if it has none."""
    return returned if isinstance(returned, torch.Tensor) else field_of(returned, "logits")


class Objective:
    """The loss of a model on a batch: the model's own if it returns one and `loss` is built in, otherwise `loss`.

    With `autocast`, the forward pass and the training loss run under `torch.autocast` with this dtype.
    """

    def __init__(self, loss: Loss, convention: Convention, autocast: torch.dtype | None = None):
        self.loss = loss
        self.convention = convention
        self.autocast = autocast
        self.uses_own_loss = convention.has_loss and not isinstance(loss, CustomLoss)

    def mean(self, model: Model, inputs: Inputs, targets: torch.Tensor, for_vmap: bool = False) -> torch.Tensor:
        """Return the loss that training differentiates."""
        with self._precision(targets.device):
            outputs, targets, loss = self._predict(model, inputs, targets)
            if loss is not None:
                return loss
            return self.loss.mean_for_vmap(outputs, targets) if for_vmap else self.loss.mean(outputs, targets)

    def predict(self, model: Model, inputs: Inputs, targets: torch.Tensor) -> Prediction:
        """Return a prediction for evaluation. It is detached, and its outputs are at least in float32."""
        with self._precision(targets.device):
            outputs, targets, loss = self._predict(model, inputs, targets)
        if self.autocast and outputs.dtype == self.autocast:
            outputs = outputs.float()
        return Prediction(outputs.detach(), targets, None if loss is None else loss.detach())

    def total(self, prediction: Prediction, may_ignore: bool = True) -> tuple[torch.Tensor, torch.Tensor | int]:
        """Return the loss of a batch times its weight in the mean over a split, in float64, and this weight."""
        outputs, targets, loss = prediction
        weight = self._weight_of_targets(targets) if may_ignore else len(targets)
        if loss is None:
            return self.loss.per_sample(outputs, targets).double().sum(), weight
        return torch.where(torch.as_tensor(weight) > 0, loss.double() * weight, 0.0), weight  # else the loss is NaN

    def weight(self, labels: torch.Tensor) -> torch.Tensor | int:
        """Return the weight of the batch with these labels in a mean over several batches."""
        return self._weight_of_targets(self._targets(labels))

    def _weight_of_targets(self, targets: torch.Tensor) -> torch.Tensor | int:
        return len(targets) if isinstance(self.loss, CustomLoss) else scored_samples(targets)

    def _targets(self, labels: torch.Tensor) -> torch.Tensor:
        return pad(labels[:, 1:], (0, 1), value=IGNORED) if self.convention.shifts else labels

    @contextmanager
    def full_precision(self) -> Iterator[None]:
        """Disable autocast within a `with` block."""
        autocast = self.autocast
        self.autocast = None
        try:
            yield
        finally:
            self.autocast = autocast

    def _predict(self, model: Model, inputs: Inputs, targets: torch.Tensor) -> Prediction:
        returned = self.convention.call(model, inputs, targets)
        loss = field_of(returned, "loss") if self.uses_own_loss else None
        return Prediction(outputs_in(returned), self._targets(targets), loss)

    def _precision(self, device: torch.device) -> AbstractContextManager[Any]:
        return torch.autocast(device.type, self.autocast) if self.autocast else nullcontext()
