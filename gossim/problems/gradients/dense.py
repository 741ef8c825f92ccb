"""Gradients of linear layers with ReLU between them, for many workers at once, by explicit formulas.

The results are those of automatic differentiation, without its overhead, which for small networks is larger than the
arithmetic. With the inputs a_0, z_l = W_l a_{l-1} + b_l, a_l = max(z_l, 0), and the mean cross-entropy over a batch of
B columns:

    δ_L = (softmax(z_L) − onehot) / B,   δ_l = W_{l+1}' δ_{l+1} · [z_l > 0],   ∇W_l = δ_l a_{l-1}',   ∇b_l = Σ δ_l.

Source: Rumelhart, Hinton, Williams 1986 (doi:10.1038/323533a0); any textbook.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator

import torch
from torch import nn

from ..problem import Factor, move
from .layers import is_changed


class Dense:
    """A network of linear layers with ReLU between them. `widths` starts with the number of inputs."""

    def __init__(self, widths: list[int]):
        self.widths = widths
        self.shapes = [(after, before) for before, after in itertools.pairwise(widths)]
        self.sizes = [size for after, before in self.shapes for size in (after * before, after)]
        self._minus_one: torch.Tensor | None = None

    @classmethod
    def of(cls, network: nn.Module) -> Dense | None:
        """Return `network` as a Dense if it is a sequence of Flatten, and of Linear with ReLU in between; otherwise
        None.
        """
        if type(network) is not nn.Sequential or len(network) < 2 or type(network[0]) is not nn.Flatten:
            return None
        if network[0].start_dim != 1 or network[0].end_dim != -1:
            return None
        layers = list(network)[1:]
        linear = [layer for layer in layers[::2] if type(layer) is nn.Linear and layer.bias is not None]
        between = [layer for layer in layers[1::2] if type(layer) is nn.ReLU]
        if len(linear) != len(between) + 1 or len(linear) + len(between) != len(layers):
            return None
        # Each parameter is used once and learned, and nothing is attached to the layers: pruning, weight norms and
        # hooks change what they compute.
        own = [f"{place}.{name}" for place in range(1, len(network), 2) for name in ("weight", "bias")]
        if [name for name, parameter in network.named_parameters() if parameter.requires_grad] != own or any(
            map(is_changed, network.modules())
        ):
            return None
        return cls([linear[0].in_features, *(layer.out_features for layer in linear)])

    def gradients(self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
        """Return ∇L at each row of `x`, `(batch, dim)`.

        Each row has its own `inputs`, `(batch, B, ...)`, and `labels`, `(batch, B)`.
        """
        found = [slope.flatten(1) for _, slope in self._slopes(x, inputs, labels)]
        return torch.cat(found[::-1], dim=1)

    def write_gradient(self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor, out: torch.Tensor) -> None:
        """Write ∇L at one row `x`, `(1, dim)`, into `out`, which has the same shape."""
        for _ in self._slopes(x, inputs, labels, out):
            pass

    def descend(self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor, keep: Factor, rate: Factor) -> None:
        """Update x ← keep · x − rate · ∇L in place, layer by layer while its gradient is in the cache."""
        for part, slope in self._slopes(x, inputs, labels):
            move(part, slope, keep, rate)

    def logits(self, x: torch.Tensor, inputs: torch.Tensor) -> torch.Tensor:
        """Return the outputs of one network, `(dim,)`, with the operations of its layers."""
        parts, z = x.split_with_sizes(self.sizes), inputs.flatten(1)
        for layer, shape in enumerate(self.shapes):
            z = nn.functional.linear(z.relu_() if layer else z, parts[2 * layer].view(shape), parts[2 * layer + 1])
        return z

    def _slopes(
        self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor, out: torch.Tensor | None = None
    ) -> Iterator[tuple[torch.Tensor, torch.Tensor]]:
        """Yield views of `x`, from the last bias to the first matrix, each with its gradient. Views may be changed.

        The gradients are written into `out` if it is given.
        """
        parts = x.split_with_sizes(self.sizes, dim=1)
        weights = [part.view(-1, *shape) for part, shape in zip(parts[::2], self.shapes, strict=True)]
        # (batch, width, B): a softmax over ten classes is ten times faster across columns than along rows.
        outputs = [inputs.flatten(2).transpose(1, 2)]
        for weight, bias in zip(weights, parts[1::2], strict=True):
            z = torch.baddbmm(bias.unsqueeze(2), weight, outputs[-1])
            outputs.append(z if len(outputs) == len(weights) else z.relu_())
        slope = torch.softmax(outputs.pop(), dim=1)
        labels = labels.unsqueeze(1)
        slope.scatter_add_(1, labels, self._minus(slope).expand_as(labels))
        slope.div_(labels.shape[2])
        outs = iter(() if out is None else out.split_with_sizes(self.sizes, dim=1)[::-1])
        for weight, flat, bias, output in zip(weights[::-1], parts[-2::-2], parts[::-2], outputs[::-1], strict=True):
            here = slope
            if output is not outputs[0]:
                slope = torch.bmm(weight.transpose(1, 2), here).mul_(output.sign())  # faster than by `output > 0`
            yield bias, torch.sum(here, dim=2, out=next(outs, None))
            yield flat, torch.bmm(here, output.transpose(1, 2), out=None if out is None else next(outs).view_as(weight))

    def _minus(self, like: torch.Tensor) -> torch.Tensor:
        """Return a stored −1. A step of a few workers costs as much as fifty operations as small as creating one."""
        if self._minus_one is None or self._minus_one.dtype != like.dtype or self._minus_one.device != like.device:
            self._minus_one = like.new_tensor(-1.0)
        return self._minus_one
