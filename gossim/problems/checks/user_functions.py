"""Check that custom losses and metrics are deterministic, and that a loss treats samples independently."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any

import torch

from ...errors import InputError
from ..gradients.generators import generator_moved_by, reject_cached_draws
from ..gradients.supervised import SupervisedProblem
from ..losses import CustomLoss
from ..meters import CustomMeter
from ..samples import as_int64, evenly_spaced
from ..tolerance import identical

SAMPLES = 1000
"""The maximum number of samples used to check that a loss treats samples independently."""


@torch.no_grad()
def check_functions(problem: SupervisedProblem) -> None:
    """Check the custom loss and metrics of a problem.

    Raises:
        InputError: If one of them changes between calls or uses random numbers, or if the loss of a sample depends on
            other samples.
    """
    custom_metrics = [meter for meter in (make() for make in problem.meters.values()) if isinstance(meter, CustomMeter)]
    if not custom_metrics and not isinstance(problem.loss, CustomLoss):
        return
    x, (inputs, labels) = problem.initial(), problem.samples.measured["test"]
    outputs = torch.cat(list(problem.outputs(x, problem.statistics(x), inputs, problem.chunk)))
    targets = as_int64(labels)
    for metric in custom_metrics:

        def value(outputs: torch.Tensor, metric: CustomMeter = metric) -> float:
            meter = CustomMeter(metric.name, metric.function)
            meter.add(outputs, targets)
            return meter.value()

        _require_pure(f"problem.metrics = {metric.name!r}", value, outputs)
    if isinstance(problem.loss, CustomLoss):
        loss = problem.loss

        def losses(outputs: torch.Tensor) -> torch.Tensor:
            with torch.enable_grad():
                loss.mean(outputs.detach().requires_grad_().clone(), targets.clone())
            return loss.per_sample(outputs[: problem.chunk], targets[: problem.chunk])

        _require_pure(f"problem.loss = {loss.name!r}", losses, outputs)
        # Evenly spaced, because the samples may be sorted by label.
        chosen = torch.from_numpy(evenly_spaced(len(outputs), min(len(outputs), SAMPLES))).to(outputs.device)
        loss.require_independent(outputs[chosen], targets[chosen])


def _require_pure(place: str, value: Callable[[torch.Tensor], Any], outputs: torch.Tensor) -> None:
    rule = "it must depend only on outputs and targets"
    first = torch.as_tensor(reject_cached_draws(f"{place}: it", lambda: value(outputs)))
    if drawn := generator_moved_by(lambda: value(outputs)):
        raise InputError(f"{place}: draws from {drawn}'s global generator, or seeds it; {rule}")
    for others in (outputs.flip(0), outputs.roll(1, -1), -outputs):
        with suppress(Exception):  # the function may reject these outputs
            value(others)
        if not identical(first, torch.as_tensor(value(outputs))):
            raise InputError(f"{place}: gives a different result when it is called again; {rule}")
