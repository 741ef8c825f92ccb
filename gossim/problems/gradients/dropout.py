"""Random draws of layers, which depend only on (seed, worker, step), not on the state of a generator.

The masks of `nn.Dropout` are hashed from a key, for many workers at once. Other layers that draw, such as dropout
inside attention or between recurrent layers, use torch's global generator. It then starts from a key for each gradient,
and gradients are computed one at a time.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import torch
from torch import nn

from ..counter_random import mix, uniforms
from .generators import torch_seeded
from .layers import require_supported_layers
from .norms import replace_layer


class Masks:
    """Gives the dropout layers of a network the key of the current gradient, and counts their draws."""

    def __init__(self) -> None:
        self.key: torch.Tensor | None = None
        self.drawn = 0

    def begin(self, key: torch.Tensor) -> None:
        """Begin a forward pass. Its masks follow from `key` and their order."""
        self.key, self.drawn = key, 0

    def next_key(self) -> torch.Tensor:
        assert self.key is not None
        self.drawn += 1
        return mix(self.key + self.drawn)


class FromTorch:
    """Marks a network whose layers draw from torch's global generator, or that of this `device`."""

    def __init__(self, device: torch.device):
        self.device = device


Draws = Masks | FromTorch | None
"""How the layers of a network draw random numbers; None if none does."""


@contextmanager
def keyed_draws(draws: Draws, key: torch.Tensor) -> Iterator[None]:
    """Derive all draws of a forward and backward pass within a `with` block from `key`, a number."""
    if isinstance(draws, FromTorch):
        with torch_seeded(int(key), draws.device):
            yield
        return
    if draws is not None:
        draws.begin(key)
    yield


class KeyedDropout(nn.Module):
    """`nn.Dropout` with masks from `Masks`, for shapes `(batch, ...)`. If it is used twice in a pass, it draws two
    masks.
    """

    def __init__(self, probability: float, masks: Masks, inplace: bool = False):
        super().__init__()
        self.p, self.masks, self.inplace = probability, masks, inplace

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        if not self.training:
            return x
        kept = uniforms(self.masks.next_key(), x.numel()).reshape(x.shape) >= self.p
        if self.inplace:
            return x.div_(1 - self.p if self.p < 1 else 1).mul_(kept)
        return torch.where(kept, x / (1 - self.p if self.p < 1 else 1), torch.zeros_like(x))


def make_reproducible(network: nn.Module) -> Masks | None:
    """Replace every `nn.Dropout` in `network`, wherever it is registered. Returns None if it has no such layer.

    Raises InputError for layers that change when they are used.
    """
    require_supported_layers(network)
    masks = Masks()
    replaced: dict[nn.Module, KeyedDropout] = {}
    for name, module in list(network.named_modules(remove_duplicate=False)):
        if isinstance(module, nn.Dropout) and module.p > 0:
            replace_layer(network, name, replaced.setdefault(module, KeyedDropout(module.p, masks, module.inplace)))
    return masks if replaced else None
