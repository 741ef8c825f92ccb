"""Initialize lazy layers, which infer their shapes from their first input."""

from __future__ import annotations

import re
from collections.abc import Callable
from itertools import chain
from typing import Any

import torch
from torch import nn
from torch.nn.modules.lazy import LazyModuleMixin

from ...base.errors import InputError, error_line
from .layers import layer_name


def materialize_lazy_layers(network: nn.Module, shape: tuple[int, ...], tokens: Callable[[], bool]) -> None:
    """Materialize the parameters of lazy layers by calling the model on two all-zero samples.

    A model without lazy layers is not called.

    Args:
        network: The model, as returned by its factory.
        shape: The shape of a sample.
        tokens: Returns whether the inputs are integers. It is called only if there are lazy layers.

    Raises:
        InputError: If the call fails or does not reach every lazy layer.
    """
    if not _lazy_modules(network):
        return

    modes = {module: module.training for module in network.modules()}
    network.eval()

    integer_inputs = tokens()
    dtype = torch.int64 if integer_inputs else torch.float32
    device = next((tensor.device for tensor in chain(network.parameters(), network.buffers())), None)
    try:
        with torch.no_grad():
            network(torch.zeros(2, *shape, dtype=dtype, device=device))
    except Exception as error:  # user code may raise anything
        raise forward_call_error(shape, integer_inputs, error) from None

    for module, training in modes.items():
        module.training = training
    for name, module in _lazy_modules(network):
        raise InputError(
            f"problem.model: {layer_name(name, module)} has no shape before its first call, but the forward pass never "
            "calls it"
        )


def forward_call_error(shape: tuple[int, ...], integer_inputs: bool, error: Exception) -> InputError:
    """Return the InputError for a model that raised `error` on inputs of this shape."""
    if isinstance(error, TypeError) and re.search(r"missing \d+ required", str(error)):
        remedy = "to pass further arguments, use `problem.step`, a function of the model and the batch"
        return InputError(f"problem.model: is called with only the inputs: {error_line(error)}; {remedy}")
    message = f"problem.model: does not accept samples of shape {shape}: {error_line(error)}"
    if integer_inputs and re.search(r"\b([Ll]ong|dtype|int64)", str(error)):
        message += "; integer inputs stay integers, for embeddings: store pixels and measurements as float32"
    return InputError(message)


def _lazy_modules(network: nn.Module) -> list[tuple[str, nn.Module]]:
    return [(name, module) for name, module in network.named_modules() if _has_no_shape(module)]


def _has_no_shape(module: Any) -> bool:
    return isinstance(module, LazyModuleMixin) and module.has_uninitialized_params()  # type: ignore[misc]
