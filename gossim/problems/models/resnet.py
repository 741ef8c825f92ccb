"""A residual network."""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING, Literal

from pydantic import model_validator

from ...schema.fields import Count
from ...schema.violations import broken_at
from ..task import Task
from ._base import ModelSpec, channels_last

if TYPE_CHECKING:
    from torch import nn

GROUPS = 8
"""Default number of groups of GroupNorm."""


class ResNet(ModelSpec):
    """The residual network for small images of He et al. (arXiv:1512.03385, section 4.2), with `depth` 6n + 2: 8, 14,
    20, ….

    It has a 3 × 3 convolution, then three stages of n blocks of two convolutions with `width`, 2 `width` and 4 `width`
    channels, shortcuts without parameters, the mean over pixels, and a linear layer. `norm` is `group` (GroupNorm;
    `groups`, by default the most of 8, 4, 2 and 1 that divide `width`) or `batch` (BatchNorm). ResNet-20 with width 16
    has 269,722 parameters for 3-channel images of ten classes.
    """

    name: Literal["resnet"] = "resnet"
    depth: Count = 8
    width: Count = 16
    norm: Literal["group", "batch"] = "group"
    groups: Count | None = None

    @model_validator(mode="after")
    def _depth_and_groups(self) -> ResNet:
        if self.depth < 8 or self.depth % 6 != 2:
            raise broken_at(("depth",), self.depth, "must be 8, 14, 20, …: 6n + 2, three stages of n blocks of two")
        if self.norm == "batch" and self.groups is not None:
            raise broken_at(("groups",), self.groups, "is of norm: group; leave it out")
        if self.norm == "group" and self.width % self._groups:
            rule = f"groups must divide width, and they are {self._groups} and {self.width}"
            raise broken_at(("groups",), self.groups, rule)
        return self

    @property
    def _groups(self) -> int:
        return self.groups or math.gcd(GROUPS, self.width)

    def unfit(self, shape: tuple[int, ...], task: Task) -> str | None:
        if len(shape) == 3:
            return channels_last(shape)
        return f"needs images (channels, height, width), and problem.data gives samples of shape {shape}"

    def parameters(self, shape: tuple[int, ...], classes: int) -> int:
        blocks, w = (self.depth - 2) // 6, self.width
        # Each convolution has 9 · in · out weights and is followed by 2 · out of its norm.
        stages = [(2 * blocks - (stage > 0), w * 2**stage) for stage in range(3)]
        filters = sum(9 * count * out * out for count, out in stages) + 9 * (w * 2 * w + 2 * w * 4 * w)
        norms = 2 * w + 2 * blocks * 2 * (w + 2 * w + 4 * w)
        return 9 * shape[0] * w + filters + norms + (4 * w + 1) * classes

    def network(self, shape: tuple[int, ...], classes: int) -> nn.Module:
        from torch import nn

        from ..networks.residual import ResidualNetwork as Network

        norm = nn.BatchNorm2d if self.norm == "batch" else partial(nn.GroupNorm, self._groups)
        return Network(shape[0], classes, (self.depth - 2) // 6, self.width, norm)
