"""Explicit gradient formulas for linear layers with ReLU between them, batched over workers.

The results equal those of autograd, but avoid its overhead, which for small models exceeds the arithmetic. With the
inputs a_0, z_l = W_l a_{l-1} + b_l, a_l = max(z_l, 0), and the mean cross-entropy over a batch of B columns:

    δ_L = (softmax(z_L) − onehot) / B,   δ_l = W_{l+1}' δ_{l+1} · [z_l > 0],   ∇W_l = δ_l a_{l-1}',   ∇b_l = Σ δ_l.

Source: Rumelhart, Hinton, Williams 1986 (doi:10.1038/323533a0).
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator

import torch
from torch import nn

from ..device import distinct_indices
from ..problem import Factor, move
from .layers import has_hooks_or_custom_forward


class Dense:
    """A multilayer perceptron with ReLU activations. `widths` has the size of the input, then of each layer."""

    def __init__(self, widths: list[int]):
        self.widths = widths
        self.shapes = [(after, before) for before, after in itertools.pairwise(widths)]
        self.sizes = [size for after, before in self.shapes for size in (after * before, after)]
        self._minus_one: torch.Tensor | None = None

    @classmethod
    def of(cls, network: nn.Module) -> Dense | None:
        """Return the `Dense` equivalent of a `Sequential` of Flatten, Linear, ReLU, ..., Linear, or None for others."""
        if type(network) is not nn.Sequential or len(network) < 2 or type(network[0]) is not nn.Flatten:
            return None
        if network[0].start_dim != 1 or network[0].end_dim != -1:
            return None

        layers = list(network)[1:]
        linear = [layer for layer in layers[::2] if type(layer) is nn.Linear and layer.bias is not None]
        between = [layer for layer in layers[1::2] if type(layer) is nn.ReLU]
        if len(linear) != len(between) + 1 or len(linear) + len(between) != len(layers):
            return None

        # Each parameter must be trainable and used once, and no layer may be modified: pruning, weight normalization
        # and hooks change what a layer computes.
        expected = [f"{index}.{name}" for index in range(1, len(network), 2) for name in ("weight", "bias")]
        if [name for name, parameter in network.named_parameters() if parameter.requires_grad] != expected or any(
            map(has_hooks_or_custom_forward, network.modules())
        ):
            return None

        return cls([linear[0].in_features, *(layer.out_features for layer in linear)])

    def gradients(self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
        """Return ∇L at each row of `x`, `(batch, dim)`.

        Each row has separate `inputs`, `(batch, B, ...)`, and `labels`, `(batch, B)`.
        """
        parts = [grad.flatten(1) for _, grad in self._layer_gradients(x, inputs, labels)]
        return torch.cat(parts[::-1], dim=1)

    def write_gradient(self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor, out: torch.Tensor) -> None:
        """Write ∇L at one row `x`, `(1, dim)`, into `out`, which has the same shape."""
        for _ in self._layer_gradients(x, inputs, labels, out):
            pass

    def descend(self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor, keep: Factor, rate: Factor) -> None:
        """Update x ← keep · x − rate · ∇L in place, layer by layer while its gradient is in the cache."""
        for part, grad in self._layer_gradients(x, inputs, labels):
            move(part, grad, keep, rate)

    def logits(self, x: torch.Tensor, inputs: torch.Tensor) -> torch.Tensor:
        """Return the outputs for one row `x`, `(dim,)`, using the same operations as `nn.Linear` and `nn.ReLU`."""
        parts = x.split_with_sizes(self.sizes)
        z = inputs.flatten(1)
        for layer, shape in enumerate(self.shapes):
            z = nn.functional.linear(z.relu_() if layer else z, parts[2 * layer].view(shape), parts[2 * layer + 1])
        return z

    def _layer_gradients(
        self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor, out: torch.Tensor | None = None
    ) -> Iterator[tuple[torch.Tensor, torch.Tensor]]:
        """Yield views of `x`, from the last bias to the first matrix, each with its gradient.

        The caller may update the views. The gradients are written into `out` if it is given.
        """
        parts = x.split_with_sizes(self.sizes, dim=1)
        weights = [part.view(-1, *shape) for part, shape in zip(parts[::2], self.shapes, strict=True)]

        # (batch, width, B): a softmax over ten classes is ten times faster across columns than along rows.
        outputs = [inputs.flatten(2).transpose(1, 2)]
        for weight, bias in zip(weights, parts[1::2], strict=True):
            z = torch.baddbmm(bias.unsqueeze(2), weight, outputs[-1])
            outputs.append(z if len(outputs) == len(weights) else z.relu_())

        grad = self._errors(outputs.pop(), labels).div_(labels.shape[1])
        outs = iter(() if out is None else out.split_with_sizes(self.sizes, dim=1)[::-1])
        for weight, flat, bias, output in zip(weights[::-1], parts[-2::-2], parts[::-2], outputs[::-1], strict=True):
            delta = grad
            if output is not outputs[0]:
                grad = torch.bmm(weight.transpose(1, 2), delta).mul_(output.sign())  # faster than `output > 0`
            yield bias, torch.sum(delta, dim=2, out=next(outs, None))
            yield (
                flat,
                torch.bmm(delta, output.transpose(1, 2), out=None if out is None else next(outs).view_as(weight)),
            )

    def _errors(self, z: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
        """Return the derivative of each sample's loss by its outputs `z`, `(batch, outputs, B)`."""
        errors = torch.softmax(z, dim=1)
        labels = labels.unsqueeze(1)
        with distinct_indices(errors):
            return errors.scatter_add_(1, labels, self._cached_minus_one(errors).expand_as(labels))

    def _cached_minus_one(self, like: torch.Tensor) -> torch.Tensor:
        """Return a cached scalar −1. Creating it each time would take about 2% of a step of a few workers."""
        if self._minus_one is None or self._minus_one.dtype != like.dtype or self._minus_one.device != like.device:
            self._minus_one = like.new_full((), -1.0)
        return self._minus_one


class OneLayer(Dense):
    """The linear models that `Dense` lacks: those without biases, with one logit for two classes, or for regression.

    With one logit, δ = (σ(z) − y) / B. For the mean squared error of k outputs, δ = 2 (z − y) / (kB).
    """

    def __init__(self, layer: nn.Linear, is_binary: bool):
        super().__init__([layer.in_features, layer.out_features])
        self.has_bias = layer.bias is not None
        self.is_binary = is_binary

    def write_gradient(self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor, out: torch.Tensor) -> None:
        out.copy_(self.gradients(x, inputs, labels))

    def logits(self, x: torch.Tensor, inputs: torch.Tensor) -> torch.Tensor:
        weight, bias = x.tensor_split(self.sizes[:1])
        z = nn.functional.linear(inputs.flatten(1), weight.view(self.shapes[0]), bias if self.has_bias else None)
        return nn.functional.pad(z, (1, 0)) if self.is_binary else z

    def _layer_gradients(
        self, x: torch.Tensor, inputs: torch.Tensor, labels: torch.Tensor, out: torch.Tensor | None = None
    ) -> Iterator[tuple[torch.Tensor, torch.Tensor]]:
        weight, bias = x.tensor_split(self.sizes[:1], dim=1)
        samples = inputs.flatten(2)
        z = torch.bmm(weight.view(-1, *self.shapes[0]), samples.transpose(1, 2))
        if self.has_bias:
            z.add_(bias.unsqueeze(2))
        delta = self._errors(z, labels).div_(samples.shape[1])
        if self.has_bias:
            yield bias, delta.sum(dim=2)
        yield weight, torch.bmm(delta, samples)

    def _errors(self, z: torch.Tensor, labels: torch.Tensor) -> torch.Tensor:
        if labels.is_floating_point():
            return z.sub_(labels.transpose(1, 2)).mul_(2 / self.widths[-1])
        if self.is_binary:  # the rounding of `torch.sigmoid` depends on the position of an element in its tensor
            return z.neg_().exp_().add_(1).reciprocal_().sub_(labels.unsqueeze(1))
        return super()._errors(z, labels)
