"""Models that keep state, write into their parameters or draw random numbers, and some that only seem to."""

from __future__ import annotations

import functools
import random
from collections.abc import Callable
from typing import Any

import numpy as np
import torch
from torch import nn
from torch.nn import functional
from torch.nn.utils import parametrizations, parametrize, prune
from torch.utils import checkpoint

CALLS = [0]
ONE = nn.Linear(64, 10)


class Own(nn.Module):
    """A linear layer after `before`, a function that gets the samples and this module."""

    def __init__(self, before: Callable[[Any, torch.Tensor], torch.Tensor], conv: bool = False):
        super().__init__()
        self.before, self.calls, self.kept = before, 0, [0]
        self.counter, self.random = iter(range(10**9)), torch.Generator().manual_seed(0)
        self.register_buffer("mean", torch.zeros(64))
        self.inner = nn.Conv2d(1, 1, 3, padding=1) if conv else nn.Identity()
        self.linear = nn.Linear(64, 10)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        logits: torch.Tensor = self.linear(self.before(self, self.inner(x).flatten(1)))
        return logits


def _clamp(own: Any, x: torch.Tensor) -> torch.Tensor:
    with torch.no_grad():
        own.linear.weight.clamp_(-1e6, 1e6)  # does nothing yet
    return x


def _data(own: Any, x: torch.Tensor) -> torch.Tensor:
    own.linear.weight.data.clamp_(-1e6, 1e6)
    return x


def _renorm(own: Any, x: torch.Tensor) -> torch.Tensor:
    own.linear.weight.data = torch.renorm(own.linear.weight.data, 2, 0, 5.0)
    return x


def _buffer(own: Any, x: torch.Tensor) -> torch.Tensor:
    own.mean.lerp_(x.detach().mean(0), 0.1)
    return x - own.mean


def _count(own: Any, x: torch.Tensor) -> torch.Tensor:
    own.calls += 1
    own.mean.add_(1)
    CALLS[0] += 1
    return x


def _log(own, x):
    own.kept.append(x.detach().norm().item())
    return x


def _late(own, x):
    own.calls += own.training
    return x * (1 if own.calls < 50 else 2)


def _iterator(own: Any, x: torch.Tensor) -> torch.Tensor:
    return x * min(1.0, 0.9 + next(own.counter) / 1000)


def _generator(own: Any, x: torch.Tensor) -> torch.Tensor:
    return x + torch.rand(64, generator=own.random)


def _torch(own: Any, x: torch.Tensor) -> torch.Tensor:
    return functional.dropout(x, 0.5, own.training)


def _numpy(own: Any, x: torch.Tensor) -> torch.Tensor:
    return x * float(np.random.rand())  # noqa: NPY002


def _python(own: Any, x: torch.Tensor) -> torch.Tensor:
    return x * random.random()


def _mode(own: Any, x: torch.Tensor) -> torch.Tensor:
    own.linear.training = False
    return x


def _company(own: Any, x: torch.Tensor) -> torch.Tensor:
    return x - x.mean(0)


def _in_place(own: Any, x: torch.Tensor) -> torch.Tensor:
    return x.mul_(2)


def _seeds(own: Any, x: torch.Tensor) -> torch.Tensor:
    torch.manual_seed(3)
    return x


def _drowned(own: Any, x: torch.Tensor) -> torch.Tensor:
    """Add noise in eval mode that is hardly larger than rounding errors."""
    noise = np.random.default_rng().standard_normal(64)
    return x if own.training else x + 1e-6 * torch.from_numpy(noise).to(x.dtype)


WAYS = {
    "seeds": _seeds,
    "drowned": _drowned,
    "clamp": _clamp,
    "data": _data,
    "renorm": _renorm,
    "buffer": _buffer,
    "count": _count,
    "log": _log,
    "late": _late,
    "iterator": _iterator,
    "generator": _generator,
    "torch": _torch,
    "numpy": _numpy,
    "python": _python,
    "mode": _mode,
    "company": _company,
    "in_place": _in_place,
}


def own(way: str, conv: bool = False) -> nn.Module:
    return Own(WAYS[way], conv)


def hooked(kind: str) -> nn.Module:
    network: Any = nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
    if kind == "parameter":
        network[1].weight.register_hook(lambda slope: slope.clamp(-1, 1))
    elif kind == "pre":
        network[1].register_forward_pre_hook(lambda layer, _: bool(layer.weight.data.clamp_(-1e6, 1e6) is None) or None)
    elif kind in ("spectral_norm", "weight_norm"):
        getattr(nn.utils, kind)(network[1])
    elif kind == "prune":
        prune.l1_unstructured(network[1], "weight", 0.3)
    elif kind == "weight_norm, conv":
        network = nn.Sequential(nn.utils.weight_norm(nn.Conv2d(1, 4, 3)), nn.Flatten(), nn.Linear(144, 10))
    elif kind == "instance":
        plain = network[1].forward
        network[1].forward = lambda x: 2 * plain(x)
    return network


def clipped(kind: str, most: float) -> nn.Module:
    """Return a model that clips the gradient of its hidden layer by a hook of this kind."""

    def clip(slopes: Any) -> tuple[torch.Tensor, ...]:
        return tuple(slope.clamp(-most, most) for slope in slopes)

    class Clipped(nn.Sequential):
        def forward(self, x: torch.Tensor) -> torch.Tensor:
            layers: Any = list(self)
            hidden = layers[2](layers[1](layers[0](x)))
            if kind == "tensor" and hidden.requires_grad:
                hidden.register_hook(lambda slope: slope.clamp(-most, most))
            if kind == "node" and hidden.grad_fn is not None:
                hidden.grad_fn.register_prehook(clip)
            if kind == "parameter in forward" and self.training:
                layers[1].weight.register_hook(lambda slope: slope.clamp(-most, most))
            logits: torch.Tensor = layers[3](hidden)
            return logits

    network = Clipped(nn.Flatten(), nn.Linear(64, 8), nn.Tanh(), nn.Linear(8, 10))
    if kind == "layer":
        network[2].register_full_backward_hook(lambda layer, slopes, _: clip(slopes))
    elif kind == "layer before":
        network[2].register_full_backward_pre_hook(lambda layer, slopes: clip(slopes))
    return network


def reversed_below(depth: int) -> nn.Module:
    """Return a deep sigmoid model that reverses the gradient of its first layer in a plain PyTorch loop, but not if its
    parameters are replaced by other tensors. This gradient is 10⁻⁵ of the largest.
    """

    class Reversed(nn.Module):
        def __init__(self) -> None:
            super().__init__()
            self.first, self.last = nn.Linear(64, 16), nn.Linear(16, 10)
            self.inner = nn.ModuleList(nn.Linear(16, 16) for _ in range(depth))

        def forward(self, x: torch.Tensor) -> torch.Tensor:
            x = torch.sigmoid(self.first(x.flatten(1)))
            if isinstance(self.first.weight, nn.Parameter):
                x = 2 * x.detach() - x
            for layer in self.inner:
                x = torch.sigmoid(layer(x))
            logits: torch.Tensor = self.last(x)
            return logits

    return Reversed()


@functools.cache
def cached(outputs: int) -> torch.Tensor:
    return torch.randn(64, outputs)


@functools.cache
def cached_ones(outputs: int) -> torch.Tensor:
    return torch.ones(64, outputs)


KEPT: dict[int, torch.Tensor] = {}


class Caching(nn.Module):
    """Multiplies its inputs by what it has kept of the first call, of this `kind`."""

    def __init__(self, kind: str):
        super().__init__()
        self.kind, self.last = kind, nn.Linear(64, 10)
        if kind == "factory":
            self.register_buffer("mask", cached(64).clone())

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        x = x.flatten(1)
        if self.kind == "forward":
            x = x @ cached(64).to(x.dtype)
        elif self.kind == "dict":
            if 64 not in KEPT:
                KEPT[64] = torch.randn(64)
            x = x * KEPT[64]
        elif self.kind == "training" and self.training:
            x = x @ cached(64).to(x.dtype)
        elif self.kind == "constant":
            x = x @ cached_ones(64).to(x.dtype)
        logits: torch.Tensor = self.last(x)
        return logits


def caching(kind: str) -> nn.Module:
    return Caching(kind)


def odd_dropout() -> nn.Module:
    class Growing(nn.Dropout):
        def forward(self, x: torch.Tensor) -> torch.Tensor:
            self.p = min(0.5, self.p + 0.01)
            return super().forward(x)

    return nn.Sequential(nn.Flatten(), Growing(0.1), nn.Linear(64, 10))


def recomputed() -> nn.Module:
    """Return a model with dropout in an activation checkpoint."""

    class Recomputed(nn.Module):
        def __init__(self) -> None:
            super().__init__()
            self.inner, self.last = nn.Sequential(nn.Linear(64, 16), nn.Dropout(0.5)), nn.Linear(16, 10)

        def forward(self, x: torch.Tensor) -> torch.Tensor:
            hidden = checkpoint.checkpoint(self.inner, x.flatten(1), use_reentrant=False)
            logits: torch.Tensor = self.last(hidden)
            return logits

    return Recomputed()


def at_random() -> nn.Module:
    """Return a model whose initial parameters come from an unseeded generator."""
    network = nn.Linear(64, 10)
    network.weight.data.copy_(torch.from_numpy(np.random.default_rng().random((10, 64))))
    return nn.Sequential(nn.Flatten(), network)


def from_globals() -> nn.Module:
    network = nn.Linear(64, 10)
    drawn = np.random.randn(10, 64) * random.random()  # noqa: NPY002
    network.weight.data.copy_(torch.from_numpy(drawn))
    return nn.Sequential(nn.Flatten(), network)


def one_for_all() -> nn.Module:
    return nn.Sequential(nn.Flatten(), ONE)


def complex_parameter() -> nn.Module:
    network = nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
    network.register_parameter("phase", nn.Parameter(torch.zeros(3, dtype=torch.complex64)))
    return network


def normalised(kind: str = "dense", track: bool = True, dropout: float = 0.0) -> nn.Module:
    if kind == "conv":
        return nn.Sequential(
            nn.Conv2d(1, 4, 3),
            nn.BatchNorm2d(4, track_running_stats=track),
            nn.ReLU(),
            nn.Flatten(),
            nn.Linear(144, 10),
        )
    return nn.Sequential(
        *(nn.Flatten(), nn.Linear(64, 16), nn.BatchNorm1d(16, track_running_stats=track), nn.ReLU()),
        *(nn.Dropout(dropout), nn.Linear(16, 8), nn.BatchNorm1d(8, affine=False), nn.Linear(8, 10)),
    )


def normalised_in(channels: int) -> nn.Module:
    return nn.Sequential(nn.Flatten(), nn.Linear(64, channels), nn.BatchNorm1d(channels), nn.Linear(channels, 10))


def parametrized(kind: str = "weight_norm") -> nn.Module:
    layer = getattr(parametrizations, kind)(nn.Linear(64, 10))
    return nn.Sequential(nn.Flatten(), layer)


class Masked(nn.Module):
    def __init__(self, shape: tuple[int, ...]) -> None:
        super().__init__()
        self.mask: torch.Tensor
        self.register_buffer("mask", torch.arange(64.0).expand(shape) % 3)

    def forward(self, weight: torch.Tensor) -> torch.Tensor:
        return weight * self.mask


class OfNormOne(nn.Module):
    def forward(self, weight: torch.Tensor) -> torch.Tensor:
        return weight / torch.linalg.matrix_norm(weight, 2)


def parametrized_by_hand(kind: str) -> nn.Module:
    layer = nn.Linear(64, 10)
    parametrize.register_parametrization(layer, "weight", Masked((10, 64)) if kind == "mask" else OfNormOne())
    return nn.Sequential(nn.Flatten(), layer)


def tied() -> nn.Module:
    class Tied(nn.Module):
        def __init__(self) -> None:
            super().__init__()
            self.first, self.second, self.last = nn.Linear(64, 64), nn.Linear(64, 64), nn.Linear(64, 10)
            self.second.weight = self.first.weight

        def forward(self, x: torch.Tensor) -> torch.Tensor:
            logits: torch.Tensor = self.last(torch.tanh(self.second(torch.tanh(self.first(x.flatten(1))))))
            return logits

    return Tied()


def with_lambda() -> nn.Module:
    class Bound(nn.Module):
        def __init__(self) -> None:
            super().__init__()
            self.conv, self.last = nn.Conv2d(1, 4, 3), nn.Linear(144, 10)
            self.first = lambda x: torch.relu(self.conv(x)).flatten(1)

        def forward(self, x: torch.Tensor) -> torch.Tensor:
            logits: torch.Tensor = self.last(self.first(x))
            return logits

    return Bound()


def recurrent() -> nn.Module:
    class Recurrent(nn.Module):
        def __init__(self) -> None:
            super().__init__()
            self.rnn, self.last = nn.GRU(8, 8, batch_first=True), nn.Linear(8, 10)

        def forward(self, x: torch.Tensor) -> torch.Tensor:
            logits: torch.Tensor = self.last(self.rnn(x[:, 0])[0][:, -1])
            return logits

    return Recurrent()


def padded() -> nn.Module:
    class Padded(nn.Module):
        def __init__(self) -> None:
            super().__init__()
            self.embedding, self.last = nn.Embedding(17, 4, padding_idx=0), nn.Linear(256, 10)

        def forward(self, x: torch.Tensor) -> torch.Tensor:
            logits: torch.Tensor = self.last(self.embedding((x * 16).round().long().flatten(1)).flatten(1))
            return logits

    return Padded()


def in_eval_mode(what: str = "all") -> nn.Module:
    network = nn.Sequential(nn.Flatten(), nn.Dropout(0.5), nn.Linear(64, 10))
    (network if what == "all" else network[1]).eval()
    return network


def kept_in_eval_mode() -> nn.Module:
    """Return a model with a dropout layer that stays in eval mode."""

    class Kept(nn.Sequential):
        def train(self, mode: bool = True) -> Kept:
            super().train(mode)
            self[1].train(False)
            return self

    return Kept(nn.Flatten(), nn.Dropout(0.5), nn.Linear(64, 10)).train()


def precise(kind: str, what: str = "parameter") -> nn.Module:
    """Return a model with a layer or a buffer in another precision."""
    network = nn.Sequential(nn.Flatten(), nn.Linear(64, 10))
    if what == "buffer":
        network.register_buffer("scale", torch.ones(1, dtype=getattr(torch, kind)))
    else:
        network[1].to(getattr(torch, kind))
    return network


class KeptFrozen(nn.Sequential):
    def train(self, mode: bool = True) -> KeptFrozen:
        super().train(mode)
        self[1].eval()
        return self


def frozen_norm(way: str = "layer") -> nn.Module:
    """Return a model whose first BatchNorm has running statistics and is in eval mode, in one of several ways."""
    first = nn.Conv2d(1, 4, 3), nn.BatchNorm2d(4), nn.Tanh()
    first[1].running_mean.fill_(0.3), first[1].running_var.fill_(2.0)
    rest = nn.Flatten(), nn.Linear(144, 10)
    if way == "backbone":
        return nn.Sequential(nn.Sequential(*first).requires_grad_(False).eval(), *rest)
    if way == "override":
        return KeptFrozen(*first, *rest)
    first[1].eval()
    return nn.Sequential(*first, *rest).eval() if way == "whole model" else nn.Sequential(*first, *rest)
