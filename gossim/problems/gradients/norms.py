"""BatchNorm without running statistics, which would depend on the order of minibatches and not on the parameters alone.

Training normalises by the statistics of its minibatch, as torch does. For an evaluation, the statistics are computed
again at the evaluated parameters, as `torch.optim.swa_utils.update_bn` does for averaged parameters. They use a fixed
random part of the training set: at most SAMPLES samples, in batches of at most BATCH.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import numpy as np
import torch
from torch import nn
from torch.nn.functional import batch_norm

from ...errors import InputError
from ...rng import Purpose, stream

SAMPLES, BATCH = 1000, 100

KINDS = (nn.BatchNorm1d, nn.BatchNorm2d, nn.BatchNorm3d)

Statistics = Sequence[tuple[torch.Tensor, torch.Tensor]]
"""Mean and variance, each `(channels,)`, for every layer in the order of the network."""


class StatelessNorm(nn.Module):
    """A layer that shares the parameters of `layer` and gets its statistics from outside."""

    weight: nn.Parameter | None
    bias: nn.Parameter | None

    def __init__(self, layer: nn.BatchNorm1d | nn.BatchNorm2d | nn.BatchNorm3d):
        super().__init__()
        self.kind, self.eps, self.channels = type(layer), layer.eps, layer.num_features
        self.register_parameter("weight", layer.weight)
        self.register_parameter("bias", layer.bias)
        self.seen: list[tuple[torch.Tensor, torch.Tensor]] | None = None
        self.fixed: tuple[torch.Tensor, torch.Tensor] | None = None

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        self.kind._check_input_dim(self, x)  # type: ignore[arg-type]
        if not self.training:
            if self.fixed is None:
                raise RuntimeError(f"{self.kind.__name__} is in eval mode while the network is trained")
            return batch_norm(x, *self.fixed, self.weight, self.bias, False, 0.0, self.eps)
        if self.seen is None:
            return batch_norm(x, None, None, self.weight, self.bias, True, 0.0, self.eps)
        # With momentum 1, the running statistics become those of this batch, with the unbiased variance.
        mean, variance = x.new_zeros(self.channels), x.new_ones(self.channels)
        out = batch_norm(x, mean, variance, self.weight, self.bias, True, 1.0, self.eps)
        self.seen.append((mean, variance))
        return out


class Norms:
    """The BatchNorm layers of one network."""

    def __init__(self, layers: list[StatelessNorm]):
        self.layers = layers

    def fix(self, statistics: Statistics) -> None:
        """Use these statistics for evaluation."""
        for layer, fixed in zip(self.layers, statistics, strict=True):
            layer.fixed = fixed

    def initial(self, like: torch.Tensor) -> Statistics:
        """Return the statistics that torch's layers have before they have seen data."""
        return [(like.new_zeros(layer.channels), like.new_ones(layer.channels)) for layer in self.layers]

    @contextmanager
    def collecting(self) -> Iterator[None]:
        """Within a `with` block, let layers store the statistics of each call, for `means`."""
        for layer in self.layers:
            layer.seen = []
        try:
            yield
        finally:
            for layer in self.layers:
                layer.seen = None

    def means(self, like: torch.Tensor) -> Statistics:
        """Return the mean over all calls for each layer. A layer that the forward pass does not use keeps its initial
        statistics.
        """
        found = list(self.initial(like))
        for place, layer in enumerate(self.layers):
            if layer.seen:
                means, variances = zip(*layer.seen, strict=True)
                found[place] = torch.stack(means).mean(dim=0), torch.stack(variances).mean(dim=0)
        return found


def replace_norms(network: nn.Module) -> Norms | None:
    """Replace every BatchNorm of torch in `network`, wherever it is registered.

    Returns None if it has no such layer.
    """
    replaced: dict[nn.Module, StatelessNorm] = {}
    for name, module in list(network.named_modules(remove_duplicate=False)):
        if type(module) in KINDS:
            replace_layer(network, name, replaced.setdefault(module, StatelessNorm(module)))
    return Norms(list(replaced.values())) if replaced else None


def replace_layer(network: nn.Module, name: str, layer: nn.Module) -> None:
    """Replace the layer `name` by `layer`, in the same mode. Raises InputError if the network is nothing but this
    layer.
    """
    if not name:
        kind = type(network).__name__
        raise InputError(f"problem.model: is only a {kind}, with no layer that learns from samples")
    parent, _, attribute = name.rpartition(".")
    layer.training = network.get_submodule(name).training
    setattr(network.get_submodule(parent), attribute, layer)


def statistics_batches(samples: int) -> list[np.ndarray]:
    """Return indices into the training set, batch by batch.

    They are drawn at random, because labels may be sorted or alternate. The draw is the same for every seed.
    """
    chosen = stream(0, Purpose.STATISTICS).choice(samples, min(samples, SAMPLES), replace=False)
    count = -(-len(chosen) // BATCH)
    return [chosen[first::count] for first in range(count)]
