"""VGG for small images."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Literal

from ...base.validation.fields import Count, Fraction01
from ..task import Task
from ._base import channels_last
from ._normalized import NormalizedModel

if TYPE_CHECKING:
    from torch import nn

CONVOLUTIONS = {11: (1, 1, 2, 2, 2), 13: (2, 2, 2, 2, 2), 16: (2, 2, 3, 3, 3), 19: (2, 2, 4, 4, 4)}
"""The number of convolutions in each stage, by depth."""

MULTIPLES = (1, 2, 4, 8, 8)
"""The channels of each stage, in units of the width."""

SHRINKAGE = 2 ** len(MULTIPLES)
"""The factor by which the stages reduce each side of an image."""

NORM_VECTORS = {"none": 0, "group": 2, "batch": 2, "evonorm": 3}
"""The parameters of a normalization layer per channel."""


class VGG(NormalizedModel):
    """VGG (Simonyan and Zisserman, arXiv:1409.1556), in the form for CIFAR that epfml/relaysgd (e1e332b) uses.

    The model has five stages of 3 × 3 convolutions with ReLU, each followed by 2 × 2 max pooling. The stages have 1, 2,
    4, 8 and 8 times `width` channels. Three linear layers follow, of which the first two have 8 · `width` outputs, and
    dropout on their inputs. The convolutions start with weights from N(0, 2/fan_out), and with zero biases.

    With the defaults, the model has 9,750,922 parameters for CIFAR-10.

    Attributes:
        depth: The number of convolutions and linear layers.
        width: The number of channels in the first stage.
        dropout: The probability that dropout sets an input of a hidden linear layer to zero.
        norm: The layer after each convolution: `none`, or one of those of `resnet`.
        groups: The number of groups of channels, as in `resnet`.
    """

    name: Literal["vgg"] = "vgg"
    depth: Literal[11, 13, 16, 19] = 11
    width: Count = 64
    dropout: Fraction01 = 0.5
    norm: Literal["none", "group", "batch", "evonorm"] = "none"
    groups: Count | None = None

    def unfit(self, shape: tuple[int, ...], task: Task) -> str | None:
        if len(shape) == 3 and min(shape[1:]) >= SHRINKAGE:
            return None
        return channels_last(shape) or (
            f"needs images of at least {SHRINKAGE} × {SHRINKAGE} pixels, but problem.data gives "
            f"{' × '.join(map(str, shape))}; use cifar10 or cifar100"
        )

    def parameters(self, shape: tuple[int, ...], classes: int) -> int:
        count = 0
        before = shape[0]
        for repeats, channels in self._stages():
            for _ in range(repeats):
                count += (9 * before + 1 + NORM_VECTORS[self.norm]) * channels
                before = channels

        hidden = self._hidden
        return count + (self._features(shape) + 1) * hidden + (hidden + 1) * hidden + (hidden + 1) * classes

    def activations(self, shape: tuple[int, ...], classes: int) -> int:
        count = 0
        pixels = shape[1] * shape[2]
        for repeats, channels in self._stages():
            count += 3 * repeats * channels * pixels  # about three feature maps per convolution
            pixels //= 4
        return count

    def network(self, shape: tuple[int, ...], classes: int) -> nn.Module:
        from torch import nn

        norm = self._normalization()
        layers: list[nn.Module] = []
        before = shape[0]
        for repeats, channels in self._stages():
            for _ in range(repeats):
                convolution = nn.Conv2d(before, channels, 3, padding=1)
                nn.init.kaiming_normal_(convolution.weight, mode="fan_out", nonlinearity="relu")
                assert convolution.bias is not None
                nn.init.zeros_(convolution.bias)
                layers += [convolution, norm.before_activation(channels), norm.activation()]
                before = channels
            layers.append(nn.MaxPool2d(2))

        layers.append(nn.Flatten())
        for inputs in (self._features(shape), self._hidden):
            layers += [nn.Dropout(self.dropout), nn.Linear(inputs, self._hidden), nn.ReLU()]
        return nn.Sequential(*layers, nn.Linear(self._hidden, classes))

    def _stages(self) -> Iterator[tuple[int, int]]:
        """Yield the number of convolutions and of channels in each stage."""
        for repeats, multiple in zip(CONVOLUTIONS[self.depth], MULTIPLES, strict=True):
            yield repeats, multiple * self.width

    @property
    def _hidden(self) -> int:
        return MULTIPLES[-1] * self.width

    def _features(self, shape: tuple[int, ...]) -> int:
        """Return the number of outputs of the last stage."""
        return self._hidden * (shape[1] // SHRINKAGE) * (shape[2] // SHRINKAGE)
