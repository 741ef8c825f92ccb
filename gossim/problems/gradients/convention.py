"""Find out how a model takes a batch and what it returns, by calling it on two samples."""

from __future__ import annotations

import inspect
import math
from collections.abc import Callable, Mapping
from itertools import product
from typing import Any

import torch
from torch import nn

from ...errors import InputError, error_line
from ...process.call_cache import warn_once
from ..data import Dataset
from ..sampling.samples import IGNORED, Inputs, Samples, main_input, map_inputs
from ..scoring.losses import CustomLoss, Loss
from ..tolerance import is_close
from .generators import CachedDrawsError, reject_cached_draws
from .layers import cast_floats, in_eval_mode
from .lazy import forward_call_error
from .objective import Convention, Objective, field_of, outputs_in

COMPARED_SAMPLES = 16
"""The number of samples whose labels are compared with their inputs, to detect a missing or a repeated shift."""

WRAPPER = """; if its first item has the logits of all targets, use `Logits(model)`:

class Logits(torch.nn.Module):
    def __init__(self, model):
        super().__init__()
        self.model = model

    def forward(self, *args, **kwargs):
        return self.model(*args, **kwargs)[0]"""


@torch.no_grad()
def find_convention(network: nn.Module, samples: Samples, loss: Loss) -> Convention:
    """Return the convention of a model.

    Raises:
        InputError: Unless the model's outputs, and a custom loss of them, have the right type and shape.
    """
    inputs, targets = samples.read(samples.test, slice(2))
    with in_eval_mode(network):
        convention, returned = _first_accepted(network, samples, inputs, targets)
        outputs = _checked_outputs(returned, samples, len(targets))
        has_loss = convention.takes_labels and _has_loss(returned)
        shifts = has_loss and samples.task == "tokens" and _ignores_first_label(network, convention, inputs, targets)
    convention = convention._replace(has_loss=has_loss, shifts=shifts, outputs=math.prod(outputs.shape[1:]))
    if isinstance(loss, CustomLoss):
        aligned = Objective(loss, convention).predict(lambda *_, **__: returned, inputs, targets)
        reject_cached_draws(f"problem.loss = {loss.name!r}: it", lambda: loss.check(outputs, aligned.targets))
    if samples.task == "tokens" and (isinstance(inputs, dict) or outputs is not returned):
        _check_alignment(samples, convention, loss)
    return convention


def count_logits(build: Callable[[], nn.Module], data: Dataset) -> int:
    """Return the number of logits that a model returns per sample, or 0 if it returns none.

    A custom model may work in only one precision or on only one device, so each is tried.

    Raises:
        InputError: If the model never accepts the samples.
    """
    errors = []
    for device, dtype in product(_usable_devices(), (torch.float32, torch.float64)):
        network = build()
        try:
            return _count_logits(cast_floats(network.to(device), dtype), Samples(data, dtype, device))
        except CachedDrawsError:
            raise
        except InputError as error:
            errors.append(error)
    raise errors[0]


def _usable_devices() -> list[torch.device]:
    if torch.cuda.is_available():
        return [torch.device("cpu"), torch.device("cuda")]
    return [torch.device("cpu")]


@torch.no_grad()
def _count_logits(network: nn.Module, samples: Samples) -> int:
    with in_eval_mode(network):
        _, returned = _first_accepted(network, samples, *samples.read(samples.test, slice(2)))
    outputs = outputs_in(returned)
    if isinstance(outputs, torch.Tensor) and outputs.dim() == 2:
        return outputs.shape[1]
    return 0


def _candidates(network: nn.Module, inputs: Inputs) -> list[Convention]:
    """Return the conventions that the signature of `forward` allows, the most likely one first."""
    if not isinstance(inputs, dict):
        return [Convention()]
    try:
        parameters = inspect.signature(network.forward).parameters
    except (TypeError, ValueError):  # a traced module has no signature
        return [Convention("keywords")]
    if "labels" in parameters:
        return [Convention("keywords", takes_labels=True)]
    if any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters.values()):
        return [Convention("keywords", takes_labels=True), Convention("keywords")]
    if len(parameters) == 1 and not inputs.keys() & parameters.keys():
        return [Convention("whole"), *([Convention("value")] if len(inputs) == 1 else [])]
    return [Convention("keywords")]


def _first_accepted(
    network: nn.Module, samples: Samples, inputs: Inputs, targets: torch.Tensor
) -> tuple[Convention, Any]:
    """Return the first convention with which the model accepts a batch, and what it returned."""
    errors: list[Exception] = []
    for convention in _candidates(network, inputs):
        try:
            return convention, reject_cached_draws(
                "problem.model: the model",
                lambda: convention.call(network, map_inputs(torch.clone, inputs), targets),  # noqa: B023
            )
        except CachedDrawsError:
            raise
        except Exception as error:  # a custom model may raise anything
            errors.append(error)
            if convention.takes_labels and not isinstance(error, TypeError):  # it does take labels, but not these
                break
    if isinstance(inputs, dict):
        shapes = ", ".join(f"{name} {tuple(value.shape[1:])}" for name, value in (inputs | {"labels": targets}).items())
        raise InputError(f"problem.model: does not accept samples with the keys {shapes}: {error_line(errors[0])}")
    raise forward_call_error(samples.shape, samples.integer_inputs, errors[0])


def _checked_outputs(returned: Any, samples: Samples, count: int) -> torch.Tensor:
    """Return the outputs. There may be more logits than the data has labels, as in a pretrained vocabulary."""
    outputs = outputs_in(returned)
    if not isinstance(outputs, torch.Tensor):
        keys = f" with {', '.join(map(str, returned))}" if isinstance(returned, Mapping) else ""
        remedy = WRAPPER if isinstance(returned, tuple | list) else ""
        raise InputError(
            f"problem.model: returns a {type(returned).__name__}{keys}, not a tensor of logits or an object with "
            f"the attribute or key 'logits'{remedy}"
        )
    *leading, least = count, *samples.output_shape
    is_regression = samples.task == "regression"
    least = least if is_regression else samples.least_outputs
    width = outputs.shape[-1] if outputs.dim() else 0
    fits = list(outputs.shape[:-1]) == leading and (width == least if is_regression else width >= least)
    if not fits or not outputs.is_floating_point():
        raise InputError(
            f"problem.model: returns {outputs.dtype} of shape {tuple(outputs.shape)} for {count} samples, "
            f"not {(*leading, least)} {'numbers' if is_regression else 'logits'}"
        )
    return outputs


def _has_loss(returned: Any) -> bool:
    loss = field_of(returned, "loss")
    if loss is not None and not (isinstance(loss, torch.Tensor) and loss.dim() == 0):
        kind = f"tensor of shape {tuple(loss.shape)}" if isinstance(loss, torch.Tensor) else type(loss).__name__
        raise InputError(f"problem.model: returns a {kind} as its loss, not the mean over the batch as a scalar tensor")
    return loss is not None


def _ignores_first_label(network: nn.Module, convention: Convention, inputs: Inputs, targets: torch.Tensor) -> bool:
    """Return whether the model's loss is the same with only the first label of each sequence as without any label."""

    def loss(first: int) -> torch.Tensor:
        labels = torch.full_like(targets, IGNORED)
        labels[:, 0] = first
        value: torch.Tensor = field_of(convention.call(network, map_inputs(torch.clone, inputs), labels), "loss")
        return value

    try:
        with_first = loss(0)
        return bool(with_first.isnan()) or is_close(with_first, loss(IGNORED))
    except Exception as error:  # a custom model may raise anything
        raise InputError(
            f"problem.model: its loss must ignore labels of {IGNORED}, as cross_entropy does: {error_line(error)}"
        ) from None


def _check_alignment(samples: Samples, convention: Convention, loss: Loss) -> None:
    """Reject labels that nothing shifts, and warn about labels that would be shifted twice."""
    inputs, labels = samples.read(samples.train, slice(COMPARED_SAMPLES))
    tokens = main_input(inputs)
    if tokens.shape != labels.shape or tokens.is_floating_point():
        return
    if _agree(labels, tokens):
        if not (convention.has_loss or isinstance(loss, CustomLoss)):
            raise InputError(
                "problem.data: the targets equal the inputs and nothing shifts them, so the model would learn to copy "
                "its input. Use dictionary samples with input_ids and labels and a model that returns its loss, or "
                "shift the targets: (tokens[:-1], tokens[1:])"
            )
    elif convention.shifts and _agree(labels[:, :-1], tokens[:, 1:]):
        warn_once(
            "problem.data: the labels are already the next tokens, and the model shifts them again, so it learns to "
            "predict two tokens ahead; use labels that equal input_ids"
        )


def _agree(labels: torch.Tensor, tokens: torch.Tensor) -> bool:
    scored = labels != IGNORED
    return bool(scored.any()) and torch.equal(labels[scored], tokens[scored])
