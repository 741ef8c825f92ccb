"""Layers that a run replaces or refuses."""

from __future__ import annotations

import itertools

import torch
from torch import nn
from torch.nn.utils.prune import BasePruningMethod
from torch.nn.utils.spectral_norm import SpectralNorm
from torch.nn.utils.weight_norm import WeightNorm

from ...errors import InputError
from .norms import KINDS

HOOKS = ("_forward_hooks", "_forward_pre_hooks", "_backward_hooks", "_backward_pre_hooks")


def is_changed(module: nn.Module) -> bool:
    """Return whether hooks or a replaced `forward` make this layer compute something other than its class says."""
    return "forward" in vars(module) or any(getattr(module, kind) for kind in HOOKS)


def layer_name(name: str, module: nn.Module) -> str:
    """Return how errors call a layer."""
    return f"layer '{name}', {type(module).__name__}," if name else f"the network, {type(module).__name__},"


def require_supported_layers(network: nn.Module) -> None:
    """Raise InputError for layers and parameters with which torch's own training loop could not be reproduced."""
    kinds = ("forward", "forward_pre", "backward", "backward_pre")
    if any(getattr(nn.modules.module, f"_global_{kind}_hooks") for kind in kinds):
        raise InputError(
            "problem.model: torch has hooks for the layers of every network (register_module_forward_hook or similar), "
            "which other processes of a run may not have; register them on the layers of your own network"
        )
    for name, module in network.named_modules(remove_duplicate=False):
        reason = _unfit(module)
        if reason:
            raise InputError(f"problem.model: {layer_name(name, module)} {reason}")
    for name, parameter in network.named_parameters():
        if not parameter.is_floating_point():
            raise InputError(
                f"problem.model: the parameter '{name}' is of {parameter.dtype}; all parameters must be real numbers"
            )
        if parameter._backward_hooks or parameter._post_accumulate_grad_hooks:
            raise InputError(f"problem.model: the parameter '{name}' has hooks, which would not be called; remove them")


def in_train_mode(network: nn.Module) -> nn.Module:
    """Return `network`, if it is in the mode in which `train()` leaves it. Otherwise raise InputError."""
    modes = [(name, module, module.training) for name, module in network.named_modules()]
    network.train()
    for name, module, before in modes:
        if module.training != before:
            raise InputError(
                f"problem.model: {layer_name(name, module)} is in eval mode as its factory returns it, and train(), "
                "which torch's own training loop calls, ends that; leave eval() out, or override train() to keep it"
            )
    return network


def _unfit(module: nn.Module) -> str | None:
    """Return why this layer cannot be used, or None."""
    if isinstance(module, nn.SyncBatchNorm) or (
        getattr(module, "track_running_stats", False) and type(module) not in KINDS
    ):
        return (
            "keeps running statistics, which are no parameters; use GroupNorm, nn.BatchNorm1d, 2d or 3d, or "
            "track_running_stats=False"
        )
    replaced = isinstance(module, nn.Dropout) or type(module) in KINDS
    if replaced and is_changed(module):
        return "has hooks, or a forward of its own, and is replaced by a layer without; remove them"
    if isinstance(module, nn.Dropout) and type(module).forward is not nn.Dropout.forward:
        return "has a forward of its own, and gossim draws the masks of nn.Dropout; use that"
    return next(filter(None, map(_kept_by, module._forward_pre_hooks.values())), None)


def _kept_by(hook: object) -> str | None:
    """Return what a hook of torch's own leaves in its layer between calls, and what to use instead, or None."""
    match hook:
        case WeightNorm():
            kept, of = f"keeps its '{hook.name}'", "weight_norm"
            instead = "use torch.nn.utils.parametrizations.weight_norm"
        case SpectralNorm():
            kept, of = f"writes into its buffer '{hook.name}_u'", "spectral_norm"
            instead = "divide by torch.linalg.matrix_norm(weight, 2) in a parametrization (torch.nn.utils.parametrize)"
        case BasePruningMethod():
            kept, of = f"keeps its '{hook._tensor_name}'", "prune"
            instead = "multiply by the mask in a parametrization (torch.nn.utils.parametrize)"
        case _:
            return None
    return f"{kept} for the next call (torch.nn.utils.{of}), but a layer may keep nothing between calls; {instead}"


def learned_parameters(network: nn.Module) -> list[nn.Parameter]:
    """Return the learned parameters in the order of the network, each once. Frozen ones count as constants."""
    return [parameter for parameter in network.parameters() if parameter.requires_grad]


def real_as(network: nn.Module, dtype: torch.dtype) -> nn.Module:
    """Convert the floats of `network` to `dtype`. Complex buffers are left alone, because `to` would drop their
    imaginary part.

    Raises:
        InputError: If some numbers have another precision, in which torch's loop would compute.
    """
    held = itertools.chain(network.named_parameters(), network.named_buffers())
    for name, tensor in held:
        if tensor.is_floating_point() and tensor.dtype not in (torch.float32, dtype):
            kind = str(tensor.dtype).removeprefix("torch.")
            hint = "say dtype: float64, or make it float32" if kind == "float64" else "make it float32"
            raise InputError(
                f"problem.model: '{name}' is of {kind}, and the scenario's dtype is "
                f"{str(dtype).removeprefix('torch.')}; {hint}"
            )
    return network.double() if dtype == torch.float64 else network.float()
