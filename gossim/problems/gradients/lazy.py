"""Layers that take their shapes from the first sample."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch import nn
from torch.nn.modules.lazy import LazyModuleMixin

from ...errors import InputError, error_line
from .layers import layer_name


def give_shapes(network: nn.Module, shape: tuple[int, ...], tokens: Callable[[], bool]) -> None:
    """Call a network with lazy layers on two samples of zeros, so that these layers get their parameters.

    Networks without lazy layers are left alone.

    Args:
        network: The network, as its factory made it.
        shape: The shape of a sample.
        tokens: Returns whether samples are whole numbers; called only if there are lazy layers.

    Raises:
        InputError: If the network cannot be called, or if the call does not reach every lazy layer.
    """
    if not _lazy(network):
        return
    network.eval()
    whole = tokens()
    try:
        with torch.no_grad():
            network(torch.zeros(2, *shape, dtype=torch.int64 if whole else torch.float32))
    except Exception as error:  # a user's network may do anything
        raise not_taken(shape, whole, error) from None
    network.train()
    for name, module in _lazy(network):
        raise InputError(
            f"problem.model: {layer_name(name, module)} has no shape before its first call, and no sample reaches it"
        )


def not_taken(shape: tuple[int, ...], whole: bool, error: Exception) -> InputError:
    """Return the refusal of a network that raises `error` when it is called on samples of this shape.

    Args:
        whole: Whether the samples are whole numbers.
    """
    said = f"problem.model: does not take samples of shape {shape}: {error_line(error)}"
    hint = "; whole numbers go in as they are, for embeddings: store pixels and measurements as float32"
    return InputError(said + hint if whole else said)


def _lazy(network: nn.Module) -> list[tuple[str, nn.Module]]:
    return [(name, module) for name, module in network.named_modules() if _has_no_shape(module)]


def _has_no_shape(module: Any) -> bool:
    return isinstance(module, LazyModuleMixin) and module.has_uninitialized_params()  # type: ignore[misc]
