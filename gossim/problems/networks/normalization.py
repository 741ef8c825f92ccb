"""The normalization layers that the convolutional networks can choose from."""

from __future__ import annotations

from typing import NamedTuple

from torch import nn

from .evonorm import Affine, EvoNorm


class Normalization(NamedTuple):
    """Creates the layers of one `kind`, which is a value of the key `norm`."""

    kind: str
    groups: int

    def before_activation(self, channels: int) -> nn.Module:
        """Return the layer between a convolution and its `activation`."""
        if self.kind == "evonorm":
            return EvoNorm(self.groups, channels)
        return self.without_activation(channels)

    def without_activation(self, channels: int) -> nn.Module:
        """Return the layer after a convolution whose output is added to another."""
        if self.kind == "group":
            return nn.GroupNorm(self.groups, channels)
        if self.kind == "batch":
            return nn.BatchNorm2d(channels)
        if self.kind == "evonorm":
            return Affine(channels)
        return nn.Identity()

    def activation(self) -> nn.Module:
        """Return ReLU, unless the normalization has an activation of its own."""
        return nn.Identity() if self.kind == "evonorm" else nn.ReLU()
