"""A ResNet for small images."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

from pydantic import model_validator

from ...base.validation.fields import Count
from ...base.validation.violations import broken_at
from ..task import Task
from ._base import channels_last
from ._normalized import NormalizedModel

if TYPE_CHECKING:
    from torch import nn


class ResNet(NormalizedModel):
    """The CIFAR-style ResNet of He et al. (arXiv:1512.03385, section 4.2), with `depth` = 6n + 2, such as 8 or 20.

    The model starts with a 3 × 3 convolution, and ends with global average pooling and a linear layer. In between are
    three stages, each with n residual blocks of two convolutions. The first stage has `width` channels, and each later
    stage doubles this number.

    ResNet-20 with width 16 has 269,722 parameters for 3-channel images and ten classes, or 272,474 with `shortcut:
    projection`.

    Attributes:
        depth: The number of layers, 6n + 2 for n blocks per stage: 8, 14, 20, and so on.
        width: The number of channels in the first stage. Each further stage doubles it.
        norm: The normalization layers: `group` for GroupNorm, `batch` for BatchNorm, or `evonorm` for EvoNorm-S0.
            EvoNorm replaces a normalization together with its ReLU. Before a sum, it only scales and shifts.
        groups: The number of groups of channels. By default, it is the largest power of two that divides `width`, up to
            8 for GroupNorm and 32 for EvoNorm.
        shortcut: How a skip connection doubles the number of channels. `padding` appends zeros. `projection` uses a 1 ×
            1 convolution and a normalization layer.
        init: How the convolutions are initialized. The value `torch` keeps PyTorch's default. The value `he` draws the
            weights from N(0, 2/fan_out).
    """

    name: Literal["resnet"] = "resnet"
    depth: Count = 8
    width: Count = 16
    norm: Literal["group", "batch", "evonorm"] = "group"
    groups: Count | None = None
    shortcut: Literal["padding", "projection"] = "padding"
    init: Literal["torch", "he"] = "torch"

    @model_validator(mode="after")
    def _check_depth(self) -> ResNet:
        if self.depth < 8 or self.depth % 6 != 2:
            raise broken_at(
                ("depth",), self.depth, "must be 8, 14, 20, …: 6n + 2, for three stages of n two-layer blocks"
            )
        return self

    def unfit(self, shape: tuple[int, ...], task: Task) -> str | None:
        if len(shape) == 3:
            return channels_last(shape)
        return f"needs images (channels, height, width), but problem.data gives samples of shape {shape}"

    def parameters(self, shape: tuple[int, ...], classes: int) -> int:
        blocks = (self.depth - 2) // 6
        w = self.width
        # Each convolution has 9 · in · out weights, and its normalization layer has 2 · out.
        stages = [(2 * blocks - (stage > 0), w * 2**stage) for stage in range(3)]
        filters = sum(9 * count * out * out for count, out in stages) + 9 * (w * 2 * w + 2 * w * 4 * w)
        norms = 2 * w + 2 * blocks * 2 * (w + 2 * w + 4 * w)
        if self.norm == "evonorm":  # each layer with an activation has a further vector
            norms += w + blocks * (w + 2 * w + 4 * w)
        projections = (w + 2) * 2 * w + (2 * w + 2) * 4 * w if self.shortcut == "projection" else 0
        return 9 * shape[0] * w + filters + norms + projections + (4 * w + 1) * classes

    def activations(self, shape: tuple[int, ...], classes: int) -> int:
        # About three feature maps per convolution. Each stage has half as many numbers as the one before.
        return round(3 * (self.depth - 2) / 3 * 1.75 * self.width * shape[1] * shape[2])

    def network(self, shape: tuple[int, ...], classes: int) -> nn.Module:
        from torch import nn

        from ..networks.residual import ResidualNetwork

        norm = self._normalization()
        blocks = (self.depth - 2) // 6
        network = ResidualNetwork(shape[0], classes, blocks, self.width, norm, self.shortcut == "projection")
        for layer in network.modules():
            if self.init == "he" and isinstance(layer, nn.Conv2d):
                nn.init.kaiming_normal_(layer.weight, mode="fan_out", nonlinearity="relu")
        return network
