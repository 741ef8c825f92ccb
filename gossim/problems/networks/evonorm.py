"""EvoNorm-S0, a layer that takes the place of a normalization and its ReLU."""

from __future__ import annotations

import torch
from torch import nn

EPSILON = 1e-5


class Affine(nn.Module):
    """γx + β, with one γ and one β for each channel. This is what EvoNorm becomes where no activation follows."""

    def __init__(self, channels: int):
        super().__init__()
        self.weight = nn.Parameter(torch.ones(channels))
        self.bias = nn.Parameter(torch.zeros(channels))

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return x * self.weight.view(-1, 1, 1) + self.bias.view(-1, 1, 1)


class EvoNorm(Affine):
    """γ · x · σ(vx) / √(Var[x] + ε) + β, where the variance is that of one group of channels in one image.

    Source: Liu, Brock, Simonyan, Le 2020, arXiv:2004.02967.
    """

    def __init__(self, groups: int, channels: int):
        super().__init__(channels)
        self.groups = groups
        self.v = nn.Parameter(torch.ones(channels))

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        activated = x * torch.sigmoid(self.v.view(-1, 1, 1) * x)
        variance = x.unflatten(1, (self.groups, -1)).var(dim=(2, 3, 4), correction=0, keepdim=True)
        normalized = activated.unflatten(1, (self.groups, -1)) * torch.rsqrt(variance + EPSILON)
        return super().forward(normalized.flatten(1, 2))
