"""The residual network for small images."""

from __future__ import annotations

import torch
from torch import nn
from torch.nn import functional

from .normalization import Normalization


class ResidualBlock(nn.Module):
    """ReLU(shortcut(x) + norm(conv(ReLU(norm(conv(x)))))) with 3 × 3 filters.

    In a block that doubles the channels and halves the resolution, the shortcut takes every second pixel and pads the
    new channels with zeros. This is the parameter-free option A of He et al. (arXiv:1512.03385). With `projection`, it
    is a 1 × 1 convolution and a normalization layer instead, their option B.
    """

    def __init__(self, channels: int, out: int, stride: int, norm: Normalization, projection: bool = False):
        super().__init__()
        self.added = out - channels
        self.stride = stride
        self.conv_1 = nn.Conv2d(channels, out, 3, stride, padding=1, bias=False)
        self.conv_2 = nn.Conv2d(out, out, 3, padding=1, bias=False)
        self.norm_1 = norm.before_activation(out)
        self.norm_2 = norm.without_activation(out)
        self.activation = norm.activation()
        self.projects = projection and self.added > 0
        if self.projects:
            pointwise = nn.Conv2d(channels, out, 1, stride, bias=False)
            self.shortcut = nn.Sequential(pointwise, norm.without_activation(out))

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        inner = self.norm_2(self.conv_2(self.activation(self.norm_1(self.conv_1(x)))))
        if self.projects:
            x = self.shortcut(x)
        elif self.added:
            x = functional.pad(x[:, :, :: self.stride, :: self.stride], (0, 0, 0, 0, 0, self.added))
        return torch.relu(x + inner)


class ResidualNetwork(nn.Module):
    """Maps images `(batch, channels, height, width)` to `(batch, outputs)`, in three stages of `blocks` blocks."""

    def __init__(
        self, channels: int, outputs: int, blocks: int, width: int, norm: Normalization, projection: bool = False
    ):
        super().__init__()
        self.conv = nn.Conv2d(channels, width, 3, padding=1, bias=False)
        self.norm = norm.before_activation(width)
        self.activation = norm.activation()
        layers: list[nn.Module] = []
        before = width
        for stage in range(3):
            for number in range(blocks):
                after = width * 2**stage
                layers.append(ResidualBlock(before, after, 2 if stage and not number else 1, norm, projection))
                before = after
        self.blocks = nn.Sequential(*layers)
        self.head = nn.Linear(before, outputs)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        x = self.blocks(self.activation(self.norm(self.conv(x))))
        out: torch.Tensor = self.head(x.mean(dim=(2, 3)))
        return out
